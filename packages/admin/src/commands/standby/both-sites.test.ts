import { deepEqual, doesNotMatch, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { credentialsFor, SECURED } from '@apogee/broker/testing'
import type { Admin } from '../../admin.ts'
import { AdminWorld, commandOf, NAMESRV } from '../../testing/admin-world.ts'
import { TwoSites } from '../../testing/two-sites.ts'
import type { CommandOutput } from '../command.ts'

const FIRST = '10.0.1.2:9876'
const SECOND = { brokerName: 'broker-2' }

function atFirst(
  world: TwoSites,
  name: string,
  options: Record<string, unknown>,
): Promise<CommandOutput> {
  return world.atFirst(() => world.run(name, options))
}

/** Runs the command for the second site that appears in `text`. */
function paste(world: TwoSites, text: string): Promise<CommandOutput> {
  const [, line] = new RegExp(`\`apogee (.*?) -n ${NAMESRV}\``).exec(text)!
  const [noun, verb, ...words] = line!.split(' ')
  const { arguments: positional = [], options } = commandOf(`${noun} ${verb}`)
  const raw: Record<string, unknown> = {}
  while (words.length > 0) {
    const word = words.shift()!
    const option = options.find(({ flags }) => flags.split(/[, ]+/).includes(word))
    if (option === undefined) raw[positional[0]!.key] = word
    else raw[option.key] = option.flags.includes('<') ? words.shift() : true
  }
  return world.run(`${noun} ${verb}`, raw)
}

async function retire(world: TwoSites): Promise<string> {
  const done = world.first.retirement.retire('broker-2')
  const { isRetired, problems } = await world.settle(done, 100_000)
  equal(isRetired, true)
  return problems.map(({ message }) => message).join()
}

async function namesAt(world: TwoSites, admin: Admin): Promise<string[]> {
  const { problems, results } = await world.settle(admin.standby.status())
  return [...results.map(({ brokerName }) => brokerName), ...problems.map(({ message }) => message)]
}

test('a change that is not replicated prints the command to repeat it at the other site', async () => {
  const world = await TwoSites.open('masters')
  const remains = async (name: string, options: Record<string, unknown>): Promise<string> =>
    (await atFirst(world, name, options)).warnings?.join() ?? ''
  const { values } = world.standbys[0]!.services.config
  const setting = { key: 'autoCreateSubscriptionGroup', value: 'false' }
  await paste(
    world,
    await remains('broker set-config', { ...setting, clusterName: 'DefaultCluster' }),
  )
  equal(values.autoCreateSubscriptionGroup, false)
  const brokerAddr = world.primaries[0]!.address
  await paste(world, await remains('broker set-config', { ...setting, value: 'true', brokerAddr }))
  equal(values.autoCreateSubscriptionGroup, true)
  equal(
    await remains('broker set-config', {
      key: 'startAcceptSendRequestTimeStamp',
      value: '1',
      brokerAddr,
    }),
    '',
  )

  const entry = { namespace: 'shop', key: 'k' }
  await paste(world, await remains('kv put', { ...entry, value: 'v' }))
  equal(await world.settle(world.admin.namesrv.getKv('shop', 'k')), 'v')
  await paste(world, await remains('kv delete', entry))
  await rejects(world.settle(world.admin.namesrv.getKv('shop', 'k')))
  await paste(
    world,
    await remains('namesrv set-config', { key: 'orderMessageEnable', value: 'true' }),
  )

  const order = (): Promise<unknown> =>
    world.run('topic order-conf', { topic: 'orders', method: 'get' })
  equal(
    await remains('topic order-conf', { topic: 'orders', method: 'put', orderConf: 'broker-1:2' }),
    '',
  )
  await world.pass(6000)
  await order()
  await paste(world, await remains('topic order-conf', { topic: 'orders', method: 'delete' }))
  await rejects(order(), { code: 'ADMIN_KEY_NOT_FOUND' })

  await world.cutLink()
  world.machineAt(NAMESRV).kill()
  match(await remains('kv put', { ...entry, value: 'v' }), /-n 10.0.1.1:9876`/)
})

test('changes that are declared as copied arrive at the other site', async () => {
  const world = await TwoSites.open('masters')
  const { services } = world.standbys[0]!
  const where = { clusterName: 'DefaultCluster' }
  await atFirst(world, 'group create', { ...where, group: 'g' })
  await atFirst(world, 'setConsumeMode', { ...where, group: 'g', topic: 'orders', mode: 'POP' })
  await atFirst(world, 'topic perm', { ...where, topic: 'orders', perm: '4' })
  await world.pass(15_000)
  equal(services.topics.select('orders')?.perm, 4)
  ok(services.groups.select('g'))
  await atFirst(world, 'group delete', { ...where, group: 'g' })
  await atFirst(world, 'topic delete', { ...where, topic: 'orders' })
  await world.pass(40_000)
  equal(services.groups.select('g'), undefined)
  await rejects(world.settle(world.admin.topics.route('orders')), { code: 'ADMIN_TOPIC_NOT_FOUND' })
})

test('a cluster without a standby gets no warning, and a hung broker delays the command only briefly', async () => {
  const world = await AdminWorld.start(1, 1)
  const put = (): Promise<CommandOutput> =>
    world.run('kv put', { namespace: 'n', key: 'k', value: 'v' })
  equal((await put()).warnings, undefined)
  world.world.network.block('10.0.2.1', '10.0.0.1')
  const startMs = world.world.clock.monotonicMs()
  deepEqual((await put()).problems ?? [], [])
  ok(world.world.clock.monotonicMs() - startMs < 400, 'the command has waited for the broker')
})

test("a change at a standby site fails with a command for the primary's NameServers", async () => {
  const world = await TwoSites.open('masters')
  const message = /this is a standby site/
  await rejects(world.settle(world.admin.messages.placeFor('orders')), {
    code: 'ADMIN_QUEUE_NOT_FOUND',
    message,
    hint: `use the NameServers of the primary site: -n ${FIRST}`,
  })
  await rejects(world.run('topic create', { topic: 'jobs', readQueues: '2' }), {
    message,
    hint: new RegExp(`\`apogee topic create --topic jobs --readQueueNums 2 -n ${FIRST}\``),
  })
})

