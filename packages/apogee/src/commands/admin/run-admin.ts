import { existsSync } from 'node:fs'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import {
  type AdminCommand,
  type CommandContext,
  type CommandOutput,
  confirmationOf,
  isStream,
  type OptionValues,
  readOptions,
  remapWarningOf,
  resolveBrokerNames,
} from '@apogee/admin'
import { usageError } from '../../cli/cli-error.ts'
import { confirmDamage, isConfirmed } from '../../cli/confirm.ts'
import { openAdmin } from '../../cli/context/open-admin.ts'
import { keysOfTools } from '../../cli/context/tools-file.ts'
import { ExitCode } from '../../cli/exit-codes.ts'
import type { CliIo } from '../../cli/io.ts'
import { withMeantName } from '../../cli/meant-name.ts'
import type { OutputFlags } from '../../cli/output/output-options.ts'
import { ProgressLine } from '../../cli/output/progress-line.ts'
import { writeError } from '../../cli/output/write-error.ts'
import { type OutputPlace, writeOutput, writeWarning } from '../../cli/output/write-output.ts'
import { describeError } from '../../cli/report-error.ts'
import { sleep } from '../../cli/sleep.ts'
import { readSpan } from '../../cli/time-expression.ts'
import { commandSecrets } from '../../secure/command-secrets.ts'
import { givenOptions, takenFlags } from './admin-options.ts'
import { showPages } from './show-pages.ts'

/** Options that every administration command has besides its own. */
export interface AdminFlags extends OutputFlags {
  readonly namesrvAddr?: string
  readonly context?: string
  readonly timeout?: string
  readonly watch?: string
  readonly yes?: boolean
  readonly [option: string]: unknown
}

const WATCH_MIN_MS = 200

/**
 * Runs an administration command: reads its options, asks for confirmation before something is lost, and shows the
 * result. Returns the exit code. `words` are the arguments without a dash; null in mqadmin's form, which has none.
 */
export async function runAdminCommand(
  io: CliIo,
  command: AdminCommand,
  flags: AdminFlags,
  words: readonly string[] | null,
  signal: AbortSignal,
): Promise<number> {
  const values = readValues(command, flags, words, io.now())
  // Some commands have a --watch of their own.
  const isWatchOurs = typeof flags.watch === 'string' && !takenFlags(command).has('--watch')
  const watchMs = isWatchOurs ? readSpan('--watch', flags.watch) : null
  if (watchMs !== null && watchMs < WATCH_MIN_MS)
    throw usageError(`--watch must be at least ${WATCH_MIN_MS} ms`)
  const isYes = isConfirmed(io, flags)
  const admin = await openAdmin(
    flags,
    io.environment,
    words === null ? () => keysOfTools(io) : undefined,
  )
  const progress = new ProgressLine(io.err)
  // Closing the connections ends the requests that are under way.
  const quit = (): void => void admin.close()
  if (command.isResumable !== true) signal.addEventListener('abort', quit)
  try {
    const context: CommandContext = {
      admin,
      transport: admin.transport,
      clock: admin.transport.clock,
      signal,
      isMqadmin: words === null,
      files: { read: readingOnce(), write: writeWithFolder },
      secrets: commandSecrets(io, flags),
      documents,
      preview: (output) => showPreview(io, output),
      progress: (text) => progress.show(text),
    }
    const show = async (output: CommandOutput, place: OutputPlace): Promise<number> => {
      progress.clear()
      return await writeOutput(io, output, flags, place)
    }
    const resolved = await resolveBrokerNames(admin, command, values)
    // Ask the servers what would be lost only when somebody has to confirm it.
    const loss = isYes ? null : await confirmationOf(command, context, resolved)
    const remap = await remapWarningOf(command, context, resolved)
    if (loss !== null) await confirmDamage(io, remap === null ? loss : `${loss} ${remap}`)
    else if (remap !== null) await writeWarning(io, remap)
    return await runOrRepeat(io, command, context, resolved, { flags, watchMs }, show)
  } catch (error) {
    if (signal.aborted) throw signal.reason
    throw await withMeantName(error, admin, values)
  } finally {
    signal.removeEventListener('abort', quit)
    progress.clear()
    await admin.close()
  }
}

/** Only commands that use YAML load its library. */
const documents: NonNullable<CommandContext['documents']> = {
  parse: async (text, file) => (await import('../../cli/yaml-documents.ts')).parseYaml(text, file),
  format: async (value) => (await import('../../cli/yaml-documents.ts')).formatYaml(value),
}

/** A preview goes to standard error, so that standard output has only the result. */
async function showPreview(io: CliIo, output: CommandOutput): Promise<void> {
  await writeOutput({ ...io, out: io.err }, output, {})
}

