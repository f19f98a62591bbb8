import { deepEqual, equal, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { applyNow } from '@apogee/env'
import { LmqConsumerOffsetWrapper } from '@apogee/protocol'
import { readWhole } from '@apogee/store'
import { StoredTables } from '../check-tables.ts'
import { decodeTable } from '../persist/tables.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { topicUpdate } from '../testing/requests.ts'
import { currentOffsets } from './current-offsets.ts'

const LMQ = '/store/config/lmqConsumerOffset.json'
const PLAIN = '/store/config/consumerOffset.json'

/** Returns a stopped broker with ten messages and the groups a and b. Only a has an offset, which is 5. */
async function stopped(enableLmq: boolean): Promise<BrokerWorld> {
  const world = new BrokerWorld(1, { enableLmq })
  const { groups, offsets } = (await world.start()).services!
  const client = world.client('10.0.0.2')
  for (let i = 0; i < 10; i++) await world.send(client, 'orders', 'x')
  for (const group of ['a', 'b']) groups.find(group)
  offsets.commitOffset('a', 'orders', 0, 5)
  await world.stop()
  await world.pass(10_000)
  return world
}

function write(world: BrokerWorld, path: string, text: string): void {
  applyNow(world.env!.disk, [{ kind: 'replace', path, chunks: [Buffer.from(text)] }])
}

function saveAsApache(world: BrokerWorld, text: string): void {
  if (world.env!.disk.exists(LMQ)) write(world, `${LMQ}.bak`, read(world, LMQ))
  write(world, LMQ, text)
}

function read(world: BrokerWorld, path: string): string {
  return readWhole(world.env!.disk, path, {})!.toString()
}

function apacheText(offsets: Record<string, number>): string {
  const rows = Object.entries(offsets).map(([group, offset]) => `"orders@${group}":{0:${offset}}`)
  return `{"lmqOffsetTable":{"%LMQ%t@%LMQ%g":42},"offsetTable":{${rows.join()}}}`
}

function findingsOf({ env }: BrokerWorld): unknown[] {
  return new StoredTables({ ...env!, root: '/store' }).damage
}

function copyOf(world: BrokerWorld): LmqConsumerOffsetWrapper {
  return decodeTable(LmqConsumerOffsetWrapper, read(world, LMQ))
}

async function offsetsAfterStart(world: BrokerWorld): Promise<number[]> {
  const { offsets } = (await world.start()).services!
  return ['a', 'b', 'gone'].map((group) => offsets.queryOffset(group, 'orders', 0))
}

for (const enableLmq of [true, false]) {
  test(`a newer LMQ file is imported and kept current, with enableLmq=${enableLmq}`, async () => {
    const world = await stopped(enableLmq)
    saveAsApache(world, apacheText({ a: 2, b: 8 }))
    deepEqual(await offsetsAfterStart(world), [2, 8, -1])
    world.broker!.services!.offsets.commitOffset('a', 'orders', 0, 9)
    await world.pass(10_000)
    equal(copyOf(world).offsetTable.get('orders@a')?.get(0), 9)
    await world.stop()
    deepEqual(findingsOf(world), [])
    deepEqual(await offsetsAfterStart(world), [9, 8, -1])
    deepEqual([...copyOf(world).lmqOffsetTable], [['%LMQ%t@%LMQ%g', 42]])
  })
}

test('a stale LMQ file supplies only the missing offsets of existing groups', async () => {
  const world = await stopped(true)
  saveAsApache(world, apacheText({ a: 9, b: 3, gone: 4 }))
  await world.pass(10_000)
  write(world, PLAIN, read(world, PLAIN))
  deepEqual(await offsetsAfterStart(world), [5, 3, -1])
  equal(copyOf(world).offsetTable.get('orders@a')?.get(0), 5)
})

test('an offset that Apache deleted stays deleted, also if its last save left only the backup', async () => {
  const world = await stopped(true)
  world.env!.disk.remove(LMQ)
  write(world, `${LMQ}.bak`, apacheText({ b: 3 }))
  deepEqual(await offsetsAfterStart(world), [-1, 3, -1])
})

test('a damaged or reverted copy is rewritten, and never imported', async () => {
  const world = await stopped(true)
  saveAsApache(world, apacheText({ a: 2 }))
  const { offsets } = (await world.start()).services!
  offsets.commitOffset('a', 'orders', 0, 5)
  await world.stop()
  const unmarked = read(world, LMQ).replace('0:5', '0:7').replace('isCopy', 'isCxpy')
  for (const text of [unmarked, apacheText({ a: 2 }), '{"off', '']) {
    await world.pass(3000)
    write(world, LMQ, text)
    deepEqual(await offsetsAfterStart(world), [5, -1, -1])
    await world.stop()
    equal(copyOf(world).lmqOffsetTable.size, 1)
    deepEqual(findingsOf(world), [])
  }
})

test('Apache may save the same content as before the import, once or repeatedly', async () => {
  const world = await stopped(true)
  for (const saves of [2, 2, 1]) {
    for (let i = 0; i < saves; i++) saveAsApache(world, apacheText({ a: 2 }))
    deepEqual(findingsOf(world), [])
    deepEqual(await offsetsAfterStart(world), [2, -1, -1])
    await world.stop()
    await world.pass(3000)
  }
})

test('an unreadable LMQ file prevents the start only if it is the current one', async () => {
  const world = await stopped(false)
  write(world, LMQ, '{"offsetT')
  await rejects(world.start(), { code: 'CONFIG_FILE_DAMAGED' })
  write(world, PLAIN, read(world, PLAIN))
  deepEqual(await offsetsAfterStart(world), [5, -1, -1])
})

test('without enableLmq, the copy begins with the first lite topic, and holds a large table', async () => {
  const world = await stopped(false)
  equal(world.env!.disk.exists(LMQ), false)
  const { offsets, topics } = (await world.start()).services!
  topics.update([topicUpdate('chats', { attributes: new Map([['+message.type', 'LITE']]) })])
  await world.send(world.client('10.0.0.3'), 'chats', 'x', { properties: [['__LITE_TOPIC', 'a']] })
  for (let i = 0; i < 5000; i++) offsets.commitOffset(`g${i}`, 'orders', 0, 1)
  await world.stop()
  equal(copyOf(world).offsetTable.get('orders@g4999')?.get(0), 1)
})

test('in a copy without modification times, the setting or the progress decides', () => {
  const copied = { laterMs: 3, enableLmq: true, hasApogeeRun: true }
  equal(currentOffsets({ ...copied, lead: -1 }), 'plain')
  equal(currentOffsets({ ...copied, lead: 1 }), 'lmq')
  equal(currentOffsets({ ...copied, lead: -1, hasApogeeRun: false }), 'lmq-only')
})
