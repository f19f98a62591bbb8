// Raft groups of whole brokers in random trouble. APOGEE_SEED: the first seed; APOGEE_GROUP_SEEDS: how many.
import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { runRaftHistory } from './testing/raft-history.ts'

const FIRST_SEED = Number(process.env['APOGEE_SEED'] ?? 1)
const SEEDS = Number(process.env['APOGEE_GROUP_SEEDS'] ?? 2)

test('acknowledged messages are on all brokers of a group, whatever happens to the brokers', async (t) => {
  const total = new Map<string, number>()
  const startMs = performance.now()
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    try {
      const counts = await runRaftHistory(seed)
      for (const [what, count] of counts) total.set(what, (total.get(what) ?? 0) + count)
    } catch (error) {
      throw new Error(`APOGEE_SEED=${seed}: ${(error as Error).message}`, { cause: error })
    }
  }
  const seconds = Math.round(performance.now() - startMs) / 1000
  t.diagnostic(JSON.stringify({ seeds: SEEDS, seconds, ...Object.fromEntries(total) }))
  ok((total.get('acknowledged') ?? 0) > 50 * SEEDS, 'messages were acknowledged')
})
