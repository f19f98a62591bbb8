// Measures the outage that an application on default settings sees when the leader of a Raft group is killed or hangs, and
// stays down: on Apogee with and without a stable address, and on Apache's DLedger.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientDriver } from '../../e2e/cluster/client-drivers.ts'
import { ClientUser, type Outage } from '../../e2e/cluster/client-user.ts'
import { LoadBalancer } from '../../e2e/cluster/load-balancer.ts'
import { rocketmqVersions } from '../../e2e/harness/builds.ts'
import type { ClientProgram } from '../../e2e/harness/client-program.ts'
import { startJavaClient } from '../../e2e/harness/java-client.ts'
import { createTopic, waitForRoute } from '../../e2e/harness/raw-client.ts'
import { requireSendOk } from '../../e2e/harness/traffic.ts'
import { ReplicaSet } from '../candidates/pair.ts'
import { type Row, rowOf, type Samples } from '../report/result.ts'
import type { BenchOptions, Outcome, Scenario } from './scenario.ts'

const SETUPS = [
  { label: 'apogee, stable address', product: 'apogee', isStable: true },
  { label: 'apogee', product: 'apogee', isStable: false },
  { label: 'apache', product: 'apache', isStable: false },
] as const
const FAULTS = ['killed', 'hung'] as const
/** Java refreshes its routes at this interval, counted from its start. */
const ROUTE_REFRESH_MS = 30_000
const RECEIVE_WAIT_MS = 2000

type Setup = (typeof SETUPS)[number]

interface Trial {
  fault: (typeof FAULTS)[number]
  group: ReplicaSet
  balancer: LoadBalancer | null
  /** One client for each round. */
  users: ClientUser[]
}

/** Returns a client with its own instance name, and therefore its own connections and route timer, in a shared JVM. */
function clientIn(program: ClientProgram, name: string): ClientDriver {
  const own = { defaults: true, name, instance: name, producerGroup: name }
  return {
    consume: async (topic, group) => {
      await program.run('start-consumer', { ...own, group, topic })
    },
    send: async (topic, prefix) => {
      const { sent } = await program.run('send', { ...own, topic, count: 1, prefix })
      return requireSendOk(sent[0])
    },
    received: async (expected) => {
      const wanted = { name, expected, timeoutMs: RECEIVE_WAIT_MS, settleMs: 0 }
      return (await program.run('await-consumer', wanted)).received
    },
    kill: () => program.kill(),
  }
}

/** Starts a new group, and the JVM of its clients. */
async function prepare(
  setup: Setup,
  fault: Trial['fault'],
  options: BenchOptions,
  cleanup: AsyncDisposableStack,
): Promise<Trial> {
  const folder = join(options.folder, `${setup.product}-${fault}-${Date.now()}`)
  const balancer = setup.isStable ? await LoadBalancer.start(folder) : null
  cleanup.defer(() => balancer?.kill())
  const shape = { masters: 3, slaves: false, raft: true, pin: false }
  const common = { folder, flush: 'async', role: 'SYNC_MASTER' } as const
  const memberConfs = balancer?.memberConfs ?? []
  const group = await ReplicaSet.start(setup.product, { ...shape, ...common, memberConfs })
  cleanup.defer(() => group.end())
  const leader = await group.leader()
  const java = { version: rocketmqVersions.current, namesrvAddr: group.namesrvAddr, dir: folder }
  const program = await startJavaClient(java)
  const users: ClientUser[] = []
  for (let round = 0; round < options.rounds; round++) {
    const name = `java${round}`
    const driver = clientIn(program, name)
    const user = cleanup.adopt(new ClientUser(name, driver), (one) => one.kill())
    users.push(user)
    // DLedger copies topics to its followers only periodically, so each member gets the topic directly.
    for (const { address } of setup.product === 'apache' ? group.masters : [leader]) {
      await createTopic(address, user.topic, 4)
    }
    await waitForRoute(group.namesrvAddr, user.topic, 2 * ROUTE_REFRESH_MS)
  }
  // Class loading would otherwise delay the route timer of the first client.
  await program.run('send', { topic: 'LeaderProbe', count: 1, prefix: 'warm' })
  return { fault, group, balancer, users }
}

/** Fails the leader, and returns the outage of each client. */
async function fail({ fault, group, balancer, users }: Trial): Promise<Outage[]> {
  const leader = await group.leader()
  // The outage depends on the time until the next route refresh, so the starts of the clients divide that interval evenly.
  const stepMs = ROUTE_REFRESH_MS / users.length
  const warmUp = async (): Promise<void> => {
    const startedMs = performance.now()
    const starts = users.map(async (user, index) => {
      await sleep(index * stepMs)
      await user.start()
      await user.catchUp()
    })
    await Promise.all(starts)
    // The fault comes halfway between the refreshes of two clients.
    await sleep(stepMs - ((performance.now() - startedMs + stepMs / 2) % stepMs))
  }
  await (balancer?.through(group.masters.indexOf(leader), warmUp) ?? warmUp())
  if ((await group.leader()) !== leader) throw new Error('the leader changed before the fault')
  const sinceMs = Date.now()
  if (fault === 'killed') await leader.kill()
  else leader.suspend()
  await Promise.all(users.map((user) => user.catchUp()))
  return await Promise.all(users.map((user) => user.outageSince(sinceMs)))
}

/** Runs the faults at the same time, once all servers have started. */
async function measure(
  setup: Setup,
  faults: readonly Trial['fault'][],
  options: BenchOptions,
  samples: Samples,
): Promise<void> {
  await using cleanup = new AsyncDisposableStack()
  const trials: Trial[] = []
  for (const fault of faults) trials.push(await prepare(setup, fault, options, cleanup))
  for (const [index, outages] of (await Promise.all(trials.map(fail))).entries()) {
    for (const [round, outage] of outages.entries()) {
      samples.add(setup.label, faults[index]!, round, { ...outage })
    }
  }
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const notes = ['each round is one Java client with default settings; they share one election']
  for (const setup of SETUPS.filter(({ product }) => options.candidates.includes(product))) {
    // Trials mostly wait, but an idle DLedger group needs too much CPU time to run beside another.
    for (const faults of setup.product === 'apache' ? FAULTS.map((one) => [one]) : [FAULTS]) {
      // On a busy machine, a client with its default timeouts can fail to start.
      await measure(setup, faults, options, samples)
        .catch((error: unknown) => {
          console.warn(`${setup.label}: ${String(error)}`)
          notes.push(`${setup.label} was repeated after an error`)
          return measure(setup, faults, options, samples)
        })
        .catch((error: unknown) => samples.fail(setup.label, error))
    }
  }
  const row = (
    what: string,
    key: string,
    unit: string,
    atLeast: number,
    aim: number,
  ): Row | null => {
    const measure = `leader killed, Java with the stable address: ${what}`
    const value = samples.median(SETUPS[0].label, 'killed', key)
    return rowOf({ measure, unit, atLeast, aim, better: 'lower' }, value, 'limit')
  }
  const rows = [
    row('gap in sends', 'sendGapMs', 'ms', 3000, 1000),
    row('gap in consumption', 'consumeGapMs', 'ms', 5000, 2000),
    row('failed sends', 'failedSends', 'sends', 0, 0),
  ]
  return { rows, notes }
}

export const raftOutage: Scenario = {
  name: 'raft-outage',
  summary: "a Raft leader is killed or hangs, as Java's client on default settings sees it",
  run,
}
