import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { runSteps, silentLogger } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import type { Done } from '@apogee/env'
import { ManualClock } from '@apogee/env/testing'
import { ConsumerOffsetSerializeWrapper } from '@apogee/protocol'
import type { ConfigText } from '@apogee/store'
import { BrokerConfig } from '../config/broker-config.ts'
import { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import { TopicConfig } from '../topic/topic-config.ts'
import { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { TableFile } from './table-file.ts'
import { encodeTable, groupTable, offsetTable, type PersistedTable, topicTable } from './tables.ts'

const deps = { clock: new ManualClock(), log: silentLogger }

function topicsOf(count: number): TopicConfigManager {
  const topics = new TopicConfigManager(BrokerConfig.of({}), deps)
  topics.applyTopics(Array.from({ length: count }, (_, index) => new TopicConfig(`t${index}`)))
  return topics
}

function saved(table: PersistedTable): string {
  const text = runSteps(table.encodeInSteps!())
  return typeof text === 'string' ? text : Buffer.concat(text).toString()
}

test('a save from cached chunks has the text of the whole table after any changes', () => {
  const edits = fc.array(fc.tuple(fc.nat(400), fc.nat(3), fc.nat(150)), { maxLength: 6 })
  fc.assert(
    fc.property(edits, (list) => {
      const topics = topicsOf(300)
      const table = topicTable(topics)
      for (const [first, queues, count] of list) {
        const names = Array.from({ length: count }, (_, index) => `t${first + index}`)
        if (queues === 0) topics.delete(names)
        else
          topics.applyTopics(names.map((name) => new TopicConfig(name, { readQueueNums: queues })))
        equal(saved(table), table.encode())
      }
    }),
    { numRuns: 15 },
  )
  const groups = new SubscriptionGroupManager(BrokerConfig.of({}), deps)
  for (let index = 0; index < 300; index++) groups.find(`g${index}`)
  groups.setForbidden('g1', 'orders', 2, true)
  equal(saved(groupTable(groups)), groupTable(groups).encode())
})

test('a creation and a deletion encode only their own chunks again', () => {
  const topics = topicsOf(2000)
  const table = topicTable(topics)
  const before = new Set(runSteps(table.encodeInSteps!()) as Buffer[])
  topics.delete(['t500'])
  topics.applyTopics([new TopicConfig('new')])
  const after = runSteps(table.encodeInSteps!()) as Buffer[]
  // The head, the first chunk without its comma and the tail are always new buffers.
  equal(after.filter((chunk) => !before.has(chunk)).length, 3 + 2)
})

/** Returns the number of saves of 100 ms each in ten seconds of continuous changes. */
function savesDuring(change: (file: TableFile) => unknown, text: string): number {
  const clock = new ManualClock()
  let saves = 0
  const save = (_: ConfigText, done?: Done): void => {
    saves++
    clock.after(100, () => done?.(null))
  }
  const table = { name: 'x', encode: () => text, decode: () => undefined }
  const file = new TableFile(table, { load: () => null, save, saveWithCopy: save }, () => 0, {
    ...deps,
    clock,
  })
  for (let ms = 0; ms < 9950; ms += 10) {
    file.changed()
    change(file)
    clock.advance(10)
  }
  return saves
}

test('saves of a large file take a fifth of the time, or half of it while callers wait', () => {
  const large = 'x'.repeat(1 << 20)
  equal(
    savesDuring(() => null, large),
    20,
  )
  equal(
    savesDuring((file) => file.saveSoon(), large),
    50,
  )
  ok(savesDuring((file) => file.flush(), large) >= 99)
  ok(savesDuring(() => null, 'small') >= 99)
  const medium = 'x'.repeat(128 * 1024)
  equal(
    savesDuring(() => null, medium),
    20,
  )
  ok(savesDuring((file) => file.saveSoon(), medium) >= 99)
})

test('the text of the offsets equals that of the general encoder', () => {
  for (const count of [0, 1, 2, 2000]) {
    const offsets = new ConsumerOffsetManager(BrokerConfig.of({}), deps)
    const table = new Map<string, Map<number, number>>()
    for (let index = 0; index < count; index++) {
      const queues = new Map(Array.from({ length: index % 3 }, (_, id) => [id * 5000, index]))
      table.set(`t${index}@"g"`, queues)
      offsets.merge([{ topic: `t${index}`, group: '"g"', offsets: queues }])
    }
    const body = { offsetTable: table, dataVersion: offsets.dataVersion }
    equal(saved(offsetTable(offsets)), encodeTable(ConsumerOffsetSerializeWrapper, body))
  }
})
