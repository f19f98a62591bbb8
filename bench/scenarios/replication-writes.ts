// Synchronous replication: measures how many messages per second a master acknowledges when each must be on its slave
// too. Apache's pair has inSyncReplicas=2. Both nodes flush asynchronously in one scenario and synchronously in the
// other.
import { join } from 'node:path'
import type { FlushMode } from '../candidates/candidate.ts'
import { pairNames, ReplicaSet } from '../candidates/pair.ts'
import { type Goal, type Row, rowOf, type Samples } from '../report/result.ts'
import { interleaveGroups, PIN_NOTE, warmUpGroup } from './replication-groups.ts'
import type { BenchOptions, Outcome, Scenario } from './scenario.ts'
import { measureSends, selectedShapes } from './send.ts'

/** A single send in flight has a goal only with asynchronous flush. With synchronous flush it would measure the disk. */
const LIMITS: Readonly<Record<FlushMode, Readonly<Record<string, readonly [number, number]>>>> = {
  async: { '1x64': [3, 4], '16x4': [3, 4], '1x1': [1.3, 2] },
  sync: { '1x64': [2, 4], '16x4': [2, 4] },
}

function syncScenario(flush: FlushMode, name: string): Scenario {
  const run = async (options: BenchOptions, samples: Samples): Promise<Outcome> => {
    const groups: ReplicaSet[] = []
    try {
      for (const vendor of pairNames.filter((one) => options.candidates.includes(one))) {
        const folder = join(options.folder, `${vendor}-${flush}-${Date.now()}`)
        const role = 'SYNC_MASTER'
        const given = { folder, flush, role, pin: options.pin, masters: 1, slaves: true } as const
        groups.push(await ReplicaSet.start(vendor, given))
      }
      const load = { topic: 'BenchTopic', queues: 4, seconds: options.seconds }
      for (const group of groups) await warmUpGroup(group, options, load)
      for (const { shape, connections, inflight } of selectedShapes(options)) {
        await interleaveGroups(groups, options.rounds, async (group, round) => {
          const shaped = { ...load, warmup: options.warmupSeconds, connections, inflight }
          samples.add(group.name, shape, round, await measureSends(group.master, shaped, options))
        })
      }
    } finally {
      for (const group of groups) await group.end()
    }
    return { rows: rows(flush, samples), notes: options.pin ? [PIN_NOTE] : [] }
  }
  return { name, summary: `synchronous double write, ${flush} flush on both nodes`, run }
}

function rows(flush: FlushMode, samples: Samples): (Row | null)[] {
  return Object.entries(LIMITS[flush]).map(([shape, [atLeast, aim]]) => {
    const measure = `sync double write, ${flush} flush, ${shape}, against apache`
    const goal: Goal = { measure, unit: '/s', atLeast, aim, better: 'higher' }
    const rate = (name: string): number | null => samples.median(name, shape, 'perSecond')
    return rowOf(goal, rate('apogee'), rate('apache'))
  })
}

export const replicationSync: Scenario = syncScenario('async', 'replication-sync')
export const replicationSyncFlush: Scenario = syncScenario('sync', 'replication-sync-flush')
