import type { CommandOutput, TableOutput } from '@apogee/admin'
import { ExitCode } from '../../cli/exit-codes.ts'
import type { OutputFlags } from '../../cli/output/output-options.ts'
import type { OutputPlace } from '../../cli/output/write-output.ts'
import { ReaderGone } from '../../cli/session.ts'

/**
 * Shows the pages of a resumable command, also those that follow a signal: they tell what was done. Returns the exit code,
 * or throws the reason of the signal.
 */
export async function showPages(
  pages: AsyncIterable<CommandOutput>,
  { output: form }: OutputFlags,
  signal: AbortSignal,
  show: (output: CommandOutput, place: OutputPlace) => Promise<number>,
): Promise<number> {
  const isOneDocument = form === 'json' || form === 'yaml'
  const tables: TableOutput[] = []
  let exitCode: number = ExitCode.OK
  let place: OutputPlace = 'first'
  for await (const page of pages) {
    if (isOneDocument && page.kind === 'table') tables.push(page)
    else exitCode = Math.max(exitCode, await show(page, place))
    place = 'next'
  }
  if (tables.length > 0) exitCode = Math.max(exitCode, await show(joined(tables), 'alone'))
  // The end of the reader has stopped the work, too, which must not look like a success.
  if (signal.reason instanceof ReaderGone) return ExitCode.PARTIAL
  if (signal.aborted) throw signal.reason
  return exitCode
}

function joined(tables: readonly TableOutput[]): TableOutput {
  const downMembers = tables.findLast((one) => one.downMembers !== undefined)?.downMembers
  return {
    ...tables[0]!,
    ...(downMembers && { downMembers }),
    rows: tables.flatMap(({ rows }) => rows),
    problems: tables.flatMap(({ problems = [] }) => problems),
    warnings: tables.flatMap(({ warnings = [] }) => warnings),
  }
}
