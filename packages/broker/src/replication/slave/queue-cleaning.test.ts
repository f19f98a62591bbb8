import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import type { ConsumeQueue, MessageStore, QueueUnits } from '@apogee/store'
import { BrokerConfig } from '../../config/broker-config.ts'
import { DeletedTopics } from '../../topic/deleted-topics.ts'
import { defaultTopicSettings } from '../../topic/topic-config.ts'
import { TopicConfigManager } from '../../topic/topic-config-manager.ts'
import { QueueCleaning } from './queue-cleaning.ts'

/** The queues of a store by topic. Each has one message, at this place of the log; null: the queue cannot be loaded. */
type Queues = Record<string, (number | null)[]>

interface Scene {
  cleaning: QueueCleaning
  deleted: DeletedTopics
  queues: Queues
  removed: string[]
  /** How often a queue is being written when it is to be emptied. */
  busy: { times: number }
  /** Called before a queue is read. */
  reading: { before: () => void }
}

function scene(queues: Queues, existing: readonly string[] = []): Scene {
  const clock = new ManualClock()
  const removed: string[] = []
  const reading = { before: (): void => {} }
  const busy = { times: 0 }
  const queueOf = (place: number | null | undefined): Partial<ConsumeQueue> => {
    if (place === null || place === undefined) throw new Error('EIO')
    const read = (_from: number, _count: number, into: QueueUnits, done: (e: null) => void) => {
      reading.before()
      const unit = Buffer.alloc(20)
      unit.writeBigInt64BE(BigInt(place))
      into.reset(0)
      into.append(unit, 0, 1)
      done(null)
    }
    return { maxOffset: 1 + place, minOffset: () => 0, read }
  }
  const store = {
    minPhysicalOffset: 0,
    maxPhysicalOffset: 1000,
    topicNames: () => new Set(Object.keys(queues)),
    queuesOf: (topic: string) => (queues[topic] ?? []).map((_, queueId) => queueId),
    consumeQueue: (topic: string, queueId: number) => queueOf(queues[topic]?.[queueId]),
    emptyQueue: (topic: string, queueId: number) => {
      if (busy.times-- > 0) throw new Error('CONSUME_QUEUE_BUSY')
      removed.push(`${topic}/${queueId}`)
    },
    deleteTopic: (topic: string, logEnd = 1000) => removed.push(`${topic} ${logEnd}`),
  } as unknown as MessageStore
  const topics = new TopicConfigManager(BrokerConfig.of({}), { clock, log: silentLogger })
  topics.update(existing.map((topicName) => ({ topicName, ...defaultTopicSettings })))
  const deleted = new DeletedTopics(() => 10)
  const cleaning = new QueueCleaning({ clock, log: silentLogger, store, topics, deleted })
  return { busy, cleaning, deleted, queues, removed, reading }
}

test('a queue that cannot be loaded does not keep the queues of other deleted topics', async () => {
  const { cleaning, deleted, removed } = scene({ bad: [null], gone: [100] })
  for (const topic of ['bad', 'gone']) deleted.add(topic, 500)
  await cleaning.clean()
  deepEqual(removed, ['gone 1000'])
})

test('queues stay without a recorded deletion, and with messages from after it', async () => {
  const { cleaning, deleted, removed } = scene({ missing: [100], later: [100, 700] })
  deleted.add('later', 500)
  await cleaning.clean()
  deepEqual(removed, [])
})

test('a deletion is news once, and only for a topic that exists', () => {
  const { cleaning } = scene({}, ['orders'])
  const deletions = new Map([
    ['orders', 500],
    ['../other', 500],
  ])
  deepEqual(cleaning.recordDeletions(deletions), ['orders'])
  deepEqual(cleaning.recordDeletions(deletions), [])
  deepEqual(cleaning.recordDeletions(new Map([['orders', 600]])), ['orders'])
})

test('a topic made again loses its queues unless they hold a new message', async () => {
  const { cleaning, queues, reading, removed } = scene({ old: [100, 200], new: [500], bad: [null] })
  for (const topic of ['old', 'new', 'bad', 'empty']) await cleaning.renew(topic, 500)
  deepEqual(removed, ['old 500', 'empty 500'])

  // The first new message arrives while the queue is read.
  reading.before = () => {
    queues['old'] = [100, 700]
  }
  await cleaning.renew('old', 500)
  deepEqual(removed, ['old 500', 'empty 500', 'old/0'])
})

test('a queue that is being written is emptied later', async () => {
  const { busy, cleaning, removed } = scene({ orders: [100, 700] })
  busy.times = 1
  await cleaning.renew('orders', 500)
  deepEqual(removed, [])
  await cleaning.again()
  deepEqual(removed, ['orders/0'])
  await cleaning.again()
  deepEqual(removed, ['orders/0'])
})
