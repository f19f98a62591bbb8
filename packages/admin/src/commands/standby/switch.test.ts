import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { BrokerNode } from '@apogee/broker/testing'
import { ApogeeRequestCode, ResponseCode } from '@apogee/protocol'
import { RemotingClient } from '@apogee/remoting'
import type { Admin } from '../../admin.ts'
import { TwoSites } from '../../testing/two-sites.ts'

async function cells(world: TwoSites, verb: string, key: string, options = {}): Promise<string> {
  return (await world.rows(`standby ${verb}`, options)).map((row) => String(row[key])).join()
}

function gauge({ broker }: BrokerNode, name: string): number | undefined {
  return [...broker!.metrics()].find((one) => one.name === `apogee_standby_${name}`)?.value
}

test('a healthy standby site has no finding, and commands that need a master say where it is', async () => {
  const world = await TwoSites.open('masters')
  deepEqual([await world.findings(), await world.findings(world.first)], ['', ''])
  equal(await cells(world, 'status', 'state'), 'connected,connected')
  equal((await world.run('cluster list')).warnings, undefined)
  await rejects(world.run('topic create', { topic: 'new' }), /standby site/)
  for (const name of ['broker retire', 'broker members'])
    await rejects(world.run(name, { brokerName: 'broker-1' }), /standby site/)
  await rejects(world.run('standby forget'), /is a standby/)
  await rejects(world.settle(world.first.standby.forget()), /connected standby/)
  const checks = [
    world.admin.maintenance.canStop('10.0.5.1:10911'),
    world.first.maintenance.canStop('broker-1'),
  ]
  const risks = (await world.settle(Promise.all(checks))).flatMap((check) => check.risks)
  deepEqual(
    risks.map(({ risk }) => risk),
    ['only-standby', 'last-copy', 'standby-source'],
  )
})

test('a half-switched cluster is reported, and the same command finishes and reverses the switch', async () => {
  const world = await TwoSites.open('masters')
  match((await world.loss('standby switch'))!, /no message is lost/)
  equal(await cells(world, 'switch', 'action', { isDry: true }), 'switch,switch')
  equal(await cells(world, 'switch', 'action', { brokerName: 'broker-1' }), 'switch')
  match(await world.findings(), /half switched/)
  equal(await cells(world, 'switch', 'action', { acceptsLoss: true }), 'none,switch')
  await world.send('orders', 1, { brokerName: 'broker-2' })
  await world.pass(8000)
  match(await world.findings(), /has standbys without the setting standbyOf: 10.0.0.1/)
  match(await world.findings(world.first), /is a standby without the setting standbyOf/)
  await world.addStandbyOf()
  deepEqual([await world.findings(), await world.findings(world.first)], ['', ''])
  const { problems, standbyOf } = await world.settle(world.first.standby.switch())
  deepEqual([problems, standbyOf], [[], null])
  await world.sendFirst('back')
})

test('different data settings, or a remembered name without a standby, prevent every change', async () => {
  const world = await TwoSites.open('masters')
  world.standbys[1]!.values.messageDelayLevel = '1s 2s'
  await world.boot(world.standbys[1]!)
  await rejects(
    world.run('standby switch'),
    /nothing was switched.*broker-2 is not ready: it has messageDelayLevel/,
  )
  const dryRun = { isDry: true, ignoresSettings: true }
  equal((await world.run('standby switch', dryRun)).isNegative, false)
  await world.startBroker(3, { namesrvAddr: world.first.transport.namesrvAddrs[0]! })
  match(await world.findings(world.first), /has no standby for broker-3/)
  world.machine('10.0.0.3').kill()
  await world.pass(1000)
  await rejects(world.run('standby switch', { ignoresSettings: true }), /broker-3 has no standby/)
  equal(await cells(world, 'status', 'role'), 'standby,standby')
})

test('a standby that is behind is retried within --wait, and never promoted with loss', async (t) => {
  const world = await TwoSites.open('masters')
  const invoke = Reflect.get(RemotingClient.prototype, 'invoke')
  let refusals = 10
  const behind: typeof invoke = async function (this: RemotingClient, address, request, timeoutMs) {
    const isPlanned =
      request.code === ApogeeRequestCode.SWITCH_SITE &&
      request.fields?.get('acceptLoss') === 'false'
    if (!isPlanned || refusals-- <= 0) return await invoke.call(this, address, request, timeoutMs)
    return {
      code: ResponseCode.SERVICE_NOT_AVAILABLE,
      remark: '[STANDBY_BEHIND] by 1 GB',
      fields: new Map(),
      body: Buffer.alloc(0),
    }
  }
  t.mock.method(RemotingClient.prototype, 'invoke', behind)
  equal((await world.run('standby switch', { wait: '1', acceptsLoss: true })).problems?.length, 2)
  equal(await cells(world, 'switch', 'action'), 'switch,switch')
})

