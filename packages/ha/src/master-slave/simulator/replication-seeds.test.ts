// Pairs and trios over logs in memory, in random trouble: `npm run test:seeds` runs thousands.
import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { seeds } from '@apogee/base/testing'
import { runInMemory } from './run-history.ts'

const SEEDS = seeds({ quick: 100, long: 4000 })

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
  const counts = new Map<string, number>()
  await SEEDS.each(async (seed) => {
    for (const [what, count] of await runInMemory(seed))
      counts.set(what, (counts.get(what) ?? 0) + count)
  })
  t.diagnostic(JSON.stringify(Object.fromEntries(counts)))
  if (SEEDS.count < 1000) return
  for (const [what, every] of Object.entries(SEEN)) {
    const count = counts.get(what) ?? 0
    ok(count * every >= SEEDS.count, `${what} was seen ${count} times only`)
  }
})
