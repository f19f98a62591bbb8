// Measures a Raft group with a standby beside one without: the cost for the primary, the lag, and planned switches.
import { plannedSwitch } from '../../e2e/cluster/network/standby/switches.ts'
import type { TwoSites } from '../../e2e/cluster/network/standby/two-sites.ts'
import { pause } from '../load/measured-window.ts'
import { processUsage } from '../measure/process-usage.ts'
import { median } from '../measure/statistics.ts'
import type { Samples } from '../report/result.ts'
import { type BenchOptions, interleave, type LoadArguments } from '../scenarios/scenario.ts'
import { measureSends } from '../scenarios/send.ts'
import {
  catchUpMs,
  peakLoad,
  REPLICATED,
  startSites,
  steadyLoad,
  storedCount,
  underLoad,
} from './load.ts'

const CONTROL = 'control'
const CANDIDATES = [{ name: 'none' }, { name: 'healthy' }, { name: 'hung' }] as const
/** Each measurement starts a load generator, which must compile its code. */
const LOAD_WARMUP_SECONDS = 0.7
const WRITTEN_GIB = 0.4
const LAG_INTERVAL_SECONDS = 0.1

export async function measureOperation(options: BenchOptions, samples: Samples): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const groups = [CONTROL, REPLICATED].map((name) => ({
    name,
    members: 3,
    hasStandby: name === REPLICATED,
  }))
  const sites = await startSites(groups, options, stack)
  const { a, b } = sites
  for (const { name } of groups)
    await measureSends(
      await a.leader(name),
      { ...peakLoad(a), warmup: 0, seconds: options.turnWarmupSeconds },
      options,
    )
  await catchUpMs(a, b)
  await compareSends(sites, options, samples)
  await Promise.all(a.brokersOf(CONTROL).map((node) => node.kill()))
  samples.add('healthy', 'lag', 0, await underLoad(a, options, () => measureLag(sites, options)))
  for (const [shape, from, to] of [
    ['switch', a, b],
    ['switch back', b, a],
  ] as const)
    samples.add(
      'healthy',
      shape,
      0,
      await underLoad(from, options, () => plannedSwitch(from, to, [REPLICATED])),
    )
}

async function compareSends(
  sites: TwoSites,
  options: BenchOptions,
  samples: Samples,
): Promise<void> {
  const { a, b } = sites
  const standby = b.brokers[0]!
  const loads = { steady: steadyLoad(a, options), peak: peakLoad(a) }
  const measure = async ({ name }: (typeof CANDIDATES)[number], round: number): Promise<void> => {
    if (name === 'hung') standby.suspend()
    for (const [shape, own] of Object.entries(loads)) {
      const load = { ...own, warmup: LOAD_WARMUP_SECONDS, seconds: options.seconds }
      const values =
        name === 'healthy'
          ? await measureWithStandby(sites, load, options)
          : await measureSends(
              await a.leader(name === 'none' ? CONTROL : REPLICATED),
              load,
              options,
            )
      samples.add(name, shape, round, values)
    }
    if (name !== 'hung') return
    standby.resume()
    await catchUpMs(a, b)
  }
  await interleave(CANDIDATES, options.rounds, measure, WRITTEN_GIB)
}

/** Adds the CPU time that the standby and the simulated link take from this machine. */
async function measureWithStandby(
  { a, b, link }: TwoSites,
  load: LoadArguments,
  options: BenchOptions,
): Promise<Record<string, number>> {
  const leader = await a.leader(REPLICATED)
  const read = async (): Promise<Record<'messages' | 'standby' | 'link', number>> => ({
    messages: await storedCount(a, leader),
    standby: processUsage(b.brokers[0]!.pid).cpuSeconds,
    link: processUsage(link.pid).cpuSeconds,
  })
  const before = await read()
  const values = await measureSends(leader, load, options)
  const behindMs = await catchUpMs(a, b)
  const after = await read()
  const micros = (key: 'standby' | 'link'): number =>
    ((after[key] - before[key]) * 1e6) / (after.messages - before.messages)
  return { ...values, behindMs, standbyMicros: micros('standby'), linkMicros: micros('link') }
}

/** Times the replication from outside, and also records the lag that the leader reports. */
async function measureLag(
  { a, b }: TwoSites,
  { rounds, seconds }: BenchOptions,
): Promise<Record<string, number>> {
  const leader = await a.leader(REPLICATED)
  const before = await storedCount(a, leader)
  const startedMs = performance.now()
  const observed: number[] = []
  const reported: number[] = []
  while (performance.now() - startedMs < rounds * seconds * 1000) {
    observed.push(await catchUpMs(a, b))
    reported.push((await a.status(leader)).lag!.ms)
    await pause(LAG_INTERVAL_SECONDS)
  }
  return {
    perSecond: (((await storedCount(a, leader)) - before) * 1000) / (performance.now() - startedMs),
    p50Ms: median(observed),
    maxMs: Math.max(...observed),
    reportedMaxMs: Math.max(...reported),
  }
}
