// The gRPC clients go on when a broker dies, and get every message that was acknowledged.

import { after, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { waitForRoute } from '../harness/raw-client.ts'
import { chosenTarget } from '../harness/target.ts'
import { startRaftServers, untilFirstLeads } from './raft-servers.ts'
import { type Place, ScenarioContext, warmUp } from './scenario.ts'
import { type Language, languages, Sdk } from './sdks.ts'
import { type GrpcServers, startApart, startTogether } from './servers.ts'
import { SdkTraffic } from './traffic.ts'

const TEST_MS = 600_000
const DOWN_MS = 500
const target = chosenTarget()

/** Resolves when the tests that have begun have had their fault. */
let turn: Promise<unknown> = Promise.resolve()

async function startSdks(
  t: TestContext,
  wanted: readonly Language[],
  dir: string,
  endpoints: (language: Language) => string,
): Promise<Sdk[]> {
  // A send to a dead broker shall fail as soon as it does for users.
  const usualTimeoutMs = 3000
  const sdks = await Promise.all(
    wanted.map((name) => Sdk.start(name, endpoints(name), dir, usualTimeoutMs)),
  )
  t.after(() => Promise.all(sdks.map((sdk) => sdk.kill())))
  return sdks
}

interface Trouble {
  /** Whether the proxies die too. */
  hitsProxies: boolean
  run: () => Promise<void>
}

/**
 * Whether the servers ask this client soon about its transactions. Go and Python open the stream for it again only after up
 * to five minutes. Apache's servers have not asked within a minute after a restart of the broker.
 */
function isAskedSoon({ language }: Sdk, { hitsProxies }: Trouble): boolean {
  if (target === 'apache') return false
  return !hitsProxies || language === 'java' || language === 'nodejs'
}

/** Lets every client send and consume before, during and after the trouble. */
async function through(
  t: TestContext,
  sdks: readonly Sdk[],
  place: Place,
  trouble: Trouble,
): Promise<SdkTraffic[]> {
  await Promise.all(sdks.map((sdk) => warmUp(sdk, place)))
  const traffic = await Promise.all(
    sdks.map(async (sdk) => {
      const context = new ScenarioContext(sdk, place, sdk.language)
      const topic = await context.topic({ type: 'MIXED' })
      const ordered = await context.group({ isOrdered: true })
      const pushed = await context.group()
      return new SdkTraffic({ sdk, topic, pushed, ordered, isAsked: isAskedSoon(sdk, trouble) })
    }),
  )
  await Promise.all(traffic.map((one) => one.start()))
  await Promise.all(traffic.map((one) => one.flows()))
  await Promise.all(traffic.map((one) => one.leaveOpen()))
  await trouble.run()
  const tookMs = await Promise.all(traffic.map((one) => one.flows()))
  t.diagnostic(`messages flow again after ${tookMs.map(Math.round).join(', ')} ms`)
  return traffic
}

/** The tests cause their faults one at a time, which needs the CPU. They then wait for redeliveries concurrently. */
function testFault(title: string, cause: (t: TestContext) => Promise<SdkTraffic[]>): void {
  test(title, { timeout: TEST_MS }, async (t) => {
    const caused = turn.then(() => cause(t))
    turn = Promise.allSettled([caused])
    await Promise.all((await caused).map((one) => one.judge(t)))
  })
}

async function restart({ broker }: GrpcServers): Promise<void> {
  await broker.kill()
  await sleep(DOWN_MS)
  await broker.start()
}

describe(`gRPC clients with ${target}, while brokers die`, { concurrency: true }, () => {
  after(endAllProcesses)

  testFault('a broker is killed behind its proxy, and comes back', async (t) => {
    const dir = temporaryFolder('grpc-apart')
    const running = await startApart({ dir, broker: target, proxy: target })
    const sdks = await startSdks(t, languages, dir, () => running.endpoints)
    return await through(t, sdks, running, { hitsProxies: false, run: () => restart(running) })
  })

  testFault('a broker is killed with its proxy, and comes back', async (t) => {
    const dir = temporaryFolder('grpc-together')
    const running = await startTogether(target, dir)
    // Go and Python tell their settings every five minutes, and Apache's proxy serves nobody whose settings it lacks.
    const patient = languages.filter(
      (name) => target === 'apogee' || !['go', 'python'].includes(name),
    )
    const sdks = await startSdks(t, patient, dir, () => running.endpoints)
    return await through(t, sdks, running, { hitsProxies: true, run: () => restart(running) })
  })

  testFault('the master of a Raft group is killed with its proxy', async (t) => {
    const dir = temporaryFolder('grpc-raft')
    const { endpoints, group, proxies } = await startRaftServers(target, dir)
    const leader = group.nodes[0]!
    // The Node.js client can resolve only one address.
    const endpointsOf = (name: Language): string =>
      name === 'nodejs' ? endpoints[1]! : endpoints.join(';')
    const sdks = await startSdks(t, languages, dir, endpointsOf)
    // The start of the clients has kept the machine busy, which can cost a master its majority.
    await untilFirstLeads(group)
    const place: Place = {
      brokerAddr: leader.address,
      awaitRoute: async (topic) => await waitForRoute(group.namesrvAddr, topic),
    }
    const run = async (): Promise<void> => {
      await Promise.all([leader.kill(), proxies[0]?.kill()])
    }
    return await through(t, sdks, place, { hitsProxies: true, run })
  })
})
