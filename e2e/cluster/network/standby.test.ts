// Two Raft groups switch to a standby site and back, and then lose their site. No application restarts. It needs root.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { SMALL_FILES } from '../../harness/cluster.ts'
import { temporaryFolder } from '../../harness/processes.ts'
import { readQueue } from '../../harness/read-queue.ts'
import { until } from '../../harness/until.ts'
import {
  APPLICATION_CONF,
  type Application,
  placeApplications,
  QUEUES,
} from './standby/application.ts'
import { ClientAddresses } from './standby/client-addresses.ts'
import { type DataCenter, WAIT_MS } from './standby/data-center.ts'
import {
  PROBE_TOPIC,
  plannedSwitch,
  promote,
  type SwitchRow,
  WriteProbe,
} from './standby/switches.ts'
import { placeMembers, startTwoSites, type TwoSites } from './standby/two-sites.ts'

const SUBNET = 89
const LINK_MBIT = 20
const NAMES = ['broker-a', 'broker-b'] as const
const PAUSE_MAX_MS = 5000
const PROMOTION_MAX_MS = 10_000

interface Scene extends TwoSites {
  readonly addresses: ClientAddresses
  readonly applications: readonly Application[]
}

/** A row of `standby unreplicated` or `standby resend`. */
interface TailRow {
  readonly broker: string
  readonly keys: readonly string[]
  readonly status: string
  readonly storedAtMs: number
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`
const report = (text: string): void => console.log(`${seconds(performance.now())}: ${text}`)

function idsOf(rows: readonly TailRow[], wanted: string): Set<string> {
  return new Set(rows.filter(({ status }) => status === wanted).flatMap(({ keys }) => keys))
}

async function startScene(stack: AsyncDisposableStack): Promise<Scene> {
  const dir = temporaryFolder('standby')
  const groups = NAMES.map((name) => ({ name, members: 3, hasStandby: true }))
  const conf = { ...SMALL_FILES, ...APPLICATION_CONF }
  const sites = await startTwoSites({ dir, subnet: SUBNET, mbit: LINK_MBIT, groups, conf }, stack)
  const addresses = stack.use(await ClientAddresses.start(dir, sites.a))
  const applications = await placeApplications(dir, addresses, stack)
  await using admin = await sites.a.connectAdmin()
  await admin.topics.create(PROBE_TOPIC, { queues: 1 })
  for (const application of applications) await application.createResources(admin)
  for (const site of [sites.a, sites.b]) {
    site.placeProxy(addresses.proxy)
    await site.start()
  }
  for (const application of applications) await application.start()
  await Promise.all(applications.map((one) => one.roundTrip()))
  report('the applications are running')
  return { ...sites, addresses, applications }
}

async function moveApplications({ addresses, applications }: Scene, to: DataCenter): Promise<void> {
  const movedMs = Date.now()
  addresses.pointAt(to)
  const moves = applications.map(async (application) => {
    await application.roundTrip()
    const sentMs = [...application.acknowledged.values()].find((ms) => ms > movedMs)!
    report(
      `${application.name} sends after ${seconds(sentMs - movedMs)}, and has consumed every kind after ${seconds(Date.now() - movedMs)}`,
    )
  })
  await Promise.all(moves)
}

/** Waits until the site's queues have each message that is acknowledged by now. Returns the IDs of all that they have. */
async function untilStored(
  { applications }: Scene,
  site: DataCenter,
  exempt: ReadonlySet<string> = new Set(),
): Promise<Set<string>> {
  const expected = applications.flatMap(({ acknowledged }) => [...acknowledged.keys()])
  const queues = applications
    .flatMap(({ topics }) => topics)
    .flatMap((topic) =>
      Array.from({ length: QUEUES }, (_, queueId) => ({ group: 'audit', topic, queueId })),
    )
  const stored = new Set<string>()
  const missing = (): string[] => expected.filter((id) => !exempt.has(id) && !stored.has(id))
  const isComplete = async (): Promise<boolean> => {
    for (const name of NAMES) {
      const client = await site.client(await site.leader(name))
      for (const queue of queues)
        for (const { body } of await readQueue(client, queue)) stored.add(body.toString())
    }
    return missing().length === 0
  }
  await until('every acknowledged message is stored', WAIT_MS, isComplete, {
    pollMs: 1000,
    state: () => `missing: ${missing().join(' ')}`,
  })
  return stored
}

async function switchSites(scene: Scene, from: DataCenter, to: DataCenter): Promise<void> {
  // All eight brokers restart at once, on the same cores.
  const { commandMs, pauseMs } = await plannedSwitch(from, to, NAMES)
  report(`the switch took ${seconds(commandMs)}, and writes paused for ${seconds(pauseMs)}`)
  assertBound(pauseMs < PAUSE_MAX_MS, `writes paused for ${seconds(pauseMs)}`)
  const switchedMs = Date.now()
  await Promise.all([
    untilStored(scene, to),
    ...scene.applications.map((one) => one.drained()),
    moveApplications(scene, to),
    // Java resolves the host name again only when its connection has closed, and caches the result for 30 s.
    from.namesrv.stop(),
  ])
  await from.namesrv.start()
  await until(
    'the standbys have registered again',
    WAIT_MS,
    async () => (await from.rows('standby status')).length === from.brokers.length,
    { pollMs: 1000 },
  )
  for (const application of scene.applications) {
    application.assertWaitedAt(switchedMs)
    application.assertDeliveries()
  }
}

/** The link fails first, so the standby lacks messages of every kind, and every consumer is ahead of it. */
async function loseSite(scene: Scene): Promise<SwitchRow[]> {
  const { a, applications, b, link } = scene
  await link.cut()
  await Promise.all(applications.map((one) => one.roundTrip()))
  await a.kill()
  const { promotionMs, rows } = await promote(b, NAMES)
  report(`the promotion took ${seconds(promotionMs)}`)
  assertBound(promotionMs < PROMOTION_MAX_MS, `the promotion took ${seconds(promotionMs)}`)
  await moveApplications(scene, b)
  return rows
}

async function growGroup(site: DataCenter, name: string): Promise<void> {
  await using probe = new WriteProbe(site, [name])
  const members = await placeMembers(site, name, 2)
  await site.start()
  for (const [index, member] of members.entries()) {
    await site.apogee(`broker add-member ${name}/${member.name} -p ${member.haAddress}`)
    await until(`${member.name} votes`, WAIT_MS, async () => {
      const rows = await site.rows<{ raftRole: string; state: string }>(`broker members -b ${name}`)
      return (
        rows.filter(({ raftRole, state }) => state === 'up' && raftRole !== 'learner').length ===
        index + 2
      )
    })
  }
  await probe.untilWritten()
  report(
    `${name} has three members; ${probe.writes.length} writes succeeded meanwhile, and ${probe.failures} failed`,
  )
  assertBound(probe.failures === 0, `${probe.failures} writes failed`)
}

async function restoreSite({ a, link }: Scene): Promise<void> {
  await using probe = new WriteProbe(a, NAMES)
  await link.mend()
  await a.start()
  await a.untilFollowing()
  // A starting broker waits only 2 s for the other site.
  assertBound(probe.writes.length === 0, `the old site acknowledged ${probe.writes.length} writes`)
  for (const node of a.brokers)
    equal((await a.status(node)).reseededAtMs, 0, `${node.address} has copied the whole log`)
  report(`the old site follows, and has acknowledged ${probe.writes.length} writes`)
}

async function recoverTail(scene: Scene, promoted: readonly SwitchRow[]): Promise<void> {
  const { applications, b } = scene
  const tail = await b.rows<TailRow>('standby unreplicated')
  for (const { broker, keys, storedAtMs } of tail) {
    const { lastMessageAtMs } = promoted.find((row) => row.broker === broker)!
    ok(storedAtMs >= lastMessageAtMs, `${keys.join()} is older than the reported loss`)
  }
  const pending = idsOf(tail, 'pending')
  const undecided = idsOf(tail, 'undecided')
  report(`${pending.size} unreplicated messages are pending, and ${undecided.size} undecided`)
  const listed = new Set([...pending, ...undecided])
  const stored = await untilStored(scene, b, listed)
  for (const application of applications) {
    ok(
      [...application.acknowledged.keys()].some((id) => !stored.has(id)),
      `${application.name} has lost nothing`,
    )
    await application.drained(listed)
    application.assertDeliveries()
  }

  const resentMs = Date.now()
  const resent = idsOf(await b.rows<TailRow>('standby resend --yes'), 'resent')
  deepEqual(
    [...resent].filter((id) => !pending.has(id)),
    [],
  )
  await untilStored(scene, b, undecided)
  for (const { consumed, name } of applications) {
    const missing = (): string[] =>
      [...resent].filter(
        (id) => id.startsWith(name) && !consumed.get(id)?.some((ms) => ms > resentMs),
      )
    await until('the resent messages are consumed', WAIT_MS, () => missing().length === 0, {
      state: () => `missing: ${missing().join(' ')}`,
    })
  }
  deepEqual(
    [...resent].filter((id) => id.includes('rollback')),
    [],
  )
  deepEqual(await b.rows('standby unreplicated'), [])
  report(`${resent.size} messages were resent and consumed`)
}

test('applications survive a planned switch, a switch back and the loss of the primary site [full]', async () => {
  await using stack = new AsyncDisposableStack()
  const scene = await startScene(stack)
  const { a, applications, b } = scene
  await switchSites(scene, a, b)
  await switchSites(scene, b, a)
  const promoted = await loseSite(scene)
  await growGroup(b, NAMES[0])
  await Promise.all(applications.map((one) => one.stopSending()))
  await restoreSite(scene)
  await recoverTail(scene, promoted)
  for (const { acknowledged, name } of applications)
    report(`${name} has sent ${acknowledged.size} messages`)
})
