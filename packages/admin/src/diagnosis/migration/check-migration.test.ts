import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeRequestCode, RequestCode, Version } from '@apogee/protocol'
import { BROKER_1, BROKER_2 } from '../../testing/admin-world.ts'
import { MigrationWorld } from '../../testing/migration-world.ts'
import { readMember, readStore } from './collect.ts'
import { readComparison } from './collect-copy.ts'
import { checkCopy } from './copy-checks.ts'
import { checkFeatures, checkMembers, checkUsers } from './set-checks.ts'
import { stepsOf } from './steps.ts'
import { clientVersions } from './tested-clients.ts'

const MASTER = {
  clusterName: 'DefaultCluster',
  brokerName: 'broker-1',
  brokerId: 0,
  address: BROKER_1,
}

test('the next step follows the members that run Apogee, and only reads are sent', async () => {
  const world = await MigrationWorld.pair()
  await world.sendWith({ DELAY: '2' })
  await world.sendWith({ TIMER_DELAY_SEC: '3600' })
  await world.pass(2_000)
  world.codes.length = 0
  const { failed, sets } = await world.check()
  const { backlog, nextStep, steps } = sets[0]!
  deepEqual([failed, nextStep, steps.length], ['', 2, 10])
  match(steps[8]!.text, /stopping-rocketmq-5-quickly/)
  deepEqual([backlog?.unread, backlog?.delayed, backlog?.timers], [3, 1, 1])
  equal(
    steps[1]!.commands[0]!.line,
    "apogee backup -n 'a:1;b:1' -b broker-1 --to ./backup-broker-1",
  )
  for (const [address, next] of [
    [BROKER_2, 9],
    [BROKER_1, null],
  ] as const) {
    world.apache.delete(address)
    const later = await world.check()
    deepEqual([later.failed, later.sets[0]!.nextStep], ['', next])
  }
  const sent = Object.entries({ ...RequestCode, ...ApogeeRequestCode }).filter(([, code]) =>
    world.codes.includes(code),
  )
  // Apache's broker creates the group of GET_SUBSCRIPTIONGROUP_CONFIG.
  deepEqual(
    sent.filter(([name]) => !/^(?:GET_(?!SUBSCRIPTION)|EXPLAIN_|LIST_)/.test(name)),
    [],
  )
  await rejects(world.check({ brokerName: 'other' }), { code: 'ADMIN_BROKER_NOT_FOUND' })
})

test('a rejected setting, a lagging slave, and hung or dead servers do not pass', async () => {
  const world = await MigrationWorld.pair()
  const refusal = { code: 'X', severity: 'error', key: 'lockInStrictMode', message: 'no' } as const
  match(
    (await world.check({ judgeSettings: () => [refusal] })).failed,
    /settings: lockInStrictMode/,
  )
  world.reported.set('commitLogMaxOffset', '1')
  match((await world.check()).failed, /still lacks the last \d+ bytes/)
  world.machineAt(BROKER_2).pause()
  match((await world.check()).failed, /could not be checked/)
  for (const host of ['10.0.0.1', '10.0.1.1']) {
    world.machine(host).kill()
    equal((await world.check()).ok, false)
  }
})

test('an active ordered topic on two masters fails the last check, unless it is paused or pinned', async () => {
  const world = await MigrationWorld.pair()
  const { namesrv, topics } = world.admin
  await world.startBroker(3)
  await world.settle(topics.create('steps', { queues: 1, type: 'fifo' }))
  await world.pass(12_000)
  await world.send('steps', 1)
  const failed = async () => (await world.check({ brokerName: 'broker-1' })).failed
  equal(await failed(), '')
  world.apache.delete(BROKER_2)
  match(await failed(), /remaps sharding keys to broker-3, which can reorder steps \(FIFO type\)/)
  await world.pass(31_000)
  equal(await failed(), '')
  await world.send('steps', 1)
  await world.settle(namesrv.putKv('ORDER_TOPIC_CONFIG', 'steps', 'broker-1:1;broker-3:1'))
  match(await failed(), /remaps/)
  await world.settle(namesrv.setConfig(new Map([['orderMessageEnable', 'true']])))
  equal(await failed(), '')
  await world.consumer({ group: 'mute', topic: 'steps', isSilent: true })
  match(await failed(), /did not report whether they consume in order: mute/)
})

test('a faithful copy passes while production moves and both deliver due messages', async () => {
  const world = await MigrationWorld.pair()
  const kinds = [
    {},
    { DELAY: '1' },
    { DELAY: '2' },
    { TIMER_DELAY_SEC: '25' },
    { TIMER_DELAY_SEC: '3600' },
  ]
  for (const kind of kinds) await world.sendWith(kind)
  const copy = await world.takeCopy()
  for (let round = 0; round < 5; round++) {
    for (const kind of kinds) await world.sendWith(kind)
    await world.commit('billing', 3 + round)
    await world.commit(`new-${round}`, 1)
    await world.topic(`new-${round}`)
    await world.send(`new-${round}`, 1)
    const { failed, sets } = await world.check({ copy })
    deepEqual([failed, sets[0]!.nextStep], ['', 6])
    await world.pass(3_000)
  }
  world.reported.clear()
  equal((await world.check({ copy })).failed, '')
  match((await world.check({ copy: world.admin })).failed, /is the production broker/)
  world.machineAt(BROKER_2).kill()
  equal((await world.check({ copy })).ok, false)
})

