// Compares two data members and a witness with three full members, and measures the witness's memory and disk use.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { caughtUp } from '../../e2e/harness/broker-facts.ts'
import { ReplicaSet } from '../candidates/pair.ts'
import { processUsage } from '../measure/process-usage.ts'
import { type Goal, type Row, rowOf, type Samples } from '../report/result.ts'
import { compareSends } from '../turns/raw-sends.ts'
import type { BenchOptions, Outcome, Scenario } from './scenario.ts'
import { measureSends, SHAPES, selectedShapes } from './send.ts'

const ROLES = ['leader', 'follower'] as const
const CATCH_UP_MS = 120_000

function startGroup(folder: string, dLegerWitnesses: string): Promise<ReplicaSet> {
  const memberConfs = Array.from({ length: 3 }, () => ({ dLegerWitnesses }))
  const shape = { masters: 3, slaves: false, raft: true, pin: false, memberConfs }
  return ReplicaSet.start('apogee', { folder, role: 'SYNC_MASTER', flush: 'sync', ...shape })
}

/** Returns the time from the kill of a data member to the next acknowledged message. */
async function outageMs(group: ReplicaSet, role: (typeof ROLES)[number]): Promise<number> {
  const leader = await group.leader()
  const follower = group.masters.find((one) => one !== leader)!
  await caughtUp(leader.address, follower.address, CATCH_UP_MS)
  const victim = { leader, follower }[role]
  const startedMs = performance.now()
  await victim.kill()
  await group.leader()
  const tookMs = performance.now() - startedMs
  await victim.start()
  return tookMs
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const { folder, rounds, seconds, warmupSeconds: warmup } = options
  await using stack = new AsyncDisposableStack()
  const full = stack.adopt(await startGroup(join(folder, 'full'), ''), (one) => one.end())
  const group = stack.adopt(await startGroup(join(folder, 'witness'), 'n2'), (one) => one.end())
  await Promise.all([full.leader(), group.leader()])
  // The groups keep running, because a suspended one would elect a leader whose code is not compiled yet.
  const servers = [
    { name: 'full', target: () => full.leader() },
    { name: 'witness', target: () => group.leader() },
  ]
  for (const shape of selectedShapes(options)) await compareSends(servers, shape, options, samples)
  full.suspend()
  for (let round = 0; round < rounds; round++) {
    for (const role of ROLES)
      samples.add('witness', role, round, { longestMs: await outageMs(group, role) })
  }
  // The witness works hardest while it stands in for a data member.
  const leader = await group.leader()
  await group.masters.find((one) => one !== leader)!.kill()
  const load = { topic: 'BenchTopic', queues: 4, seconds, warmup, connections: 1, inflight: 64 }
  samples.add('witness', 'one copy', 0, await measureSends(await group.leader(), load, options))
  const { pid, storeDir } = group.masters[2]!
  const diskKiB = Number.parseInt(execFileSync('du', ['-sk', storeDir], { encoding: 'utf8' }), 10)
  samples.add('witness', 'usage', 0, { rssMiB: processUsage(pid).rssMiB, diskKiB })
  return { rows: rows(samples), notes: [] }
}

function rows(samples: Samples): (Row | null)[] {
  const limit = (measure: string, unit: string, most: number, shape: string, key: string) => {
    const goal: Goal = { measure, unit, atLeast: most, aim: most, better: 'lower' }
    return rowOf(goal, samples.median('witness', shape, key), 'limit')
  }
  return [
    ...SHAPES.map(({ shape }) => {
      const measure = `group with a witness, ${shape}, against three full members`
      const goal: Goal = { measure, unit: '/s', atLeast: 1, aim: 1.2, better: 'higher' }
      const rate = (kind: string): number | null => samples.median(kind, shape, 'perSecond')
      return rowOf(goal, rate('witness'), rate('full'))
    }),
    ...ROLES.map((role) => limit(`${role} killed: send gap`, 'ms', 3000, role, 'longestMs')),
    limit('resident memory of the witness', 'MiB', 100, 'usage', 'rssMiB'),
    limit('disk use of the witness', 'KiB', 976, 'usage', 'diskKiB'),
  ]
}

export const witness: Scenario = {
  name: 'witness',
  summary: 'two data members and a witness: throughput, failover time, memory and disk',
  run,
}