for (const acceptsLoss of [false, true]) {
  for (const isStopped of [false, true]) {
    const kind = `${acceptsLoss ? 'a disaster' : 'a planned switch'}, ${isStopped ? 'stopped' : 'running'} standby`
    test(`both sites ignore a retired name: ${kind}`, async () => {
      const world = await TwoSites.open('masters')
      equal(await retire(world), '')
      await world.primaries[1]!.stop()
      if (isStopped) await world.standbys[1]!.stop()
      await world.pass(10_000)
      for (const admin of [world.first, world.admin]) {
        equal(await world.findings(admin), '')
        deepEqual(await namesAt(world, admin), ['broker-1'])
      }
      if (acceptsLoss) {
        for (const host of ['10.0.0.1', '10.0.1.2']) world.machine(host).kill()
        await world.pass(10_000)
      }
      const { problems, results } = await world.settle(world.admin.standby.switch({ acceptsLoss }))
      deepEqual([results.map(({ brokerName }) => brokerName), problems], [['broker-1'], []])
    })
  }
}

test('retiring a broker or cancelling that reports what is left to do at an unreachable site', async () => {
  const world = await TwoSites.open('masters')
  const { network } = world.world
  network.block('10.0.2.1', '10.0.1.1')
  const remaining = await retire(world)
  network.heal()
  const { steps } = await world.settle(world.admin.standby.plan())
  deepEqual(
    steps.map(({ brokerName }) => brokerName),
    ['broker-1'],
  )
  await paste(world, remaining)
  deepEqual(await namesAt(world, world.admin), ['broker-1'])

  await world.standbys[1]!.stop()
  network.block('10.0.2.1', '10.0.1.1')
  const { problems } = await atFirst(world, 'broker retire', { ...SECOND, cancels: true })
  network.heal()
  match(
    (await world.settle(world.admin.standby.plan())).obstacles.join(),
    /broker-2 has no standby/,
  )
  await paste(world, problems![0]!.message)
  match(await world.findings(), /broker-2 has no running standby/)
})

