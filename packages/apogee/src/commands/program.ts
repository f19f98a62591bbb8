// The whole command line. Only the code of the requested command is loaded: the start of a server, `--version` and
// `--help` load neither the client nor the administration.
import { Command, CommanderError, Help, type Option } from 'commander'
import { usageError } from '../cli/cli-error.ts'
import { ExitCode } from '../cli/exit-codes.ts'
import type { Output } from '../cli/io.ts'
import { NOUNS } from '../cli/nouns.ts'
import { examples } from '../cli/options.ts'
import { isJsonAsked } from '../cli/output/output-options.ts'
import { writeError } from '../cli/output/write-error.ts'
import type { Session } from '../cli/session.ts'
import { programVersion } from '../own-package.ts'
import { addAccessCommands } from './access/access-command.ts'
import { addBackupCommands } from './backup/backup-commands.ts'
import { addBenchCommand } from './bench/bench-command.ts'
import { addBrokerCommand } from './broker/broker-command.ts'
import { addClusterCommand } from './cluster/cluster-command.ts'
import { addCompletionCommand } from './completion/completion-command.ts'
import { addConfigCommand } from './config/config-command.ts'
import { addConsoleCommand } from './console/console-command.ts'
import { addContextCommand } from './context/context-command.ts'
import { addDoctorCommand } from './doctor/doctor-command.ts'
import { addEmbedCommand } from './embed/embed-command.ts'
import { GUESSED_COMMANDS } from './guessed-commands.ts'
import { addConsumeCommand } from './message/consume/consume-command.ts'
import { addSendCommand } from './message/send/send-command.ts'
import { addTailCommand } from './message/tail/tail-command.ts'
import { addMigrateCommand } from './migrate/migrate-command.ts'
import { addNamesrvCommand } from './namesrv/namesrv-command.ts'
import { addProxyCommand } from './proxy/proxy-command.ts'
import { addStartCommand } from './start/start-command.ts'
import { addStoreCommand } from './store/store-command.ts'

/** Width of help texts when the output is not a terminal. */
const HELP_COLUMNS = 80

/**
 * Runs the command in `words`, the arguments of the program. Returns the exit code, or null when a server was started,
 * which sets the exit code of the process itself. Never rejects.
 */
export async function runProgram(
  words: readonly string[],
  session: Session,
): Promise<number | null> {
  try {
    const program = await createProgram(words, session)
    await program.parseAsync(askedWords(program, words), { from: 'user' })
    return session.exitCode
  } catch (error) {
    // Commander throws an error for `--help` and `--version`, too. Called without a command, it shows the help and fails.
    if (error instanceof CommanderError) return error.exitCode === 0 ? ExitCode.OK : ExitCode.USAGE
    const isVerbose = words.includes('--verbose')
    return await writeError(session.io, error, { isJson: isJsonAsked(words), isVerbose })
  }
}

/**
 * Returns the words to parse. For `help WORD` with an unknown word, Commander would show the help of the program without a
 * reason; the word alone is an error that names it.
 */
function askedWords(program: Command, words: readonly string[]): readonly string[] {
  const [first, second] = words
  if (first === 'admin' && second !== undefined) return words.with(1, mqadminName(program, second))
  if (first !== 'help' || second === undefined || second.startsWith('-')) return words
  const isKnown = program.commands.some((command) => command.name() === second)
  return isKnown || second === 'help' ? words : [second]
}

/** Finds a command of mqadmin in any case: RocketMQ's quick starts write `updatetopic`. */
function mqadminName(program: Command, word: string): string {
  const { commands } = program.commands.find((command) => command.name() === 'admin')!
  return commands.find((one) => one.name().toLowerCase() === word.toLowerCase())?.name() ?? word
}

