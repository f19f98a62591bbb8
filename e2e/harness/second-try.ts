import type { TestContext } from 'node:test'
import { inspect } from 'node:util'

/**
 * Plays a scenario. When it fails and names a known fault of Apache's programs, it is played once more, and the output
 * shows the fault and the first error. Without such a fault the first failure counts, because a repeat could hide a race
 * of Apogee.
 */
export async function withSecondTry(
  t: TestContext,
  apacheFault: string | undefined,
  play: (isSecond: boolean) => Promise<void>,
): Promise<void> {
  try {
    await play(false)
  } catch (error) {
    if (apacheFault === undefined) throw error
    t.diagnostic(`Second try, because ${apacheFault}. The first failed with ${inspect(error)}`)
    await play(true)
  }
}
