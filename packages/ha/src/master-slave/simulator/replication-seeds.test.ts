// Pairs and trios over logs in memory, in random trouble: `npm run test:seeds` runs thousands.
import { doesNotReject, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { runSeed, seeds } from '@apogee/base/testing'
import { memoryShape } from './history-plan.ts'
import { makeMemoryLog } from './memory-node-log.ts'
import { runSeeds, tellSeeds } from './run-seeds.ts'

const SEEDS = seeds({ quick: 100, long: 4000 })
const IN_MEMORY = { shape: memoryShape, makeLog: makeMemoryLog }

/** For each event, the number of seeds in which it must happen at least once on average. */
const SEEN: Readonly<Record<string, number>> = {
  'outcome 0': 1,
  'outcome 4': 25,
  'outcome 5': 1,
  cut: 2,
  block: 2,
  delay: 2,
  pause: 2,
  kill: 1,
  restart: 4,
  slow: 4,
  full: 4,
  follow: 2,
  intrude: 4,
  retained: 25,
  diverged: 1500,
  'taken back': 50,
  restore: 10,
  'restarted for a slave': 250,
  reseeded: 250,
  wiped: 50,
  HA_CONNECTION_LOST: 2,
  HA_PEER_SILENT: 50,
  HA_LOG_GONE: 200,
  HA_DIVERGED_TOO_FAR: 100,
}

test('through any trouble a slave holds a prefix of its master, and nothing is acknowledged before it is there', async (t) => {
  const startMs = performance.now()
  const result = await runSeeds({ firstSeed: SEEDS.first, seeds: SEEDS.count, ...IN_MEMORY })
  t.diagnostic(tellSeeds(result, performance.now() - startMs))
  if (SEEDS.count < 1000) return
  for (const [what, every] of Object.entries(SEEN)) {
    const count = result.counts.get(what) ?? 0
    ok(count * every >= SEEDS.count, `${what} was seen ${count} times only`)
  }
})

test('seeds that have found a bug pass', async () => {
  for (const firstSeed of [186_093, 186_656, 194_021, 204_564, 237_147])
    await doesNotReject(runSeeds({ firstSeed, seeds: 1, ...IN_MEMORY }))
})

test('3,000 new seeds pass [full]', async (t) => {
  const firstSeed = runSeed()
  t.diagnostic(`from seed ${firstSeed}`)
  await doesNotReject(runSeeds({ firstSeed, seeds: 3000, ...IN_MEMORY }))
})