test('both sites report a broken link with its cost, and a promotion then needs --accept-loss', async () => {
  const world = await TwoSites.open('masters')
  const ends = [world.primaries[0]!, world.standbys[0]!]
  deepEqual(
    ends.map((node) => gauge(node, 'connected')),
    [1, 1],
  )
  await world.sendFirst('replicated')
  await world.pass(2000)
  await world.cutLink()
  for (const id of ['a', 'b', 'c']) await world.sendFirst(id)
  await world.pass(30_000)
  deepEqual(
    ends.map((node) => [gauge(node, 'connected'), gauge(node, 'lag_messages')]),
    [
      [0, 3],
      [0, undefined],
    ],
  )
  ok(ends.every((node) => gauge(node, 'lag_seconds')! > 25))
  match(await world.findings(world.first), /disconnected, .* 3 messages behind/)
  match(await world.findings(), /is a standby that is disconnected/)
  await rejects(world.run('standby switch'), /last message is from \d{4}-.*--accept-loss/)
  const { warnings } = await world.run('standby switch', { acceptsLoss: true })
  match(warnings!.join(), /still running at 10.0.0.1.*last message is from/)
  await world.run('standby forget')
  equal(await world.findings(), '')
})

for (const [silentS, limitS] of [
  [0, 10],
  [30, 4],
] as const)
  test(`a site that has been silent for ${silentS} s is replaced within ${limitS} s`, async () => {
    const world = await TwoSites.open('raft')
    const { clock, network } = world.world
    network.partition(
      [...world.primaries.map(({ host }) => host), '10.0.1.2'],
      ['10.0.5.1', '10.0.1.1', '10.0.2.1'],
    )
    await world.pass(silentS * 1000)
    const startMs = clock.monotonicMs()
    equal(await cells(world, 'switch', 'action', { acceptsLoss: true }), 'promote')
    const tookMs = clock.monotonicMs() - startMs
    ok(tookMs < limitS * 1000, `${tookMs} ms`)
  })

/** Whether each broker name accepts a send at this site. */
async function accepts(world: TwoSites, { messages }: Admin): Promise<boolean[]> {
  const send = async (name: string): Promise<unknown> =>
    messages.send(
      { topic: 'orders', body: Buffer.from(name) },
      await messages.placeFor('orders', name, 0),
    )
  const outcomes = await world.settle(Promise.allSettled(['broker-1', 'broker-2'].map(send)))
  return outcomes.map(({ status }) => status === 'fulfilled')
}

/** Calls `before` for each stage of a switch that is sent to the second standby. */
function interceptStages(t: TestContext, before: (stage: string | undefined) => void): void {
  const invoke = Reflect.get(RemotingClient.prototype, 'invoke')
  const intercepted: typeof invoke = function (this: RemotingClient, address, request, timeoutMs) {
    if (request.code === ApogeeRequestCode.SWITCH_SITE && address === '10.0.5.2:10911')
      before(request.fields?.get('stage'))
    return invoke.call(this, address, request, timeoutMs)
  }
  t.mock.method(RemotingClient.prototype, 'invoke', intercepted)
}

test('status, doctor, the gauge and the switch agree on readiness at both sites', async () => {
  const world = await TwoSites.open('masters')
  const verdicts = async (): Promise<unknown[]> => [
    await cells(world, 'status', 'isReady'),
    [...world.primaries, ...world.standbys].map((node) => gauge(node, 'ready')).join(),
    [await world.findings(), await world.findings(world.first)].map((text) =>
      text.includes('not ready'),
    ),
    (await world.run('standby switch', { isDry: true })).isNegative,
  ]
  deepEqual(await verdicts(), ['true,true', '1,1,1,1', [false, false], false])
  equal(await cells(world, 'status', 'source'), '10.0.0.1:10911,10.0.0.2:10911')
  world.standbys[1]!.simHost.disk.setCapacity(7 * 2 ** 30, 93 * 2 ** 30)
  await world.pass(13_000)
  deepEqual(await verdicts(), ['true,false', '1,0,1,0', [true, true], true])
})

test('if a standby dies before it is prepared, every broker name stays at the first site', async (t) => {
  const world = await TwoSites.open('masters')
  interceptStages(t, (stage) => stage === 'prepare' && world.standbys[1]!.kill())
  const { problems } = await world.run('standby switch', { wait: '5' })
  match(problems![0]!.message, /broker-1 was not switched, because broker-2 could not be/)
  deepEqual(await accepts(world, world.first), [true, true])
  equal(await cells(world, 'status', 'switchedAtMs'), '0')
})

