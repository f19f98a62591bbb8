import { waitOrStop } from '../../operations/wait.ts'
import type { CommandContext, CommandOutput } from '../command.ts'

/** Yields the output of `run` again and again, until the signal is aborted or `run` fails. */
export async function* repeated(
  { clock, signal }: Pick<CommandContext, 'clock' | 'signal'>,
  intervalMs: number,
  run: () => Promise<CommandOutput>,
): AsyncGenerator<CommandOutput> {
  while (!signal.aborted) {
    yield await run()
    if (!(await waitOrStop(clock, intervalMs, signal))) return
  }
}

/** Returns the output of `run` once, or with the option INTERVAL again and again until the signal is aborted. */
export function onceOrRepeated(
  context: Pick<CommandContext, 'clock' | 'signal'>,
  intervalSeconds: number | undefined,
  run: () => Promise<CommandOutput>,
): Promise<CommandOutput> | AsyncGenerator<CommandOutput> {
  return intervalSeconds === undefined ? run() : repeated(context, intervalSeconds * 1_000, run)
}
