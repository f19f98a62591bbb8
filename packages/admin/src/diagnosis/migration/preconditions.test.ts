// Breaks the precondition of each printed step. check-migration.test.ts does so for the copy, for lag and for order.
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { DATA_SETTINGS } from '@apogee/protocol'
import { BROKER_1, BROKER_2 } from '../../testing/admin-world.ts'
import { MigrationWorld } from '../../testing/migration-world.ts'

const OTHER_VALUES = Object.fromEntries(DATA_SETTINGS.map((key) => [key, '7']))
const SHARED = DATA_SETTINGS.filter((key) => !/ConsumeQueue|TimerLog/.test(key))

function failedKeys({ failed }: { failed: string }): string[] {
  return [...failed.matchAll(/^data-settings: has (\w+)=/gm)].map(([, key]) => key!)
}

test('a slave or a copy with other data settings does not pass', async () => {
  const world = await MigrationWorld.pair()
  world.apache.delete(BROKER_2)
  world.settings[BROKER_1] = {
    enableRetryTopicV2: 'false',
    transactionCheckInterval: '60000',
    messageDelayLevel: '20s  1h ',
  }
  equal((await world.check()).failed, '')
  world.settings[BROKER_2] = OTHER_VALUES
  deepEqual(failedKeys(await world.check()), SHARED)
  deepEqual(failedKeys(await world.check({ copy: await world.takeCopy() })), SHARED)
})

test('a slave with old offsets or without a group does not pass', async () => {
  const world = await MigrationWorld.pair()
  world.apache.delete(BROKER_2)
  await world.pass(12_000)
  world.slave.services!.slave!.stop()
  await world.commit('billing', 4)
  await world.settle(world.admin.groups.create('new'))
  match((await world.check()).failed, /lacks the group new, the offsets of billing in orders/)
})

test('a new file must have the data settings, the address and the store of a member', async () => {
  const world = await MigrationWorld.pair()
  const file = {
    path: 'f',
    config: world.master.config.dump(),
    errors: [],
    address: BROKER_2,
    hasLog: true,
  }
  const check = (changes: object) => world.check({ newConfig: { ...file, ...changes } })
  await world.pass(12_000)
  const { failed, sets } = await check({})
  deepEqual([failed, sets[0]!.nextStep], ['', 6])
  match(sets[0]!.steps[5]!.commands[1]!.line, /--new-config broker.conf$/)
  deepEqual(failedKeys(await check({ config: new Map(Object.entries(OTHER_VALUES)) })), SHARED)
  match((await check({ address: '127.0.0.1:10911' })).failed, /no member's address/)
  match((await check({ hasLog: false })).failed, /would start without messages/)
  match((await check({ errors: [{ code: 'X', key: 'k', message: 'm' }] })).failed, /k: m/)
})

test('an old store passes only against a broker that has its messages and tables', async () => {
  const world = await MigrationWorld.pair()
  for (let i = 0; i < 40; i++) await world.sendWith({}, 30_000)
  await world.pass(12_000)
  const oldStore = await world.stopMaster()
  await world.settle(world.slave.stop(5_000))
  const restart = async (storePathRootDir: string): Promise<void> => {
    world.machineAt(BROKER_2).kill()
    await world.startBroker(2, { brokerName: 'broker-1', storePathRootDir })
    await world.pass(30_000)
  }
  const failed = async (): Promise<string> => (await world.check({ oldStore })).failed
  await restart('/store')
  match(await failed(), /still runs Apache/)
  world.apache.clear()
  await world.send('orders', 1)
  doesNotMatch(await failed(), /old-store|data-settings/)
  await world.expireFiles()
  match(await failed(), /lacks messages of .store: orders:0$/m)

  await restart('/empty')
  match(await failed(), /orders:0, the end of the commit log\n.*topics.*orders\n.*groups.*billing/)
  await world.topic('orders', 1)
  await world.send('orders', 50)
  match(await failed(), /lacks messages.*orders:0.*lacks offsets.*billing in orders/s)
})

test('no step starts Apogee on a store that it cannot use, or replaces an Apogee master', async () => {
  const world = await MigrationWorld.pair()
  const idsOf = async (more = {}) => (await world.check(more)).sets[0]!.steps.map(({ id }) => id)
  const refusal = { code: 'X', severity: 'error', key: 'messageStorePlugIn', message: 'no' }
  deepEqual(await idsOf({ judgeSettings: () => [refusal] }), ['check', 'resolve', 'nameservers'])
  world.settings[BROKER_2] = { enableSlaveActingMaster: 'true' }
  match((await world.check()).sets[0]!.steps[5]!.text, /startWithoutActingMaster=true/)
  world.apache.delete(BROKER_1)
  deepEqual(await idsOf(), ['check', 'replace-slaves', 'check-again', 'nameservers'])
})

test('a controller pair rehearses, keeps both stores and gets a witness', async () => {
  const world = await MigrationWorld.pair()
  world.settings[BROKER_1] = {
    enableControllerMode: 'true',
    controllerAddr: '10.0.0.1:9878;10.0.0.7:9878',
  }
  const { nextStep, steps } = (await world.check()).sets[0]!
  deepEqual([nextStep, steps.length, steps[1]!.id], [2, 10, 'copy'])
  match(
    steps[5]!.text,
    /dLegerPeers=n0-10.0.0.1:10912;n1-10.0.0.2:10912;n2-10.0.0.7:40911, dLegerWitnesses=n2/,
  )
  deepEqual(
    steps[7]!.commands.map(({ on }) => on),
    [BROKER_1, BROKER_2, '10.0.0.7:40911'],
  )
  const newConfig = {
    path: 'f',
    config: world.master.config.dump(),
    errors: [],
    address: BROKER_2,
    hasLog: true,
  }
  match((await world.check({ newConfig })).failed, /would start outside the Raft group/)
})