test('if the commit fails for one broker name, the command switches the others back', async (t) => {
  const world = await TwoSites.open('masters')
  interceptStages(t, (stage) => {
    if (stage === 'commit') world.standbys[1]!.simHost.disk.setCapacity(7 * 2 ** 30, 93 * 2 ** 30)
  })
  const { problems } = await world.run('standby switch')
  match(problems!.map(({ message }) => message).join(), /disk is full.*broker-1 was switched back/)
  deepEqual(await accepts(world, world.first), [true, true])
  deepEqual(await accepts(world, world.admin), [false, false])
})

test('in a disaster, a broker name without a standby does not block the others', async () => {
  const world = await TwoSites.open('masters')
  for (const node of [...world.primaries, world.standbys[1]!]) node.kill()
  await world.pass(5000)
  match(await world.findings(), /broker-2 has no running standby/)
  equal((await world.run('standby switch', { acceptsLoss: true, isDry: true })).isNegative, true)
  const { problems, warnings } = await world.run('standby switch', { acceptsLoss: true })
  match(problems![0]!.message, /broker-2 has no standby/)
  match(warnings!.join(), /add standbyOf=10.0.1.1:9876/)
  deepEqual(await accepts(world, world.admin), [true, false])
})

test('a read-only standby is promoted in a disaster, and the output shows the loss and why it rejects sends', async () => {
  const world = await TwoSites.open('masters')
  world.standbys[0]!.values.brokerPermission = 4
  await world.boot(world.standbys[0]!)
  await world.pass(8000)
  for (const primary of world.primaries) await primary.stop()
  await world.pass(8000)
  const startMs = world.world.clock.monotonicMs()
  const { notes, problems, warnings } = await world.run('standby switch', { acceptsLoss: true })
  ok(world.world.clock.monotonicMs() - startMs < 20_000)
  match(
    problems!.map(({ message }) => message).join(),
    /^broker-1 is the primary here, but rejects sends, because it has brokerPermission=4/,
  )
  match(notes!.join(), /does not accept sends yet.*point applications at.*standby unreplicated/)
  match(warnings!.join(), /broker-1 takes over without the other site/)
})

test('a switch that has waited for its standby does not warn that it is behind', async () => {
  const world = await TwoSites.open('masters')
  await world.run('standby switch')
  const isBehind = ({ warnings }: { warnings: readonly string[] }): boolean =>
    warnings.join().includes('STANDBY_BEHIND')
  for (let polls = 0; !isBehind(await world.settle(world.first.standby.plan())); polls++) {
    ok(polls < 200, 'the new standby was never behind')
    await world.pass(20)
  }
  const result = await world.settle(world.first.standby.switch())
  deepEqual([result.problems, isBehind(result)], [[], false])
})

test('the command checks the readiness of a standby that does not report it', async (t) => {
  const world = await TwoSites.open('masters')
  for (const { broker } of world.standbys) {
    const { site } = broker!.services!
    const status = site.status.bind(site)
    t.mock.method(site, 'status', () => ({
      ...status(),
      notReady: undefined,
      lacksStandbyOf: undefined,
    }))
  }
  const { disk } = world.standbys[1]!.simHost
  disk.setCapacity(7 * 2 ** 30, 93 * 2 ** 30)
  await world.pass(11_000)
  await rejects(world.run('standby switch'), /nothing was switched.*broker-2.*disk is full/)
  disk.setCapacity(2 ** 40)
  await world.pass(11_000)
  const stages: unknown[] = []
  interceptStages(t, (stage) => stages.push(stage))
  equal(await cells(world, 'switch', 'action'), 'switch,switch')
  deepEqual(stages, [undefined])
})

for (const isFenced of [false, true])
  test(`a mistaken promotion is undone ${isFenced ? 'after' : 'before'} the link is restored`, async () => {
    const world = await TwoSites.open('raft')
    const bodies = async (): Promise<string[]> => {
      const all: string[] = []
      for await (const { body } of world.first.messages.scan('orders'))
        all.push(Buffer.from(body).toString())
      return all.sort()
    }
    await world.sendFirst('before')
    await world.pass(2000)
    await world.cutLink()
    await world.run('standby switch', { acceptsLoss: true })
    await world.sendFirst('during')
    if (isFenced) {
      world.world.network.heal()
      await world.pass(15_000)
      equal(await cells(world, 'status', 'unreplicated'), '1')
    }
    const pages = await world.atFirst(() => world.stream('standby undo', {}, 1000))
    deepEqual(
      pages.flatMap(({ problems = [] }) => problems),
      [],
    )
    await world.sendFirst('later')
    world.world.network.heal()
    await world.pass(15_000)
    deepEqual(await world.settle(bodies()), ['before', 'during', 'later'])
    deepEqual([await world.findings(), await world.findings(world.first)], ['', ''])
  })
