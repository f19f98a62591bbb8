// A standby that reports "ready" can take over, and a planned switch leaves one writable site or changes nothing.
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { topicRequest } from '@apogee/broker/testing'
import { ApogeeRequestCode, NotReady, RequestCode, ResponseCode } from '@apogee/protocol'
import { type HandlerRegistry, handler, refuse } from '@apogee/remoting'
import type { BrokerProcess } from '../broker-process.ts'
import { countAt, type Scene, scenario, servicesOf } from './scene.ts'
import { SimSite, statusOf } from './sites.ts'

const HOUR_MS = 3_600_000
const SMALL_FILES = { values: { mappedFileSizeCommitLog: 65_536, maxMessageSize: 20_000 } }

/** Asserts that both the command and the standby refuse the switch, and that the primary still accepts sends. */
async function refusesSwitch(scene: Scene, code: string): Promise<void> {
  await scene.notReady(code)
  await rejects(scene.admin(scene.b).standby.switch(), new RegExp(`nothing was switched.*${code}`))
  const fields = { acceptLoss: 'false', ignoreSettings: 'false' }
  const { remark } = await scene.call(
    scene.standby.node.address,
    ApogeeRequestCode.SWITCH_SITE,
    fields,
  )
  match(remark!, new RegExp(code))
  equal(await scene.send(scene.a.master!), 0)
}

async function switches(scene: Scene): Promise<void> {
  await scene.notReady()
  deepEqual((await scene.admin(scene.b).standby.switch()).problems, [])
  equal(await scene.send(scene.b.master!), 0)
  equal(scene.a.master, undefined)
}

/** Makes a broker answer as Apogee 0.8.0 does, until its next start. */
function forgetSites(one: BrokerProcess): void {
  const registry = Reflect.get(one.broker!, 'registry') as HandlerRegistry
  const refusal = refuse(ResponseCode.REQUEST_CODE_NOT_SUPPORTED, 'not supported')
  const code = ApogeeRequestCode.EXCHANGE_SITE
  registry.replace(
    handler({ code, lane: 'admin', access: 'super', header: {}, handle: () => refusal }),
  )
  servicesOf(one).site.stop()
}

/** Starts another cluster with the same names, on an empty volume or on a copy. */
async function startStaging(scene: Scene, original?: BrokerProcess): Promise<BrokerProcess> {
  const site = new SimSite('staging', '10.3.1.1')
  const staging = scene.add(site, {})
  if (original !== undefined) staging.host.restore(original.host.backUp())
  await scene.bootNameServer(site.nameServer)
  staging.start()
  await scene.waitUntil('staging runs', () => site.master)
  await scene.ask(staging.node.address, topicRequest('orders', 1))
  for (let i = 0; i < 5; i++) await scene.send(staging)
  return staging
}

scenario('a copy of the primary is neither followed nor fenced', 'master', async (scene) => {
  const master = await scene.ready()
  const copy = await startStaging(scene, master)
  master.hold('kill')
  await scene.problem(scene.standby, 'STANDBY_PRIMARY_UNREACHABLE')
  await scene.sleep(10_000)
  deepEqual([countAt(scene.standby), statusOf(scene.standby)!.source], [1, null])
  await scene.switchTo(scene.b, true)
  await scene.sleep(10_000)
  equal(await scene.send(copy), 0)
  match(statusOf(copy)!.problem!.message, /10.2.0.1:10911 is not a standby of this cluster/)
  master.release()
  await scene.waitUntil('the old primary is fenced', () => scene.a.isFollowing)
})

scenario(
  'a corrected standby ignores the cluster that it followed by mistake',
  'master',
  async (scene) => {
    const master = await scene.ready()
    const staging = await startStaging(scene)
    await scene.restart(scene.standby, { standbyOf: '10.3.1.1:9876', storePathRootDir: '/second' })
    await scene.waitUntil('it has copied staging', () => countAt(scene.standby) === 5)
    scene.cut()
    await scene.restart(scene.standby, { standbyOf: '10.1.1.1:9876', storePathRootDir: '/third' })
    await scene.sleep(10_000)
    equal(countAt(scene.standby), 0)
    scene.world.network.heal()
    await scene.notReady()
    deepEqual([countAt(scene.standby), statusOf(scene.standby)!.source], [1, master.node.address])
    await switches(scene)
    await scene.sleep(5000)
    equal(await scene.send(staging), 0)
  },
)

