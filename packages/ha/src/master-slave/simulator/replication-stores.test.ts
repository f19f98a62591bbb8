// Pairs and trios with real stores on simulated disks, in random trouble.

import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { runCount, seeds } from '@apogee/base/testing'
import { drainPromises } from '@apogee/env/sim'
import { storeShape } from './history-plan.ts'
import { runSeeds, tellSeeds } from './run-seeds.ts'
import { makeStoreLogs } from './store-node-log.ts'

const SEEDS = seeds({ quick: 10, long: 2000 })
/** The long form ends after this time, also when seeds are left. */
const SECONDS = runCount({ quick: Number.POSITIVE_INFINITY, long: 15 })

test('a message with the outcome STORED can be read from the slave alone, and stores become equal after any trouble [full]', async (t) => {
  const startMs = performance.now()
  const isEnough = (): boolean => performance.now() - startMs > SECONDS * 1000
  const options = { shape: storeShape, makeLog: makeStoreLogs(), drain: drainPromises }
  const result = await runSeeds({
    firstSeed: SEEDS.first,
    seeds: SEEDS.count,
    isEnough,
    ...options,
  })
  t.diagnostic(tellSeeds(result, performance.now() - startMs))
  if (result.seeds < 60) return
  const seen = ['outcome 0', 'outcome 5', 'kill', 'restart', 'full', 'taken back', 'retained']
  for (const what of seen) {
    ok(result.counts.has(what), `${what} was never seen`)
  }
})