test('a standby whose master is back in service cancels the retirement at its own site', async () => {
  const world = await TwoSites.open('masters')
  await retire(world)
  await world.pass(40_000)
  deepEqual(await namesAt(world, world.admin), ['broker-1'])
  world.world.network.block('10.0.2.1', '10.0.1.1')
  await atFirst(world, 'broker retire', { ...SECOND, cancels: true })
  world.world.network.heal()
  await world.pass(40_000)
  deepEqual((await namesAt(world, world.admin)).sort(), ['broker-1', 'broker-2'])
})

test('the only master that accepts sends is retired only after a drain', async () => {
  const world = await AdminWorld.start(1, 2)
  const retireSecond = (): Promise<unknown> =>
    world.settle(world.admin.retirement.retire('broker-2'), 100_000)
  await world.run('broker drain', { brokerName: 'broker-1' })
  await rejects(retireSecond(), /no other master than broker-2 accepts sends \(broker-1: /)
  await world.run('broker drain', SECOND)
  await retireSecond()
})

test("the servers' old password stays valid while the standby site signs with it", async () => {
  const world = await TwoSites.open('masters', SECURED, {
    namesrv: SECURED,
    keys: credentialsFor('admin'),
  })
  const rotate = async (options: Record<string, unknown>): Promise<string> =>
    (await atFirst(world, 'access rotate', options)).warnings?.join() ?? ''
  const restart = (nodes: TwoSites['primaries']): Promise<void> => {
    const keys = JSON.stringify({ accessKey: 'server', secretKey: 'generated-1' })
    for (const { values } of nodes) values.innerClientAuthenticationCredentials = keys
    return world.boot(...nodes).then(() => world.pass(10_000))
  }
  match(await rotate({ user: 'server' }), /servers of the other site sign as server too/)
  await world.pass(6000)
  await restart(world.primaries)
  await rejects(rotate({ user: 'server', finish: true }), /still signs with the old password/)
  await restart(world.standbys)
  await rotate({ user: 'server', finish: true })
  await world.pass(15_000)
  doesNotMatch(await world.findings(), /STANDBY|disconnected/)
  await world.settle(world.first.users.create('shop', { password: 'password-of-shop' }))
  equal(await rotate({ user: 'shop' }), '')
})

for (const topology of ['masters', 'raft'] as const) {
  test(`a record that is damaged at the whole primary site is repaired from the standby: ${topology}`, async () => {
    const world = await TwoSites.open(topology)
    const nodes = topology === 'raft' ? world.primaries : world.primaries.slice(0, 1)
    const path = '/store/commitlog/00000000000000000000'
    await world.sendFirst('fragile')
    await world.pass(2000)
    for (const { simHost } of nodes) {
      const at = Buffer.from(simHost.disk.contents().get(path)!).indexOf('fragile')
      simHost.disk.corrupt(path, at, 1)
    }
    await world.boot(...nodes)
    const { body } = await world.settle(world.first.messages.byOffset('orders', 'broker-1', 1, 0))
    equal(Buffer.from(body).toString(), 'fragile')
    const repaired = nodes.map(({ services }) => services.store.damage.repaired)
    ok(
      repaired.some((count) => count > 0),
      'no broker has repaired the record',
    )
  })
}

test('the only ready standby cannot be stopped if the remaining one is read-only', async () => {
  const world = await TwoSites.open('masters')
  const spare = world.node('10.0.5.3', {
    brokerName: 'broker-1',
    namesrvAddr: NAMESRV,
    standbyOf: FIRST,
    brokerId: 1,
    enableDLegerCommitLog: true,
    dLegerSelfId: 'n1',
    dLegerPeers: 'n1-10.0.5.3:40911',
  })
  const canStop = async (): Promise<boolean> =>
    (await world.settle(world.admin.maintenance.canStop(world.standbys[0]!.address))).canStop
  await world.boot(spare)
  await world.pass(10_000)
  equal(await canStop(), true)
  await world.run('broker set-config', {
    brokerAddr: spare.address,
    key: 'brokerPermission',
    value: '4',
  })
  equal(await canStop(), false)
})