scenario(
  'a promoted site does not fence another cluster that it is pointed at',
  'master',
  async (scene) => {
    await scene.ready()
    const staging = await startStaging(scene)
    await switches(scene)
    await scene.restart(scene.standby, { standbyOf: '10.3.1.1:9876' })
    for (const one of [scene.standby, staging]) await scene.problem(one, 'STANDBY_TWO_PRIMARIES')
    equal(await scene.send(staging), 0)
  },
)

scenario(
  'a former primary follows without reaching the NameServers of the other site',
  'master',
  async (scene) => {
    const master = await scene.ready()
    await switches(scene)
    scene.world.network.partition([master.address], [scene.b.nameServer])
    await scene.restart(master)
    await scene.waitUntil('it follows', () => scene.a.isFollowing)
  },
)

scenario(
  'retention is copied unless it is set, and survives a promotion',
  ['master', 'raft'],
  async (scene) => {
    const master = await scene.ready()
    const hours = (): unknown[] =>
      scene.b.brokers.map(
        (one) => one.isUp && servicesOf(one).store.options.retention.reservedMs / HOUR_MS,
      )
    const expect = (...wanted: number[]): Promise<void> =>
      scene.waitUntil(`the retention is ${wanted.join()}`, () => hours().join() === wanted.join())
    await scene.restart(master, { fileReservedTime: 720 })
    await expect(720, 720, 720)
    const member = scene.b.brokers[2]!
    await scene.restart(member, { fileReservedTime: 72 })
    await refusesSwitch(scene, NotReady.SETTINGS)
    await scene.restart(member, { fileReservedTime: 800 })
    await switches(scene)
    await scene.restart(scene.b.brokers[1]!, { storePathRootDir: '/new' })
    await expect(720, 720, 800)
  },
)

scenario('a disaster compares the settings that the standby remembers', 'master', async (scene) => {
  const master = await scene.ready()
  await scene.notReady()
  master.hold('kill')
  await scene.restart(scene.standby, { messageDelayLevel: '1s' })
  await scene.sleep(2000)
  const { standby } = scene.admin(scene.b)
  await rejects(standby.switch({ acceptsLoss: true }), /messageDelayLevel.*--ignore-settings/)
  deepEqual((await standby.switch({ acceptsLoss: true, ignoresSettings: true })).problems, [])
})

async function age(scene: Scene, master: BrokerProcess, hours: number): Promise<void> {
  for (let i = 0; i < 9; i++) await scene.send(master, 'x'.repeat(15_000))
  await scene.sleep(6000)
  scene.world.clock.jumpWall(hours * HOUR_MS)
  servicesOf(scene.standby).store.deleteExpiredNow()
  await scene.sleep(1000)
}

scenario(
  'a standby that has deleted the backlog is not ready until that is consumed',
  'master',
  async (scene) => {
    const master = await scene.ready()
    await scene.restart(scene.standby, { fileReservedTime: 1 })
    await age(scene, master, 2)
    await scene.restart(scene.standby, { fileReservedTime: 72 })
    await refusesSwitch(scene, NotReady.INCOMPLETE)
    const first = servicesOf(scene.standby).store.minOffset('orders', 0)
    const commit = (offset: number): Promise<unknown> =>
      scene.call(master.node.address, RequestCode.UPDATE_CONSUMER_OFFSET, {
        consumerGroup: 'billing',
        topic: 'orders',
        queueId: '0',
        commitOffset: String(offset),
      })
    servicesOf(master).groups.find('billing')
    await commit(first - 1)
    await scene.sleep(10_000)
    await scene.notReady(NotReady.INCOMPLETE)
    await commit(first)
    await switches(scene)
  },
  SMALL_FILES,
)

scenario(
  'a standby keeps the expired files that its primary still has',
  'master',
  async (scene) => {
    const master = await scene.ready()
    await age(scene, master, 73)
    const starts = (): number[] =>
      [master, scene.standby].map((one) => servicesOf(one).store.minPhysicalOffset)
    deepEqual(starts(), [0, 0])
    servicesOf(master).store.deleteExpiredNow()
    await scene.sleep(7000)
    servicesOf(scene.standby).store.deleteExpiredNow()
    await scene.sleep(1000)
    deepEqual(starts(), [131_072, 131_072])
  },
  SMALL_FILES,
)

