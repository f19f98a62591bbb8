import type { Cluster } from '../cluster.ts'

/**
 * Chooses a side as an operator does. A broker refuses the command when its part no longer begins where the operator saw
 * it, for example after retention. The operator then runs it once more. Any other failure is thrown.
 */
export async function resolveDivergence(
  { admin: { divergences }, trace }: Cluster,
  brokerName: string,
  keep: 'master' | 'slave',
): Promise<void> {
  try {
    await divergences.resolve(brokerName, { keep })
  } catch (error) {
    const refused = /at offset (\d+): run the command again/.exec(String(error))?.[1]
    if (refused === undefined) throw error
    const [current] = await divergences.list(brokerName)
    const from = current?.[keep === 'slave' ? 'master' : 'slave']?.from
    if (from === undefined || from <= Number(refused)) throw error
    trace.add('operator', `runs the command again: the part now begins at ${from}`)
    await divergences.resolve(brokerName, { keep })
  }
}
