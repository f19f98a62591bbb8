// The types of a command. The program adds these commands to its command line, asks before it runs a destructive one, and
// shows their results as a table, JSON or YAML.
import type { Clock } from '@apogee/env'
import type { Admin } from '../admin.ts'
import type { Problem } from '../operations/answers.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'

/** How the text of an option is read: `time` gives milliseconds since 1970, `list` is split at commas. Default `text`. */
type OptionType = 'text' | 'int' | 'long' | 'boolean' | 'time' | 'list'

export type OptionValue = string | number | boolean | readonly string[]

/** Options and arguments by key, read and checked by `readOptions`. */
export type OptionValues = Readonly<Record<string, OptionValue | undefined>>

/**
 * An option, with the letter and the long name that mqadmin has for it. The program adds `-n/--namesrvAddr` and `-h` to
 * every command. Where mqadmin has an `-o` of its own, the output format of the program is chosen by `--output` only.
 */
export interface AdminOption {
  /** For example `-t, --topic <topic>`. An option without a `<value>` is a switch. */
  readonly flags: string
  /** The name under which `run` gets the value. */
  readonly key: string
  readonly help: string
  /** Checked by `readOptions`, not by the parser, because an argument with the same key may also give the value. */
  readonly required?: boolean
  /** Names a set of options of which exactly one must be given. */
  readonly oneOf?: string
  /** Names a set of options of which at most one may be given. */
  readonly atMostOneOf?: string
  readonly default?: OptionValue
  readonly type?: OptionType
  /** The option is a list, and may be given several times. */
  readonly repeatable?: boolean
  readonly choices?: readonly string[]
  /** The option has no effect. It is accepted because mqadmin accepts it, and the help lists it last. */
  readonly ignored?: boolean
}

/** A word without a dash, which only the noun-verb form takes. It may replace the option with the same key. */
export interface AdminArgument {
  readonly key: string
  /** Shown in the help: `<topic>`. */
  readonly name: string
  readonly help: string
  /** Checked by `readOptions`, because the option with the same key may also give the value. */
  readonly required?: boolean
}

/** Reads and writes files that a user named. Left out where there are no files: commands that need one are then refused. */
export interface CommandFiles {
  read(path: string): Promise<Uint8Array>
  /** With `isSecret`, only the owner can read the file. */
  write(path: string, bytes: Uint8Array, options?: { readonly isSecret?: boolean }): Promise<void>
}

/** The sources of passwords. Left out where there are none: commands that need one are then refused. */
export interface CommandSecrets {
  /** Returns a password that nobody can guess. */
  generate(): string
  /** The password that the environment has for a user, if any. */
  readonly inEnvironment: string | null
  /** Reads a password from a file; `-` is standard input. */
  read(file: string): Promise<string>
  /** Asks for a password. Where nobody can be asked, the error names the option `flag`. */
  ask(flag?: string): Promise<string>
  /** Tells the program of a new password, so that it can update its own keys. Returns notes about that. */
  changed(user: string, password: string): string[]
  /** Returns the secret that a reference to a file or a variable stands for. Throws when there is none. */
  resolve?(reference: string): string
  /** Returns the user as which the program signs, if any. */
  ownUser?(): string | undefined
}

/** A value of a document, with the line in which it begins. Numbers and truth values are texts, and null is no value. */
export interface DocumentNode {
  readonly line: number
  readonly value: string | null | DocumentNode[] | Map<string, DocumentNode>
}

/** Parses and formats YAML, for which this package has no library. */
export interface CommandDocuments {
  /** Rejects with ADMIN_FILE, which names `file` and the line. */
  parse(text: string, file: string): Promise<DocumentNode>
  format(value: unknown): Promise<string>
}

export interface CommandContext {
  readonly admin: Admin
  readonly transport: AdminTransport
  readonly clock: Clock
  /** Ends watching commands and long scans. */
  readonly signal: AbortSignal
  readonly files?: CommandFiles
  readonly secrets?: CommandSecrets
  readonly documents?: CommandDocuments
  /** Shows a table on standard error, before the question of `loss` is asked. */
  readonly preview?: (output: TableOutput) => Promise<void>
  /** The command was called by mqadmin's name, so its table keeps mqadmin's names of brokers, roles and versions. */
  readonly isMqadmin?: boolean
  /** Deleting a topic or group that does not exist succeeds. */
  readonly ignoreMissing?: boolean
  /** Gets a text about what a long command is doing, for a line on a terminal. */
  readonly progress?: (text: string) => void
}