for (const shape of ['raft', 'witness', 'pair'] as const)
  scenario('a site without enough brokers is not ready', ['master', shape], async (scene) => {
    await scene.ready()
    await scene.notReady()
    const others = scene.b.brokers.slice(1)
    for (const one of others) one.hold('kill')
    await refusesSwitch(scene, NotReady.NO_QUORUM)
    others[0]!.release()
    await scene.waitUntil('it runs', () => others[0]!.isUp)
    deepEqual((await scene.admin(scene.b).standby.switch()).problems, [])
    equal(await scene.send(scene.b.master!), 0)
  })

scenario('a full disk is not ready, even before the store has noticed', 'master', async (scene) => {
  await scene.ready()
  await scene.notReady()
  scene.standby.host.disk.setCapacity(7 * 2 ** 30, 93 * 2 ** 30)
  match(await scene.promote(scene.standby, false), /disk is full/)
  await refusesSwitch(scene, NotReady.REJECTS_SENDS)
  scene.standby.host.disk.setCapacity(2 ** 40)
  await switches(scene)
})

scenario('a read-only member makes its group not ready', ['master', 'raft'], async (scene) => {
  await scene.ready()
  await scene.restart(scene.b.brokers[1]!, { brokerPermission: 4 })
  await refusesSwitch(scene, NotReady.READ_ONLY)
})

scenario(
  'members that a switch would not fence prevent it, and are reported after a disaster',
  'raft',
  async (scene) => {
    const master = await scene.ready()
    forgetSites(scene.a.brokers.find((one) => one !== master)!)
    await refusesSwitch(scene, NotReady.OLD_MEMBER)
    for (const one of scene.a.brokers) forgetSites(one)
    await scene.switchTo(scene.b, true)
    await scene.problem(scene.standby, 'STANDBY_TWO_PRIMARIES')
  },
)

scenario(
  'the master refuses to stop for a standby that cannot reach an old member',
  'raft',
  async (scene) => {
    const master = await scene.ready()
    const old = scene.a.brokers.find((one) => one !== master)!
    scene.world.network.partition([old.address], [scene.standby.address])
    forgetSites(old)
    await scene.sleep(5000)
    match(await scene.promote(scene.standby, false), /run a version without standby sites/)
    equal(await scene.send(master), 0)
  },
)

for (const shape of ['master', 'raft'] as const)
  scenario(
    'the primary resumes when the standby dies while it copies the rest',
    shape,
    async (scene) => {
      const master = await scene.ready()
      await scene.notReady()
      const switching = scene.admin(scene.b).standby.switch({ waitMs: 2000 })
      await scene.problem(master, 'STANDBY_SWITCH_PENDING')
      scene.standby.hold('kill')
      equal((await switching).problems.length, 1)
      equal(await scene.send(master), 0)
      scene.standby.release()
      await switches(scene)
    },
  )

async function prepare(scene: Scene, attempt: string): Promise<void> {
  equal(await stage(scene, scene.standby, 'prepare', attempt), undefined)
  equal(scene.a.master, undefined)
}

async function stage(
  scene: Scene,
  { node }: BrokerProcess,
  name: string,
  attempt: string,
): Promise<string | undefined> {
  const fields = { acceptLoss: 'false', stage: name, attempt }
  return (await scene.call(node.address, ApogeeRequestCode.SWITCH_SITE, fields)).remark ?? undefined
}

scenario(
  'only its own command commits or aborts a prepared switch, and not after 25 s',
  'master',
  async (scene) => {
    const master = await scene.ready()
    await scene.notReady()
    await prepare(scene, 'first')
    await prepare(scene, 'second')
    match((await stage(scene, scene.standby, 'commit', 'first'))!, /STANDBY_SWITCH_ABORTED/)
    for (const one of [master, scene.standby]) await stage(scene, one, 'abort', 'first')
    await scene.sleep(20_000)
    equal(scene.a.master, undefined)
    await scene.sleep(8000)
    equal(await scene.send(master), 0)
    match((await stage(scene, scene.standby, 'commit', 'second'))!, /STANDBY_SWITCH_ABORTED/)
    match((await stage(scene, scene.standby, 'finish', 'x'))!, /stage must be one of/)
    match((await stage(scene, scene.standby, 'prepare', 'a:b'))!, /attempt must have/)
  },
)

