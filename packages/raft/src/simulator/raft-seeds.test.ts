// Groups of cores in random trouble: `npm run test:seeds` runs many more. APOGEE_SEED: the first seed; APOGEE_RAFT_SEEDS:
// how many.
import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { runHistory } from './history.ts'
import { runSeeds } from './run-seeds.ts'

const FIRST_SEED = Number(process.env['APOGEE_SEED'] ?? 1)
const SEEDS = Number(process.env['APOGEE_RAFT_SEEDS'] ?? 500)

/** For each event, the number of seeds in which it must happen at least once on average. */
const SEEN: Readonly<Record<string, number>> = {
  elections: 1,
  proposals: 1,
  crashes: 1,
  cuts: 1,
  partitions: 1,
  pauses: 1,
  blackouts: 1,
  'lost messages': 1,
  'doubled messages': 1,
  'slow disks': 3,
  transfers: 4,
  changes: 3,
  damages: 2,
  bootstraps: 1,
  'restored stores': 20,
  'lost majorities': 150,
  deletions: 3,
  'lost ends': 3,
  'cut logs': 10,
  'log restarts': 20,
}

test('committed entries stay, and only one leader can prove that it leads, whatever happens', (t) => {
  const before = process.cpuUsage()
  const counts = runSeeds(FIRST_SEED, SEEDS)
  const { system, user } = process.cpuUsage(before)
  const cpuSeconds = Math.round((system + user) / 1000) / 1000
  t.diagnostic(JSON.stringify({ seeds: SEEDS, cpuSeconds, ...Object.fromEntries(counts) }))
  if (SEEDS < 100) return
  for (const [what, every] of Object.entries(SEEN)) {
    const count = counts.get(what) ?? 0
    ok(count * every >= SEEDS, `${what} were seen ${count} times only`)
  }
})

test('a seed gives the same history each time', () => {
  const scriptOf = (seed: number): string => {
    const lines: string[] = []
    runHistory(seed, {}, (line) => lines.push(line))
    return lines.join('\n')
  }
  equal(scriptOf(FIRST_SEED), scriptOf(FIRST_SEED))
})