test('a copy fails if it lacks older files, its end or a topic, or skips messages', async () => {
  const world = await MigrationWorld.pair()
  for (let i = 0; i < 40; i++) await world.sendWith({}, 30_000)
  const copy = await world.takeCopy()
  await world.expireFiles()
  await world.commit('billing', 44, copy)
  await world.topic('empty')
  await world.send('orders', 1)
  await world.pass(12_000)
  world.reported.set('rehearsalCopyTimestamp', String(world.deps.now()))
  const { failed, sets } = await world.check({ copy })
  match(
    failed,
    /topics are missing.*: empty\n.*lacks older messages: orders:0.*\n.*from before the copy.*\n.*ahead of.*billing in orders/,
  )
  equal(sets[0]!.nextStep, 2)
})

test('a copy fails if it lacks offsets or waiting messages', async () => {
  const world = await MigrationWorld.pair()
  await world.sendWith({ DELAY: '2' })
  await world.sendWith({ TIMER_DELAY_SEC: '3600' })
  const admins = { source: world.admin, copy: await world.takeCopy() }
  world.reported.set('timerCongestNum', '0')
  const compare = async () => {
    const copy = await readStore(
      admins.copy,
      await readMember(admins.copy, { ...MASTER, address: BROKER_2 }),
    )
    const source = await readStore(world.admin, await readMember(world.admin, MASTER))
    const progress = { offsets: new Map(), delays: new Map([[2, 1]]) }
    return checkCopy(await readComparison(admins, source, { ...copy, progress }, world.deps.now()))
  }
  const problems = (await world.settle(compare())).filter(({ status }) => status === 'problem')
  deepEqual(
    problems.map(({ message }) => message),
    [
      'lacks consumer offsets: billing in orders',
      'has passed delayed messages that are not due: level 2',
      'lacks timer messages: 0 of at least 1 are waiting',
    ],
  )
})

test('thousands of topics cost one request each', async () => {
  const world = await MigrationWorld.pair()
  const specs = Array.from({ length: 2500 }, (_, i) => ({ topicName: `t${i}`, readQueueNums: 2 }))
  await world.settle(world.admin.topics.createMany(specs))
  world.codes.length = 0
  equal((await world.check()).failed, '')
  ok(world.codes.length < 2600, String(world.codes.length))
})

test('lite topics and light message queues of an Apache master are reported', async () => {
  const world = await MigrationWorld.pair()
  await world.settle(world.admin.topics.create('chats', { type: 'lite' }))
  const store = await world.settle(
    readStore(world.admin, await world.settle(readMember(world.admin, MASTER))),
  )
  match(
    checkFeatures(store, true)
      .map(({ message }) => message)
      .join('\n'),
    /lite topics.*chats\n.*%LMQ%/,
  )
})

test('a SYNC_MASTER without a slave and users that were not imported are problems', () => {
  const master = { ...MASTER, runtime: null, config: new Map([['brokerRole', 'SYNC_MASTER']]) }
  equal(checkMembers(master, [master])[0]?.status, 'problem')
  deepEqual(
    [null, [], ['a']].map((imported) => checkUsers(master, ['a'], imported).status),
    ['warning', 'problem', 'ok'],
  )
})

test('paths are quoted, and NameServers come after the last replica set', () => {
  const config = new Map([
    ['enableDLegerCommitLog', 'true'],
    ['storePathRootDir', '/data/$(my) store/'],
  ])
  const master = { ...MASTER, config, runtime: new Map<string, string>() }
  const nameservers = [
    { address: 'ns:1', isApogee: false, config: new Map([['kvConfigPath', '/kv.json']]) },
  ]
  const situation = {
    master,
    members: [master],
    nameservers,
    connection: [],
    hasCopy: true,
    isClusterMigrated: false,
  }
  equal(
    stepsOf(situation)[5]!.commands[0]!.line,
    "apogee store convert -c broker.conf --to '/data/$(my) store-apogee' --ahead",
  )
  master.runtime.set('brokerVersionDesc', 'V4_9_7')
  match(stepsOf(situation)[4]!.text, /transactionOpBatchInterval=0/)
  master.runtime.set('apogeeHaVersion', '1')
  const next = (isClusterMigrated: boolean) =>
    stepsOf({ ...situation, isClusterMigrated }).find(({ isNext }) => isNext)
  equal(next(false), undefined)
  match(next(true)!.text, /kvConfigPath=\/kv.json on ns:1/)
})

test('client versions are compared with the matrix', () => {
  const supportOf = (language: string, version: number) =>
    clientVersions({ clients: [{ clientId: 'c', language, version }] })[0]!.support
  deepEqual(
    [Version.V5_2_0, Version.V4_9_4, 100, 999].map((one) => supportOf('JAVA', one)),
    ['tested', 'between', 'untested', 'untested'],
  )
  deepEqual(
    ['GO', 'CPP', 'PHP'].map((language) => supportOf(language, 317)),
    ['unknown', 'unknown', 'untested'],
  )
})