scenario('the primary resumes at once when the command is killed', 'master', async (scene) => {
  const master = await scene.ready()
  await scene.notReady()
  await prepare(scene, 'first')
  scene.world.host('10.9.0.1').kill()
  await scene.sleep(2500)
  equal(scene.a.master, master)
})

scenario(
  'a prepared standby does not commit after it has lost its quorum',
  ['master', 'raft'],
  async (scene) => {
    const master = await scene.ready()
    await scene.notReady()
    await prepare(scene, 'first')
    for (const one of scene.b.brokers.slice(1)) one.hold('kill')
    await scene.waitUntil('it has noticed', () => statusOf(scene.standby)!.notReady!.length)
    match((await stage(scene, scene.standby, 'commit', 'first'))!, /ABORTED.*needs 2 brokers/)
    await scene.waitUntil('the primary resumes', () => scene.a.master === master)
  },
)

scenario(
  'a switch to a group that elects no leader is reversed',
  ['master', 'raft'],
  async (scene) => {
    const master = await scene.ready()
    await scene.notReady()
    const switching = scene.admin(scene.b).standby.switch()
    await scene.problem(master, 'STANDBY_SWITCH_PENDING')
    const hosts = scene.b.brokers.map(({ address }) => address)
    for (const host of hosts)
      scene.world.network.partition(
        [host],
        hosts.filter((one) => one !== host),
      )
    const { problems, results } = await switching
    deepEqual(results, [])
    match(problems.map(({ message }) => message).join(), /has no master yet.*was switched back/)
    equal(await scene.send(master), 0)
    scene.world.network.heal()
    await scene.waitUntil('the other site follows', () => scene.b.isFollowing)
    equal(countAt(master), 2)
  },
)

for (const shape of ['master', 'raft'] as const)
  scenario(
    'a primary that is told to stay one wins against an earlier promotion',
    shape,
    async (scene) => {
      const master = await scene.ready()
      scene.cut()
      await scene.sleep(5000)
      // Give the promotion a later timestamp than the command that overrules it.
      scene.world.clock.jumpWall(HOUR_MS)
      await scene.switchTo(scene.b, true)
      scene.world.clock.jumpWall(-HOUR_MS)
      equal(await scene.send(master, 'kept'), 0)
      const { problems, results } = await scene.admin(scene.a).standby.switch({ acceptsLoss: true })
      deepEqual([problems, results[0]!.overrules], [[], true])
      scene.world.network.heal()
      await scene.notReady()
      deepEqual([scene.a.master, countAt(master), countAt(scene.standby)], [master, 2, 2])
    },
  )

scenario('a restarted primary knows the lag of a standby that is down', 'master', async (scene) => {
  const master = await scene.ready()
  await scene.sleep(31_000)
  scene.standby.hold('kill')
  for (let i = 0; i < 3; i++) await scene.send(master)
  await scene.restart(master)
  await scene.sleep(10_000)
  const { lag, notReady } = statusOf(master)!
  deepEqual([lag?.messages, notReady?.[0]?.code], [3, 'STANDBY_ABSENT'])
  ok(lag!.ms >= 9000)
})

scenario(
  'expired messages that only the primary still has do not count',
  'master',
  async (scene) => {
    const master = await scene.ready()
    await scene.restart(scene.standby, { fileReservedTime: 1 })
    await age(scene, master, 73)
    await scene.restart(scene.standby, { fileReservedTime: 72 })
    await scene.notReady()
    ok(
      servicesOf(scene.standby).store.minPhysicalOffset >
        servicesOf(master).store.minPhysicalOffset,
    )
  },
  SMALL_FILES,
)

scenario(
  "a corrected standby does not offer another cluster's messages for a resend",
  'master',
  async (scene) => {
    const master = await scene.ready()
    await startStaging(scene, master)
    await scene.restart(scene.standby, { standbyOf: '10.3.1.1:9876' })
    await scene.waitUntil('it has copied staging', () => countAt(scene.standby) === 6)
    await scene.sleep(3000)
    await scene.restart(scene.standby, { standbyOf: '10.1.1.1:9876' })
    await scene.problem(scene.standby, 'STANDBY_DIVERGED')
    const { message } = statusOf(scene.standby)!.problem!
    match(message, /standbyOf was 10.3.1.1:9876 before.*move its store aside/)
    deepEqual(
      [message.includes('--accept-loss'), servicesOf(scene.standby).countOpenTails()],
      [false, 0],
    )
  },
)
