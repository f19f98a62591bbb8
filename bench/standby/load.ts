// The sites of the standby scenario, and their load: signed sends over TLS.
import { mkdtempDisposableSync } from 'node:fs'
import { join } from 'node:path'
import { type DataCenter, WAIT_MS } from '../../e2e/cluster/network/standby/data-center.ts'
import { PROBE_TOPIC } from '../../e2e/cluster/network/standby/switches.ts'
import { startTwoSites, type TwoSites } from '../../e2e/cluster/network/standby/two-sites.ts'
import type { BrokerNode } from '../../e2e/harness/broker-node.ts'
import { RunningProcess } from '../../e2e/harness/processes.ts'
import { until } from '../../e2e/harness/until.ts'
import { BENCH_PASSWORD, BENCH_USER } from '../load/frames.ts'
import { pause } from '../load/measured-window.ts'
import { type BenchOptions, type LoadArguments, loadCommand } from '../scenarios/scenario.ts'

/** The broker name that has a standby. */
export const REPLICATED = 'replicated'
const SUBNET = 189
const TOPIC = 'BenchTopic'
const QUEUES = 4
const RATE = 5000
const LEAD_SECONDS = 2
const BACKGROUND_SECONDS_MAX = 600

export async function startSites(
  groups: Parameters<typeof startTwoSites>[0]['groups'],
  { folder, linkMbit }: BenchOptions,
  stack: AsyncDisposableStack,
): Promise<TwoSites> {
  const { path: dir } = stack.use(mkdtempDisposableSync(join(folder, 'sites-')))
  const sites = await startTwoSites({ dir, groups, subnet: SUBNET, mbit: linkMbit }, stack)
  await using admin = await sites.a.connectAdmin()
  const rules = [{ resource: `Topic:${TOPIC}`, actions: ['Pub'] }] as const
  await admin.access.grant(BENCH_USER, { rules }, { password: BENCH_PASSWORD })
  for (const topic of [TOPIC, PROBE_TOPIC]) await admin.topics.create(topic, { queues: QUEUES })
  return sites
}

export function peakLoad({ host }: DataCenter): LoadArguments {
  const secure = { user: BENCH_USER, keys: 256, tls: 1 }
  return {
    host: host.address,
    topic: TOPIC,
    queues: QUEUES,
    connections: 4,
    inflight: 16,
    ...secure,
  }
}

export function steadyLoad(site: DataCenter, { rate }: BenchOptions): LoadArguments {
  return { ...peakLoad(site), inflight: 256, rate: rate ?? RATE }
}

/** Runs `action` during the steady load, which ends early if its broker closes the connections. */
export async function underLoad<Result>(
  site: DataCenter,
  options: BenchOptions,
  action: () => Promise<Result>,
): Promise<Result> {
  const load = { ...steadyLoad(site, options), seconds: BACKGROUND_SECONDS_MAX }
  const leader = await site.leader(REPLICATED)
  const before = await storedCount(site, leader)
  const running = new RunningProcess({
    name: 'load',
    ...loadCommand('send-load', leader, load, options),
    logFile: join(options.folder, 'load.out'),
  })
  try {
    await until(
      'the load is stored',
      WAIT_MS,
      async () => (await storedCount(site, leader)) > before,
    )
    await pause(LEAD_SECONDS)
    return await action()
  } finally {
    await running.stop()
  }
}

export async function storedCount(site: DataCenter, leader: BrokerNode): Promise<number> {
  const client = await site.client(leader)
  let count = 0
  for (let queueId = 0; queueId < QUEUES; queueId++) count += await client.maxOffset(TOPIC, queueId)
  return count
}

/** Waits until the standby has the log that the leader has now, and returns the time that this took. */
export async function catchUpMs(primary: DataCenter, standby: DataCenter): Promise<number> {
  const leader = await primary.leader(REPLICATED)
  const startedMs = performance.now()
  const { logEnd } = await primary.status(leader)
  const hasLog = async (): Promise<boolean> =>
    (await standby.status(standby.brokersOf(REPLICATED)[0]!)).logEnd >= logEnd
  await until('the standby catches up', WAIT_MS, hasLog, { pollMs: 20 })
  return performance.now() - startedMs
}