export interface Column {
  /** The member of the rows that this column shows. */
  readonly key: string
  /** Upper case. */
  readonly title: string
  /** Default `left`; columns of numbers use `right`. */
  readonly align?: 'left' | 'right'
  /** Shown with `-o wide` only. */
  readonly wide?: boolean
  /** The column has whole sentences. A terminal wraps them, where it cuts off other columns. */
  readonly wraps?: boolean
  /** Returns the value that tables show in place of the member `key`. JSON and `-o name` keep the member. */
  readonly shown?: (row: Row) => unknown
  /** Formats the value for tables; JSON has the raw value. Without this, `formatCell` decides. */
  readonly format?: (value: unknown) => string
}

export type Row = Readonly<Record<string, unknown>>

export interface OutputExtras {
  /** Fields that only the templates of the `mqadmin` program show. */
  readonly details?: Row
  /** Lines for people, shown below the output on standard error. They are not in JSON. */
  readonly notes?: readonly string[]
  /**
   * Lines that nobody may miss: the result is cut, or a part of the input has no effect. They are shown on standard error
   * with every form of output.
   */
  readonly warnings?: readonly string[]
  /** The brokers and clients that failed. If there are any, the output is incomplete. */
  readonly problems?: readonly Problem[]
  /** The members of replica sets that are down, but were not needed. `warnings` names them too. */
  readonly downMembers?: readonly Problem[]
  /** The command has answered its question with no, and the program exits with 1. */
  readonly isNegative?: boolean
}

/**
 * The result of a command. Values are raw: keys are in camel case, offsets are numbers, and points in time are milliseconds
 * in keys that end in `AtMs`, to which `outputToJson` adds the ISO text in a key without `Ms`. Other keys that end in `Ms`
 * are durations.
 */
export type CommandOutput = TableOutput | RecordOutput | DoneOutput

export interface TableOutput extends OutputExtras {
  readonly kind: 'table'
  readonly columns: readonly Column[]
  readonly rows: readonly Row[]
  /** In a stream: the rows continue the table before, so the titles are not shown again. */
  readonly isContinued?: boolean
}

/** A single object with its members. */
export interface RecordOutput extends OutputExtras {
  readonly kind: 'record'
  readonly value: Row
  /** The output is for programs: it is shown as JSON unless the user asks for another format. */
  readonly isDocument?: boolean
  /** The columns of members that are lists of rows. Without them, a table shows all members of the rows. */
  readonly columns?: Readonly<Record<string, readonly Column[]>>
}

/** Tells that something was done, where there is little to show. */
export interface DoneOutput extends OutputExtras {
  readonly kind: 'done'
  readonly message: string
  readonly value?: Row
}

/** A command. `O` is the type of the values that `readOptions` makes from `options` and `arguments`. */
export interface AdminCommand<O = OptionValues> {
  /** mqadmin's name, exactly: `updateTopic`. Null for commands that only have the noun-verb form. */
  readonly name: string | null
  /** `['topic', 'create']`, or null for commands that only have mqadmin's form. */
  readonly path: readonly [noun: string, verb: string] | null
  /** One line, no full stop. */
  readonly summary: string
  readonly options: readonly AdminOption[]
  readonly arguments?: readonly AdminArgument[]
  /** Command lines without the program's name and `admin`. */
  readonly examples: readonly string[]
  /**
   * The command works through a list, and yields the pages of one table. It answers the signal by finishing its page, so
   * its connections must stay open. As JSON or YAML, the pages are one document.
   */
  readonly isResumable?: boolean
  /** For destructive commands: returns what would be lost, in one sentence. Null if that is nothing, as in a dry run. */
  damage?(options: O): string | null
  /**
   * Takes the place of `damage` where only the servers know whether something would be lost, and how much. Called before
   * `run`; changes nothing.
   */
  loss?(context: CommandContext, options: O): Promise<string | null>
  /**
   * For every command that can change a topic's writable queues: returns the topics whose sharding keys it would remap.
   * The program warns before `run`, also with `--yes` and in a dry run. Changes nothing.
   */
  remaps?(context: CommandContext, options: O): Promise<readonly string[]>
  /** Runs the command. Rejects with an AdminError. Commands that watch return an iterable, which ends with the signal. */
  run(context: CommandContext, options: O): Promise<CommandOutput> | AsyncIterable<CommandOutput>
}

/** Declares a command whose options have the type `O`. The program sees only the general type. */
export function command<O extends object>(declared: AdminCommand<O>): AdminCommand {
  // `readOptions` makes the values from the declared options, so they have the type that was declared beside them.
  return declared as unknown as AdminCommand
}

/** Whether a command can destroy something, so that the program has to ask first. */
export function mayAsk(command: AdminCommand): boolean {
  return command.damage !== undefined || command.loss !== undefined
}

/** Whether `run` returned an iterable. */
export function isStream(
  result: Promise<CommandOutput> | AsyncIterable<CommandOutput>,
): result is AsyncIterable<CommandOutput> {
  return Symbol.asyncIterator in result
}
