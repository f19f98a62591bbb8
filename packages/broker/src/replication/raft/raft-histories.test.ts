// Raft groups of whole brokers in random trouble.
import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { seeds } from '@apogee/base/testing'
import { runRaftHistory } from './testing/raft-history.ts'

const SEEDS = seeds({ quick: 2, long: 8 })

test('acknowledged messages are on all brokers of a group, whatever happens to the brokers [full]', async (t) => {
  const total = new Map<string, number>()
  const startMs = performance.now()
  await SEEDS.each(async (seed) => {
    const counts = await runRaftHistory(seed)
    for (const [what, count] of counts) total.set(what, (total.get(what) ?? 0) + count)
  })
  const seconds = Math.round(performance.now() - startMs) / 1000
  t.diagnostic(JSON.stringify({ seeds: SEEDS.count, seconds, ...Object.fromEntries(total) }))
  if (SEEDS.isReplay) return
  ok((total.get('acknowledged') ?? 0) > 50 * SEEDS.count, 'messages were acknowledged')
})
