import type { InspectColor } from 'node:util'
import type { Output } from '../cli/io.ts'
import { printableLine } from '../cli/output/printable.ts'

/** A JSON line of the log, parsed. */
export type LogLine = Readonly<Record<string, unknown>>

interface LoggedError {
  readonly code?: string | number
  readonly message: string
  readonly stack?: string
}

const COLORS: Readonly<Record<string, InspectColor>> = {
  info: 'green',
  warn: 'yellow',
  error: 'red',
}
/** Values that cannot be mistaken for further fields, and so need no quotes. */
const BARE = /^[^\s"=]+$/

/**
 * Formats a line of the log for people. Peers choose many of the values, so all control characters are escaped, and the
 * lines of a stack are indented: nobody can forge a line or send an escape sequence to the terminal.
 *
 *     <time> <LEVEL> <node> <sentence>: <message of the error> [<its code>]  event=<event> <name>=<value> …
 *         <stack of an error that has no code, and so is probably a bug>
 */
export function textOf(line: LogLine, out: Pick<Output, 'style'>): string {
  const { err, hostname: _hostname, level, msg, node, time, ...fields } = line
  const error = isError(err) ? err : null
  const name = printableLine(String(level))
  const parts = [
    out.style('dim', localTime(new Date(String(time)))),
    out.style(COLORS[name] ?? 'dim', name.toUpperCase().padEnd('error'.length)),
    out.style('cyan', printableLine(String(node))),
    `${printableLine(`${String(msg)}${error === null ? '' : reasonOf(error)}`)} `,
    out.style('dim', printableLine(pairsOf('', error === null ? { ...fields, err } : fields))),
  ]
  const stack = error === null || hasCode(error) ? [] : (error.stack?.split('\n') ?? [])
  return `${[parts.join(' '), ...stack.map((one) => `    ${printableLine(one)}`)].join('\n')}\n`
}

function localTime(time: Date): string {
  return `${time.toTimeString().slice(0, 8)}.${String(time.getMilliseconds()).padStart(3, '0')}`
}

function isError(value: unknown): value is LoggedError {
  return typeof (value as Partial<LoggedError> | null | undefined)?.message === 'string'
}

/** Whether an error has a code of the system or of this product. Node's ERR_ codes mean that a call was wrong. */
function hasCode({ code }: LoggedError): boolean {
  return code !== undefined && !String(code).startsWith('ERR_')
}

function reasonOf({ code, message }: LoggedError): string {
  const isShown = code === undefined || message.includes(String(code))
  return isShown ? `: ${message}` : `: ${message} [${code}]`
}

/** Writes a value as `name=value`. The members of an object become `name.member=value`, and a list `name=a,b`. */
function pairsOf(name: string, value: unknown): string {
  const isList = Array.isArray(value) && value.every((one) => typeof one !== 'object')
  if (typeof value !== 'object' || value === null || isList) return `${name}=${quoted(value)}`
  const members = Object.entries(value).filter(([, one]) => one !== undefined)
  if (members.length === 0) return `${name}=""`
  const prefix = name === '' ? '' : `${name}.`
  return members.map(([key, one]) => pairsOf(`${prefix}${quoted(key)}`, one)).join(' ')
}

function quoted(value: unknown): string {
  const text = String(value)
  return BARE.test(text) ? text : JSON.stringify(text)
}