/** A command reads its file for the warnings and again to run, but a pipe can be read only once. */
function readingOnce(): (path: string) => Promise<Uint8Array> {
  const contents = new Map<string, Uint8Array>()
  return async (path) => {
    if (!contents.has(path)) contents.set(path, await readFile(path))
    return contents.get(path)!
  }
}

/** Writes a file, and makes the folder that it is in: mqadmin's exports do so, too. */
async function writeWithFolder(
  path: string,
  bytes: Uint8Array,
  { isSecret = false }: { readonly isSecret?: boolean } = {},
): Promise<void> {
  await mkdir(dirname(path), { recursive: true })
  // An existing file would keep its mode, and others may have it open.
  if (isSecret && existsSync(path))
    throw new Error('the file already exists; secrets are only written to a new file')
  await writeFile(path, bytes, isSecret ? { mode: 0o600, flag: 'wx' } : {})
}

async function runOrRepeat(
  io: CliIo,
  command: AdminCommand,
  context: CommandContext,
  values: OptionValues,
  { flags, watchMs }: { flags: AdminFlags; watchMs: number | null },
  show: (output: CommandOutput, place: OutputPlace) => Promise<number>,
): Promise<number> {
  if (watchMs !== null) {
    return await repeat(io, context.signal, watchMs, async () => {
      const result = command.run(context, values)
      if (isStream(result)) throw usageError('--watch: this command already runs continuously')
      return await show(await result, 'alone again')
    })
  }
  const result = command.run(context, values)
  if (!isStream(result)) return await show(await result, 'alone')
  if (command.isResumable === true) return await showPages(result, flags, context.signal, show)
  return await showStream(io, result, context.signal, isWatching(values), show)
}

/** Whether the command repeats its output by itself, each time with the current state. */
function isWatching(values: OptionValues): boolean {
  return (values['watchSeconds'] ?? values['intervalSeconds']) !== undefined
}

async function showStream(
  io: CliIo,
  outputs: AsyncIterable<CommandOutput>,
  signal: AbortSignal,
  isAfresh: boolean,
  show: (output: CommandOutput, place: OutputPlace) => Promise<number>,
): Promise<number> {
  let exitCode: number = ExitCode.OK
  let place: OutputPlace = 'first'
  try {
    for await (const output of outputs) {
      if (isAfresh && io.out.isTerminal) await io.out.write(HOME_AND_CLEAR)
      exitCode = Math.max(exitCode, await show(output, isAfresh ? 'alone again' : place))
      place = 'next'
      if (signal.aborted) break
    }
  } catch (error) {
    if (!signal.aborted) throw error
  }
  // Output that is repeated ends only with a signal, so that is a success. A list that was cut off is incomplete.
  if (signal.aborted && !isAfresh) throw signal.reason
  return exitCode
}

function readValues(
  command: AdminCommand,
  flags: AdminFlags,
  words: readonly string[] | null,
  nowMs: number,
): OptionValues {
  const raw = givenOptions(command, flags)
  if (words === null) return readOptions(command, raw, nowMs)
  const declared = command.arguments ?? []
  for (const [place, word] of words.entries()) {
    const argument = declared[place]
    if (argument === undefined) throw usageError(`unexpected argument ${JSON.stringify(word)}`)
    const before = raw[argument.key]
    if (before !== undefined && before !== word) {
      throw usageError(`${argument.name} was given twice: as an option and as ${word}`)
    }
    raw[argument.key] = word
  }
  // An option whose value an argument can give is not required: when both are missing, the error should name the argument.
  const isWord = (key: string): boolean => declared.some((argument) => argument.key === key)
  const options = command.options.map((option) =>
    isWord(option.key) ? { ...option, required: false } : option,
  )
  return readOptions({ ...command, options }, raw, nowMs)
}

/** Clears the screen and moves the cursor to its top left corner. */
const HOME_AND_CLEAR = '\u001b[H\u001b[2J'

/**
 * Calls `run` every `intervalMs` until the signal is aborted. Shows the error of a server that cannot be reached and
 * continues, because the server may be back later. Returns 0.
 */
async function repeat(
  io: CliIo,
  signal: AbortSignal,
  intervalMs: number,
  run: () => Promise<number>,
): Promise<number> {
  for (let round = 0; !signal.aborted; round++) {
    if (io.out.isTerminal) await io.out.write(HOME_AND_CLEAR)
    try {
      await run()
    } catch (error) {
      if (signal.aborted) break
      // An error of the first round will stay, unless a server could not be reached.
      const isAway = describeError(error).exitCode === ExitCode.UNREACHABLE
      if (!isAway && round === 0) throw error
      await writeError(io, error, { isJson: false, isVerbose: false })
    }
    await sleep(intervalMs, signal)
  }
  return ExitCode.OK
}
