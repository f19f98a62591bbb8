// Pairs and trios with real stores on simulated disks, in random trouble.

import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { seeds } from '@apogee/base/testing'
import { runWithStores } from './run-history.ts'

const SEEDS = seeds({ quick: 10, long: 300 })

test('a message with the outcome STORED can be read from the slave alone, and stores become equal after any trouble [full]', async () => {
  const events = new Set<string>()
  await SEEDS.each(async (seed) => {
    for (const what of (await runWithStores(seed)).keys()) events.add(what)
  })
  if (SEEDS.count < 60) return
  const seen = ['outcome 0', 'outcome 5', 'kill', 'restart', 'full', 'taken back', 'retained']
  for (const what of seen) {
    ok(events.has(what), `${what} was never seen`)
  }
})
