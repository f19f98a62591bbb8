// Turns an error into one line for people, an object for scripts and an exit code. Errors are recognized by their
// `code` and not by their class, so that neither the client nor the administration must be loaded.
import { inspect } from 'node:util'
import { CommanderError } from 'commander'
import { ExitCode } from './exit-codes.ts'
import { systemHint, systemProblem } from './system-error.ts'

/** An error as `-o json` writes it to standard error: see docs/cli/error.schema.json. */
export interface ErrorReport {
  readonly code: string
  readonly message: string
  /** Advice on what to do about the error. */
  readonly hint?: string
  /** The ResponseCode of the server, when it has answered. */
  readonly responseCode?: number
  /** Whether the same call may succeed later. */
  readonly retriable?: boolean
}

export interface DescribedError {
  readonly report: ErrorReport
  readonly exitCode: number
  /** Stack traces of the error and its causes, for `--verbose`. */
  readonly stack: string
  /**
   * Whether the error has no code of this product, and so is probably a bug. Its stack is then shown without `--verbose`.
   */
  readonly isUnexpected: boolean
}

/** Codes of errors that only a change of the configuration can remove, besides those that begin with CONFIG_. */
const CONFIG_CODES: ReadonlySet<string> = new Set([
  'ACCESS_CREDENTIALS_INVALID',
  'ACCESS_NO_USERS',
  'BROKER_FEATURE_UNSUPPORTED',
  'BROKER_ROLE_INVALID',
  'RAFT_WITNESS_HAS_LOG',
  'BROKER_ROLE_UNSUPPORTED',
  'DELAY_LEVEL_ILLEGAL',
  'HA_ALLOWED_PEERS_INVALID',
  'TLS_FILE_UNREADABLE',
  'TLS_IDENTITY_INVALID',
])
/** Codes that begin with CONFIG_ but concern files that the server writes itself. */
const NOT_CONFIG_CODES: ReadonlySet<string> = new Set([
  'CONFIG_FILE_DAMAGED',
  'CONFIG_FILE_TOO_LARGE',
])
const USAGE_CODES: ReadonlySet<string> = new Set([
  'ADMIN_USAGE',
  'RMQ_BAD_EXPRESSION',
  'RMQ_INVALID_ARGUMENT',
])
const UNREACHABLE_CODES: ReadonlySet<string> = new Set([
  'ADMIN_BROKER_UNREACHABLE',
  'ADMIN_NAMESRV_UNREACHABLE',
  'NAMESRV_LOOKUP_FAILED',
  'RMQ_BROKER_UNREACHABLE',
  'RMQ_NAMESERVER_UNREACHABLE',
  'RMQ_REQUEST_TIMEOUT',
  'RMQ_SEND_TIMEOUT',
  'RMQ_TIMEOUT',
])
const ABORTED_CODES: ReadonlySet<string> = new Set(['ADMIN_ABORTED', 'RMQ_ABORTED'])
/** Hints on what to do about an error, by its code. An error with a hint of its own keeps that one. */
const HINTS: Readonly<Record<string, string>> = {
  RMQ_NAMESERVER_UNREACHABLE:
    'run `apogee start` to start one locally, or pass its address with -n',
  ADMIN_BROKER_UNREACHABLE:
    '`apogee doctor` shows which advertised addresses this machine can reach',
  RMQ_BROKER_UNREACHABLE: '`apogee doctor` shows which advertised addresses this machine can reach',
  ADMIN_TOPIC_NOT_FOUND: '`apogee topic list` shows the existing topics',
  ADMIN_GROUP_NOT_FOUND: '`apogee group list` shows the existing groups',
  RMQ_TOPIC_NOT_FOUND: '`apogee topic list` shows the existing topics',
  ADMIN_CLUSTER_NOT_FOUND: '`apogee cluster list` shows the existing clusters',
  ADMIN_BROKER_NOT_FOUND: '`apogee cluster list` shows the registered brokers',
  ADMIN_NO_PERMISSION:
    'credentials come from --context, or from APOGEE_ACCESS_KEY and APOGEE_SECRET_KEY',
  RMQ_NO_PERMISSION:
    'credentials come from --context, or from APOGEE_ACCESS_KEY and APOGEE_SECRET_KEY',
  ADMIN_BUSY: 'try again in a moment',
  RMQ_BROKER_BUSY: 'try again in a moment, or reduce the load with --rate and --in-flight',
  RMQ_NO_QUEUE: '`apogee topic route TOPIC` shows its queues and their permissions',
  RMQ_TIMEOUT: 'increase --timeout to wait longer',
  RMQ_MESSAGE_TOO_LARGE: 'the limit is the broker setting maxMessageSize',
  CONTEXT_NOT_FOUND: '`apogee context list` shows the existing contexts',
}
const CAUSES_MAX = 8

