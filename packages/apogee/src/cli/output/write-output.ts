import type { CommandOutput, Problem } from '@apogee/admin'
import { ExitCode } from '../exit-codes.ts'
import type { CliIo } from '../io.ts'
import { runnable } from '../runnable.ts'
import type { OutputFlags } from './output-options.ts'
import { printableLine, printableText } from './printable.ts'
import { renderOutput } from './render.ts'

/**
 * Place of an output among others. `alone`: the only one. `first` and `next`: parts of a stream, whose tables share one
 * line of titles. `alone again`: the same output again, with the current state.
 */
export type OutputPlace = 'alone' | 'first' | 'next' | 'alone again'

/**
 * Writes an output in the requested form, and its problems, notes and warnings to standard error. Returns the exit
 * code: 0, 1 for a negative answer, or 5 when there are problems.
 */
export async function writeOutput(
  io: CliIo,
  output: CommandOutput,
  flags: OutputFlags,
  place: OutputPlace = 'alone',
): Promise<number> {
  const isDocument = output.kind === 'record' && output.isDocument === true
  const asked = flags.output ?? 'table'
  const form = isDocument && asked === 'table' ? 'json' : asked
  const layout = {
    hasHeaders: (flags.headers ?? true) && place !== 'next',
    columns: io.out.isTerminal ? io.out.columns() : null,
    styleHeader: (text: string) => io.out.style('bold', text),
  }
  await io.out.write(await renderOutput(output, { form, layout, isRepeated: place !== 'alone' }))
  const problems = output.problems ?? []
  const isForPeople = form !== 'json' && form !== 'yaml'
  if (isForPeople) {
    for (const note of output.notes ?? []) {
      await io.err.write(`${printableText(runnable(note, io))}\n`)
    }
    for (const problem of problems) await io.err.write(problemLine(io, problem))
  }
  for (const warning of output.warnings ?? []) await writeWarning(io, warning)
  if (output.isNegative === true) return ExitCode.FAILURE
  return problems.length === 0 ? ExitCode.OK : ExitCode.PARTIAL
}

export async function writeWarning(io: CliIo, warning: string): Promise<void> {
  await io.err.write(
    `${io.err.style('yellow', `apogee: ${printableLine(runnable(warning, io))}`)}\n`,
  )
}

function problemLine(io: CliIo, problem: Problem): string {
  const text = `apogee: ${printableLine(problem.target)}: ${printableLine(runnable(problem.message, io))} [${problem.code}]`
  return `${io.err.style('yellow', text)}\n`
}
