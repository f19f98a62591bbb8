import { CliError, CliErrorCode } from './cli-error.ts'
import { ExitCode } from './exit-codes.ts'
import type { CliIo } from './io.ts'

/** Whether `--yes` or APOGEE_YES=1 has answered in advance. */
export function isConfirmed(io: CliIo, flags: { readonly yes?: boolean }): boolean {
  return flags.yes === true || io.environment['APOGEE_YES'] === '1'
}

/**
 * Asks the user before something is lost; the question names the damage. Throws CLI_NOT_CONFIRMED unless the answer is
 * yes. Without a terminal nobody can be asked, and `--yes` or APOGEE_YES=1 is needed.
 */
export async function confirmDamage(io: CliIo, damage: string): Promise<void> {
  if (!io.input.isTerminal || !io.err.isTerminal) {
    const hint = 'confirm with --yes (or APOGEE_YES=1), or run the command in a terminal'
    throw new CliError(CliErrorCode.NOT_CONFIRMED, `confirmation required: ${damage}`, { hint })
  }
  const { confirm, isCancel } = await import('@clack/prompts')
  const answer = await confirm({
    message: `${damage}\n  Continue?`,
    initialValue: false,
    output: process.stderr,
  })
  if (isCancel(answer)) {
    const details = { exitCode: ExitCode.INTERRUPTED }
    throw new CliError(CliErrorCode.NOT_CONFIRMED, 'nothing was done', details)
  }
  if (answer !== true) {
    throw new CliError(CliErrorCode.NOT_CONFIRMED, 'nothing was done', {
      exitCode: ExitCode.FAILURE,
    })
  }
}
