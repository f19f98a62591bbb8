// Pairs and trios with real stores on simulated disks, in random trouble. APOGEE_SEED: the first seed;
// APOGEE_HA_STORE_SEEDS: how many; APOGEE_HA_STORE_SECONDS: ends it after so long, seeds left or not.

import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { drainPromises } from '@apogee/env/sim'
import { storeShape } from './history-plan.ts'
import { runSeeds, tellSeeds } from './run-seeds.ts'
import { makeStoreLogs } from './store-node-log.ts'

const FIRST_SEED = Number(process.env['APOGEE_SEED'] ?? 1)
const SEEDS = Number(process.env['APOGEE_HA_STORE_SEEDS'] ?? 10)
const SECONDS = Number(process.env['APOGEE_HA_STORE_SECONDS'] ?? Number.POSITIVE_INFINITY)

test('a message with the outcome STORED can be read from the slave alone, and stores become equal after any trouble', async (t) => {
  const startMs = performance.now()
  const isEnough = (): boolean => performance.now() - startMs > SECONDS * 1000
  const options = { shape: storeShape, makeLog: makeStoreLogs(), drain: drainPromises }
  const result = await runSeeds({ firstSeed: FIRST_SEED, seeds: SEEDS, isEnough, ...options })
  t.diagnostic(tellSeeds(result, performance.now() - startMs))
  if (result.seeds < 60) return
  const seen = ['outcome 0', 'outcome 5', 'kill', 'restart', 'full', 'taken back', 'retained']
  for (const what of seen) {
    ok(result.counts.has(what), `${what} was never seen`)
  }
})
