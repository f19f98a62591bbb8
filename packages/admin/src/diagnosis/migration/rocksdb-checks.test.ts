import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { BROKER_1, BROKER_2 } from '../../testing/admin-world.ts'
import { MigrationWorld } from '../../testing/migration-world.ts'

const judgeSettings = () => [
  { code: 'X', severity: 'error', key: 'storeType', message: 'no' } as const,
]

async function nextOf(world: MigrationWorld, more: object = { judgeSettings }): Promise<unknown[]> {
  const { failed, sets } = await world.check(more)
  return [failed, sets[0]!.steps.find(({ isNext }) => isNext)?.id, sets[0]!.steps.length]
}

test('a master on RocksDB, or a read-only one, is replaced by a slave', async () => {
  const world = await MigrationWorld.pair()
  deepEqual(await nextOf(world), ['', 'copy', 10])
  world.settings[BROKER_1] = { enableControllerMode: 'true' }
  equal((await nextOf(world))[1], 'resolve')
  world.settings[BROKER_1] = {}
  world.apache.delete(BROKER_2)
  deepEqual(await nextOf(world), ['', 'stop', 10])
  world.settings[BROKER_1] = { brokerRole: 'SYNC_MASTER' }
  equal((await nextOf(world))[1], 'add-slaves')
  world.settings[BROKER_1] = { brokerPermission: '4' }
  deepEqual(await nextOf(world, {}), ['', 'stop', 10])
  deepEqual(await nextOf(world, { judgeSettings, copy: await world.takeCopy() }), [
    '',
    'add-slaves',
    10,
  ])
})

test('a slave passes with the settings that Apache needs for lite topics', async () => {
  const world = await MigrationWorld.pair()
  world.apache.delete(BROKER_2)
  for (const address of [BROKER_1, BROKER_2])
    world.settings[address] = { enableLmq: 'true', enableMultiDispatch: 'true' }
  deepEqual(await nextOf(world), ['', 'stop', 10])
})

test("a slave may be promoted only if it has the end of the stopped master's log", async () => {
  for (const isCut of [false, true]) {
    const world = await MigrationWorld.pair()
    world.apache.delete(BROKER_2)
    await world.pass(12_000)
    if (isCut) world.world.network.partition(['10.0.0.1'], ['10.0.0.2'])
    await world.sendWith({})
    // In RocksDB, only the log can be read.
    const oldStore = Object.assign(await world.stopMaster(), { queues: [], tables: null })
    const failed = isCut ? 'old-store: lacks messages of /store: the end of the commit log' : ''
    deepEqual(await nextOf(world, { oldStore, brokerName: 'broker-1' }), [
      failed,
      'replace-master',
      1,
    ])
  }
})

test('a promotion does not pass with a store that proves nothing, or that has state left in RocksDB', async () => {
  const world = await MigrationWorld.pair()
  world.apache.delete(BROKER_2)
  await world.pass(12_000)
  const { config, lastRecord, root } = await world.stopMaster()
  const failed = async (changes: object): Promise<string> => {
    const oldStore = {
      config,
      lastRecord,
      root,
      queues: [],
      tables: null,
      storedMs: () => null,
      ...changes,
    }
    return (await world.check({ oldStore, brokerName: 'broker-1' })).failed
  }
  const having = (key: string, value: string) => ({ config: new Map(config).set(key, value) })
  match((await world.check()).failed, /has no steps until its master/)
  match(await failed({ lastRecord: null }), /which has no messages/)
  match(await failed(having('brokerRole', 'SLAVE')), /which belongs to a slave/)
  match(await failed(having('popConsumerKVServiceEnable', 'true')), /keeps in-flight POP/)
})

test('timers, transactions and POP state in RocksDB do not pass', async () => {
  const world = await MigrationWorld.pair()
  for (const [settings, expected] of [
    [{ timerRocksDBEnable: 'true', timerStopEnqueue: 'true' }, /^rocksdb: .*timer progress.*$/],
    [{ timerRocksDBEnable: 'true', timerRocksDBStopScan: 'true' }, /^$/],
    [{ popConsumerKVServiceEnable: 'true' }, /keeps in-flight POP/],
    [{ popConsumerKVServiceInit: 'true' }, /may still have in-flight POP/],
    [
      { transRocksDBEnable: 'true', transWriteOriginTransHalfEnable: 'false' },
      /opens transactions/,
    ],
    [{ transRocksDBEnable: 'true' }, /^$/],
  ] as const) {
    world.settings[BROKER_1] = settings
    match((await world.check({ judgeSettings })).failed, expected)
  }
})

test('a transaction in RocksDB fails the check until it is decided or abandoned', async () => {
  const world = await MigrationWorld.pair()
  const failed = async (): Promise<string> => (await world.check()).failed
  const append = async (
    topic: string,
    properties: Record<string, string> = {},
  ): Promise<number> => {
    await world.topic(topic, 1)
    const offset = world.master.services!.store.maxPhysicalOffset
    await world.sendWith(properties, 1, topic)
    return offset
  }
  const half = await append('RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC')
  match(await failed(), /open transactions/)
  await append('RMQ_SYS_ROCKSDB_TRANS_OP_HALF_TOPIC', { TRANS_OFFSET: String(half) })
  equal(await failed(), '')
  await append('RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC')
  match(await failed(), /open transactions/)
  world.world.clock.jumpWall(600_000)
  equal(await failed(), '')
})