/** Builds the command line. The commands of a noun or of `admin` are added only when `words` begin with it. */
export async function createProgram(words: readonly string[], session: Session): Promise<Command> {
  const program = new Command('apogee')
    .description('A message broker that works with unmodified Apache RocketMQ clients.')
    .version(programVersion(), '-V, --version', 'print the version and the commit')
    .addHelpText(
      'after',
      examples(
        'apogee start',
        'apogee send orders "first one"',
        'apogee tail orders --from first',
        'apogee topic list',
        'apogee broker --help',
      ),
    )
  program.commandsGroup('Servers:')
  addStartCommand(program)
  addNamesrvCommand(program)
  addBrokerCommand(program)
  addProxyCommand(program)
  addConsoleCommand(program)
  addClusterCommand(program, session)
  addEmbedCommand(program, session)
  addConfigCommand(program)
  program.commandsGroup('Messages:')
  addSendCommand(program, session)
  addConsumeCommand(program, session)
  addTailCommand(program, session)
  addBenchCommand(program, session)
  program.commandsGroup('Administration:')
  addNouns(program, session)
  program.command('admin').description("RocketMQ's mqadmin: the same names and flags")
  addDoctorCommand(program, session)
  addBackupCommands(program, session)
  addStoreCommand(program, session)
  addMigrateCommand(program, session)
  program.commandsGroup('This program:')
  addContextCommand(program, session)
  addCompletionCommand(program, session, createProgram)
  addVersionCommand(program, session)
  program.helpCommand('help [command]', 'the same as COMMAND --help')
  const asked = words[0] === 'help' ? [...words.slice(1), '--help'] : words
  if (needsAdmin(asked)) {
    const { mountAdmin } = await import('./admin/mount-admin.ts')
    mountAdmin(program, asked[0]!, session)
  }
  configure(program, session)
  return program
}

function addVersionCommand(program: Command, session: Session): void {
  program
    .command('version')
    .description('print the version and the commit')
    .addHelpText('after', examples('apogee version'))
    .action(() =>
      session.perform(async () => {
        await session.io.out.write(`${programVersion()}\n`)
        return ExitCode.OK
      }),
    )
}

/** Adds the nouns of the administration without their verbs, which `mountAdmin` adds. */
function addNouns(program: Command, session: Session): void {
  for (const [noun, { summary }] of Object.entries(NOUNS)) {
    const isServer = program.commands.some((command) => command.name() === noun)
    if (isServer) continue
    const command = program.command(noun).description(summary)
    if (noun === 'access') addAccessCommands(command, session)
  }
}

/** Whether `words` need the administration. `broker list` does, but `broker -c FILE` starts a server. */
function needsAdmin([first, second]: readonly string[]): boolean {
  if (first === 'admin') return true
  const noun = first !== undefined && Object.hasOwn(NOUNS, first) ? NOUNS[first] : undefined
  if (noun === undefined) return false
  if (!noun.isServer) return true
  return second !== undefined && (!second.startsWith('-') || second === '--help' || second === '-h')
}

/** Sets error handling and layout for a command and all its sub-commands, which do not inherit these settings. */
function configure(command: Command, session: Session): void {
  command
    // Join the lines of the description: they were broken for the source file, and help texts are wrapped to the width
    // of the terminal.
    .description(command.description().replace(/(\S)\n(?=\S)/g, '$1 '))
    .exitOverride((error) => {
      if (error.exitCode === 0 || error.code === 'commander.help') throw error
      const word = error.code === 'commander.unknownCommand' ? command.args[0] : undefined
      const guess = GUESSED_COMMANDS.find(([words]) => words.some((one) => one === word))
      if (command.parent === null && guess !== undefined)
        throw usageError(`unknown command '${word}'`, guess[1])
      const isTooEarly = error.code === 'commander.unknownOption' && command.parent === null
      const place = isTooEarly
        ? '; put options after the command, as in "topic list -n HOST:9876"'
        : ''
      const hint = `\`${pathOf(command)} --help\` shows the usage${place}`
      throw usageError(oneLine(error.message), hint)
    })
    .showSuggestionAfterError()
    // Wrap descriptions even when long names leave them little room, so that lines stay within the width.
    .configureHelp({ minWidthToWrap: 20, optionDescription })
    .configureOutput({
      writeOut: (text) => void session.io.out.write(text),
      writeErr: (text) => void session.io.err.write(text),
      // `runProgram` writes errors, in the requested form.
      outputError: () => {},
      getOutHelpWidth: () => helpColumns(session.io.out),
      getErrHelpWidth: () => helpColumns(session.io.err),
    })
  for (const one of command.commands) configure(one, session)
}

/**
 * Describes an option without a default that tells nothing: the empty list of repeatable options, and the `false` of
 * switches.
 */
function optionDescription(option: Option): string {
  return new Help().optionDescription(option).replace(/ \(default: (?:\[\]|false)\)/, '')
}

function helpColumns(output: Output): number {
  return output.isTerminal ? output.columns() : HELP_COLUMNS
}

function oneLine(message: string): string {
  return message.replace(/^error: /, '').replace(/\s*\n\s*/g, ' ')
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`
}
