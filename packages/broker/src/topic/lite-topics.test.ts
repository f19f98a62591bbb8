import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import { liteQueueOf, topicOfLiteQueue } from '@apogee/protocol'
import { BrokerConfig } from '../config/broker-config.ts'
import { LiteTopics } from './lite-topics.ts'
import type { TopicChange } from './topic-config-manager.ts'

const MINUTE_MS = 60_000

/** Lite topics of `orders`, which expire after two minutes. */
class Scene {
  readonly clock = new ManualClock()
  readonly stored = new Set<string>()
  readonly liteTopics: LiteTopics
  private tell: (change: TopicChange) => void = () => {}

  constructor(...names: string[]) {
    for (const name of names) this.stored.add(liteQueueOf('orders', name))
    const { clock, stored } = this
    this.liteTopics = new LiteTopics(BrokerConfig.of({}), {
      clock,
      log: silentLogger,
      forget: () => {},
      deleted: { add: () => {} },
      offsets: { cleanOffsetByTopic: () => {} },
      store: {
        liteQueueNames: () => stored,
        liteQueuesOf: (topic: string) =>
          [...stored].filter((name) => topicOfLiteQueue(name) === topic),
        consumeQueue: (name: string) => void stored.add(name),
        deleteTopic: (name: string) => stored.delete(name),
        maxPhysicalOffset: 0,
      },
      topics: {
        onChange: (listener: (change: TopicChange) => void) => {
          this.tell = listener
        },
        select: () => ({ attributes: new Map([['lite.topic.expiration', '2']]) }),
      },
    } as never)
  }

  deleteTopic(name: string): void {
    this.tell({ changed: [], created: [], deleted: [name] })
  }
}

test('a master deletes lite topics that nobody uses', () => {
  const scene = new Scene('a', 'b', 'c')
  const { clock, liteTopics, stored } = scene
  liteTopics.use('orders', 'a')
  clock.advance(2 * MINUTE_MS)
  liteTopics.use('orders', 'b')
  clock.advance(1.5 * MINUTE_MS)
  deepEqual([...stored], [liteQueueOf('orders', 'b')])
  clock.advance(5 * MINUTE_MS)
  deepEqual([stored.size, clock.timers], [0, 0])
})

test('a slave keeps lite topics until their topic is deleted', () => {
  const scene = new Scene('a', 'b')
  const { clock, stored } = scene
  scene.deleteTopic('others')
  clock.advance(60 * MINUTE_MS)
  deepEqual([stored.size, clock.timers], [2, 0])
  scene.deleteTopic('orders')
  deepEqual([...stored], [])
})
