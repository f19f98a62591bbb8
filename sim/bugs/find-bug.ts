import { hunt } from '../hunt.ts'
import { CRASH, Pool } from '../pool.ts'
import type { SeededBug } from './planted-bug.ts'

const SEEDS = 500

/**
 * Runs the recorded seed of a bug. If that passes, because the product has changed its history, tries the following seeds.
 * Returns a line that says which seed exposed the bug. Throws if none does.
 */
export async function findBug({ name, rule, seed, simulator }: SeededBug): Promise<string> {
  const pool = new Pool({ size: 1, bug: name })
  const { failure } = await hunt(pool, { simulator, firstSeed: seed, seeds: SEEDS })
  pool.close()
  if (failure === null) throw new Error(`${name}: not exposed by ${SEEDS} seeds from ${seed}`)
  const { breach } = failure
  // A bug that cannot be planted crashes the process.
  if (breach.startsWith(CRASH) || rule?.test(breach) === false)
    throw new Error(`${name}: seed ${failure.seed} fails for another reason: ${breach}`)
  const advice = failure.seed === seed ? '' : ` (record it in sim/bugs instead of ${seed})`
  return `${name}: seed ${failure.seed}${advice}: ${breach.split('\n', 1)[0]}`
}
