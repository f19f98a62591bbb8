import { deepEqual, equal, ok, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import type { DiskError, Done } from '@apogee/env'
import { ManualClock } from '@apogee/env/testing'
import { ConsumerOffsetSerializeWrapper, encodeBody, jsonText } from '@apogee/protocol'
import type { ConfigText } from '@apogee/store'
import { BrokerConfig } from '../config/broker-config.ts'
import { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import { subscriptionGroup } from '../subscription/subscription-group-config.ts'
import { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import { TimerProgress } from '../timer/core/timer-progress.ts'
import { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { TableFile } from './table-file.ts'
import {
  delayTable,
  groupTable,
  offsetTable,
  type PersistedTable,
  timerTable,
  topicTable,
} from './tables.ts'

const deps = (): { clock: ManualClock; log: typeof silentLogger } => ({
  clock: new ManualClock(1000),
  log: silentLogger,
})
const config = BrokerConfig.of({})

test('files look as fastjson prints them: tabs, a line for each member, integer keys bare', () => {
  const value = new Map<string, unknown>([
    [
      'a',
      new Map([
        [0, 5],
        [1, 7],
      ]),
    ],
    ['b', new Map()],
    ['c', ['x']],
    ['d', null],
  ])
  const text = jsonText(value as never, 'pretty')
  equal(text, '{\n\t"a":{\n\t\t0:5,\n\t\t1:7\n\t},\n\t"b":{},\n\t"c":[\n\t\t"x"\n\t]\n}')
})

test('consumerOffset.json is as Apache writes it and comes back the same', () => {
  const offsets = new ConsumerOffsetManager(config, deps())
  offsets.commitOffset('group_a', 'orders', 0, 250)
  offsets.commitOffset('group_a', 'orders', 1, 7)
  const text = offsetTable(offsets).encode()
  equal(
    text,
    [
      '{',
      '\t"dataVersion":{',
      '\t\t"counter":0,',
      '\t\t"stateVersion":0,',
      '\t\t"timestamp":1000',
      '\t},',
      '\t"offsetTable":{',
      '\t\t"orders@group_a":{',
      '\t\t\t0:250,',
      '\t\t\t1:7',
      '\t\t}',
      '\t}',
      '}',
    ].join('\n'),
  )
  const loaded = new ConsumerOffsetManager(config, deps())
  offsetTable(loaded).decode(text)
  equal(loaded.queryOffset('group_a', 'orders', 1), 7)
  equal(offsetTable(loaded).encode(), text)
})

test('an Apache file with a retry topic and without a version is read', () => {
  const loaded = new ConsumerOffsetManager(config, deps())
  offsetTable(loaded).decode('{"offsetTable":{"%RETRY%g@g":{0:3},"broken":{0:1},"@g":{0:1}}}')
  equal(loaded.queryOffset('g', '%RETRY%g', 0), 3)
  equal(loaded.size, 1)
  throws(() => offsetTable(loaded).decode('{"offsetTable":{"t@g":{0:"x"}}}'))
})

test('topics.json keeps all settings, and a file of Apache adds to the system topics', () => {
  const topics = new TopicConfigManager(config, deps())
  topics.update([
    {
      topicName: 'orders',
      readQueueNums: 3,
      writeQueueNums: 2,
      perm: 4,
      topicFilterType: 'MULTI_TAG',
      topicSysFlag: 2,
      order: true,
      attributes: new Map([['+message.type', 'FIFO']]),
    },
  ])
  const text = topicTable(topics).encode()
  ok(
    text.includes(
      [
        '\t\t"orders":{',
        '\t\t\t"attributes":{',
        '\t\t\t\t"message.type":"FIFO"',
        '\t\t\t},',
        '\t\t\t"order":true,',
        '\t\t\t"perm":4,',
        '\t\t\t"readQueueNums":3,',
        '\t\t\t"topicFilterType":"MULTI_TAG",',
        '\t\t\t"topicName":"orders",',
        '\t\t\t"topicSysFlag":2,',
        '\t\t\t"writeQueueNums":2',
        '\t\t}',
      ].join('\n'),
    ),
    text,
  )
  const loaded = new TopicConfigManager(config, deps())
  topicTable(loaded).decode(text)
  equal(topicTable(loaded).encode(), text)
  const other = new TopicConfigManager(config, deps())
  const before = other.size
  topicTable(other).decode(
    '{"topicConfigTable":{"a":{"topicName":"a","perm":6}},"dataVersion":{"timestamp":9,"counter":4}}',
  )
  equal(other.size, before + 1)
  equal(other.dataVersion.counter, 4)
  equal(other.select('a')?.readQueueNums, 16)
})

test('subscriptionGroup.json keeps settings and forbidden bits', () => {
  const groups = new SubscriptionGroupManager(config, deps())
  groups.update([subscriptionGroup('g', { retryMaxTimes: 3, consumeEnable: false })])
  groups.setForbidden('g', 't', 2, true)
  const text = groupTable(groups).encode()
  ok(text.includes('"groupRetryPolicy":{\n\t\t\t\t"type":"CUSTOMIZED"\n\t\t\t}'), text)
  const loaded = new SubscriptionGroupManager(config, deps())
  groupTable(loaded).decode(text)
  equal(loaded.select('g')?.retryMaxTimes, 3)
  equal(loaded.isForbidden('g', 't', 2), true)
  equal(groupTable(loaded).encode(), text)
})

/** A file that takes its time. */
class FakeFile {
  readonly saved: string[] = []
  error: DiskError | null = null
  private readonly clock: ManualClock

  constructor(clock: ManualClock) {
    this.clock = clock
  }

  load<T>(): T | null {
    return null
  }

  save(text: string, done: (error: DiskError | null) => void = () => {}): void {
    const { error } = this
    this.clock.after(10, () => {
      if (error === null) this.saved.push(text)
      done(error)
    })
  }

  saveWithCopy(text: string, done: (error: DiskError | null) => void): void {
    this.save(`${text} with copy`, done)
  }
}

function tableFile(
  delayMs: number,
  takeRewind = (): boolean => false,
): {
  clock: ManualClock
  file: FakeFile
  table: TableFile
  set: (value: string) => void
} {
  const clock = new ManualClock()
  let text = ''
  const persisted: PersistedTable = {
    name: 'x',
    encode: () => text,
    decode: () => undefined,
    takeRewind,
  }
  const file = new FakeFile(clock)
  const table = new TableFile(persisted, file, () => delayMs, { clock, log: silentLogger })
  const set = (value: string): void => {
    text = value
    table.changed()
  }
  return { clock, file, table, set }
}

test('changes are written after the delay, those during a save once more, and idle costs nothing', () => {
  const { clock, file, set } = tableFile(1000)
  set('a')
  set('b')
  clock.advance(1005)
  set('c')
  set('d')
  clock.advance(5000)
  deepEqual(file.saved, ['b', 'd'])
  equal(clock.timers, 0)
})

test('the first successful save after a rewind replaces the .bak file too', () => {
  const rewinds = [false, true, false, false]
  const { clock, file, set } = tableFile(0, () => rewinds.shift()!)
  set('a')
  clock.advance(100)
  file.error = Object.assign(new Error('full'), { code: 'ENOSPC' }) as DiskError
  set('b')
  clock.advance(100)
  file.error = null
  clock.advance(5000)
  set('c')
  clock.advance(100)
  deepEqual(file.saved, ['a', 'b with copy', 'c'])
})

test('a flush waits for what is under way and for what changed meanwhile', async () => {
  const { clock, file, set, table } = tableFile(0)
  set('a')
  clock.advance(0)
  set('b')
  const flushed = table.flush()
  clock.advance(30)
  await flushed
  deepEqual(file.saved, ['a', 'b'])
  equal(await table.flush(), null)
})

test('a failed save is tried again, and a flush then does not wait for ever', async () => {
  const { clock, file, set, table } = tableFile(0)
  file.error = Object.assign(new Error('full'), { code: 'ENOSPC' }) as DiskError
  set('a')
  const flushed = table.flush()
  clock.advance(20)
  equal((await flushed)?.code, 'ENOSPC')
  file.error = null
  clock.advance(5020)
  deepEqual(file.saved, ['a'])
})

test('a caller that waits for a save hears when its change is on disk, and changes of one turn are saved together', async () => {
  const { clock, file, set, table } = tableFile(60_000)
  const order: string[] = []
  set('a')
  void table.saveSoon().then(() => order.push('a'))
  set('b')
  void table.saveSoon().then(() => order.push('b'))
  clock.advance(5)
  set('c')
  const last = table.saveSoon()
  clock.advance(6)
  await Promise.resolve()
  await Promise.resolve()
  deepEqual(order, ['a', 'b'])
  clock.advance(10)
  equal(await last, null)
  equal(await table.saveSoon(), null)
  deepEqual(file.saved, ['b', 'c'])
  equal(clock.timers, 0)
})

test('a caller that waits for a save that fails gets the error, and the next caller does not wait for the retry', async () => {
  const { clock, file, set, table } = tableFile(0)
  file.error = Object.assign(new Error('full'), { code: 'ENOSPC' }) as DiskError
  set('a')
  const failed = table.saveSoon()
  clock.advance(20)
  equal((await failed)?.code, 'ENOSPC')
  file.error = null
  const retried = table.saveSoon()
  clock.advance(20)
  equal(await retried, null)
  deepEqual(file.saved, ['a'])
  equal(clock.timers, 0)
})

/** Some text of each kind that a key may have, and queues that lie apart. */
function manyOffsets(count: number): ConsumerOffsetManager {
  const offsets = new ConsumerOffsetManager(config, deps())
  for (let i = 0; i < count; i++) {
    const group = i % 7 === 0 ? `"g\\${i}"` : `g${i}`
    for (const queueId of [0, 3, 5000]) offsets.commitOffset(group, `t${i % 100}`, queueId, i)
  }
  return offsets
}

/** The same as a tree of values. */
function offsetWrapper(offsets: ConsumerOffsetManager): ConsumerOffsetSerializeWrapper {
  const table = new Map<string, Map<number, number>>()
  for (const entry of offsets.all()) {
    table.set(`${entry.topic}@${entry.group}`, new Map(entry.offsets.entries()))
  }
  return { offsetTable: table, dataVersion: offsets.dataVersion }
}

test('consumerOffset.json in parts is the text that its tree of values makes, and is read back', () => {
  for (const count of [0, 1, 250]) {
    const offsets = manyOffsets(count)
    const text = offsetTable(offsets).encode()
    const tree = ConsumerOffsetSerializeWrapper.encode(offsetWrapper(offsets))
    equal(text, jsonText(tree, 'pretty'))
    const loaded = new ConsumerOffsetManager(config, deps())
    offsetTable(loaded).decode(text)
    equal(loaded.size, offsets.size)
    equal(offsetTable(loaded).encode(), text)
  }
})

test('consumerOffset.json is read in any other form too, and nothing is taken of a damaged one', () => {
  const offsets = manyOffsets(50)
  const text = offsetTable(offsets).encode()
  const compact = encodeBody(ConsumerOffsetSerializeWrapper, offsetWrapper(offsets)).toString()
  for (const other of [
    compact,
    text.replaceAll('\t', '  '),
    text.replaceAll(':', ': '),
    `${text}\n`,
  ]) {
    const loaded = new ConsumerOffsetManager(config, deps())
    offsetTable(loaded).decode(other)
    equal(offsetTable(loaded).encode(), text)
  }
  const cut = text.length >> 1
  for (const damaged of [text.slice(0, cut), `${text.slice(0, cut)}\0${text.slice(cut + 1)}`]) {
    const loaded = new ConsumerOffsetManager(config, deps())
    throws(() => offsetTable(loaded).decode(damaged))
    equal(loaded.size, 0)
  }
})

test('a large table is written in slices, and others run between them', () => {
  const clock = new ManualClock()
  let turns = 0
  const counting = {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
    after: clock.after.bind(clock),
    endOfEvent: clock.endOfEvent.bind(clock),
    soon: (task: () => void) => {
      turns++
      clock.soon(task)
    },
  }
  const persisted = offsetTable(manyOffsets(20_000))
  let saved = ''
  const file = {
    load: () => null,
    saveWithCopy: () => {},
    save: (text: ConfigText, done?: Done) => {
      saved = typeof text === 'string' ? text : Buffer.concat(text).toString()
      done?.(null)
    },
  }
  const table = new TableFile(persisted, file, () => 0, { clock: counting, log: silentLogger })
  table.changed()
  clock.advance(1)
  ok(saved === persisted.encode())
  ok(turns > 5, `${turns}`)
})

test('the delay table reports a rewind at its first save and whenever its progress moves back', () => {
  let offsets = new Map([[1, 5]])
  const { takeRewind } = delayTable({ offsets: () => offsets } as never)
  const after = (...rows: [number, number][]): boolean => {
    offsets = new Map(rows)
    return takeRewind!()
  }
  const rewinds = [after([1, 5]), after([1, 6], [2, 1]), after([1, 4], [2, 9]), after([1, 4])]
  deepEqual(rewinds, [true, false, true, true])
})

test('the timer table reports a rewind at its first save and whenever its progress moves back', () => {
  const progress = new TimerProgress()
  const { takeRewind } = timerTable({ progress } as never)
  const after = (from: number, dueMs: number): boolean => {
    progress.load(JSON.stringify({ from, delivered: [{ dueMs, queueOffset: 20 }] }))
    return takeRewind!()
  }
  const rewinds = [after(5, 100), after(6, 200), after(4, 200), after(4, 150), after(20, 0)]
  deepEqual(rewinds, [true, false, true, true, false])
})