/** Returns the hint for an error that has none of its own. After a failed send, it tells whether a repetition is safe. */
function hintFor(code: string, mayBeStored: unknown): string | null {
  if (code === 'RMQ_SEND_TIMEOUT') {
    return mayBeStored === false
      ? 'the message was not stored; run `apogee doctor` to find the cause'
      : 'the message may have been stored; increase --timeout to wait longer'
  }
  if (code === 'RMQ_SEND_FAILED' && mayBeStored === true) return 'the message may have been stored'
  return HINTS[code] ?? null
}

/** Describes anything that was thrown. Never throws itself. */
export function describeError(error: unknown): DescribedError {
  if (error instanceof CommanderError) return describeUsage(error)
  const { code, message, hint, exitCode, mayBeStored, responseCode, retriable } = membersOf(error)
  const stack = stackOf(error)
  const problem = systemProblem(error)
  if (problem !== null) {
    const report = {
      code: problem.code,
      message: `${message}: ${problem.reason}`,
      hint: problem.hint,
    }
    return { report, exitCode: ExitCode.FAILURE, stack, isUnexpected: false }
  }
  if (typeof code !== 'string' || !isOurs(code)) {
    return {
      report: { code: 'INTERNAL', message },
      exitCode: ExitCode.FAILURE,
      stack,
      isUnexpected: true,
    }
  }
  const advice =
    typeof hint === 'string' ? hint : (hintFor(code, mayBeStored) ?? systemHint(error, code))
  return {
    report: {
      code,
      message,
      ...(advice === null ? {} : { hint: advice }),
      ...(typeof responseCode === 'number' ? { responseCode } : {}),
      ...(typeof retriable === 'boolean' ? { retriable } : {}),
    },
    exitCode: typeof exitCode === 'number' ? exitCode : exitCodeOf(error, code),
    stack,
    isUnexpected: false,
  }
}

interface Members {
  code?: unknown
  message: string
  hint?: unknown
  exitCode?: unknown
  mayBeStored?: unknown
  responseCode?: unknown
  retriable?: unknown
  cause?: unknown
  problems?: readonly unknown[]
}

function membersOf(error: unknown): Members {
  if (!(error instanceof Error)) return { message: oneLine(String(error)) }
  const members = error as Error & Partial<Members>
  return {
    code: members.code,
    message: oneLine(error.message),
    hint: members.hint,
    exitCode: members.exitCode,
    mayBeStored: members.mayBeStored,
    responseCode: members.responseCode,
    retriable: members.retriable,
    cause: error.cause,
  }
}

function oneLine(text: string): string {
  return text.replace(/\s*[\r\n]+\s*/g, ' ').trim()
}

/**
 * Whether a code is one of this product: UPPER_SNAKE with a prefix. Node's own codes (EBADF, ERR_…) belong to errors
 * that no code has handled, which is a bug, unless `systemProblem` explains them.
 */
function isOurs(code: string): boolean {
  return /^[A-Z][A-Z0-9]*_[A-Z0-9_]+$/.test(code) && !code.startsWith('ERR_')
}

/** Joins the stack traces of an error and its causes. */
function stackOf(error: unknown): string {
  const parts: string[] = []
  let one: unknown = error
  for (let depth = 0; depth < CAUSES_MAX && one !== undefined && one !== null; depth++) {
    parts.push(one instanceof Error ? (one.stack ?? one.message) : inspect(one))
    one = one instanceof Error ? one.cause : undefined
  }
  return parts.join('\ncaused by ')
}

function describeUsage(error: CommanderError): DescribedError {
  const isHelp = error.exitCode === 0 || error.code === 'commander.help'
  const message = oneLine(error.message.replace(/^error: /, ''))
  return {
    report: { code: 'CLI_USAGE', message, hint: '--help shows the options' },
    exitCode: isHelp && error.exitCode === 0 ? ExitCode.OK : ExitCode.USAGE,
    stack: error.stack ?? message,
    isUnexpected: false,
  }
}

/** Returns the exit code for a stable error code. */
function exitCodeOf(error: unknown, code: string): number {
  if (code.startsWith('ADMIN_') && (error as Members).problems?.length) return ExitCode.PARTIAL
  if (USAGE_CODES.has(code)) return ExitCode.USAGE
  if (UNREACHABLE_CODES.has(code)) return ExitCode.UNREACHABLE
  if (ABORTED_CODES.has(code)) return ExitCode.INTERRUPTED
  if (code === 'RMQ_SEND_FAILED') {
    const cause = error instanceof Error ? membersOf(error.cause).code : undefined
    return typeof cause === 'string' ? exitCodeOf(undefined, cause) : ExitCode.FAILURE
  }
  return isConfigCode(code) ? ExitCode.CONFIG : ExitCode.FAILURE
}

function isConfigCode(code: string): boolean {
  if (NOT_CONFIG_CODES.has(code)) return false
  return code.startsWith('CONFIG_') || CONFIG_CODES.has(code)
}
