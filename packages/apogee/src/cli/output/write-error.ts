import { ExitCode } from '../exit-codes.ts'
import type { CliIo } from '../io.ts'
import { describeError, type ErrorReport } from '../report-error.ts'
import { commandWords, connectionOf, runnable } from '../runnable.ts'
import { startProblem } from '../start-problem.ts'
import { printableText } from './printable.ts'

export interface ErrorStyle {
  readonly isJson: boolean
  readonly isVerbose: boolean
}

/** Writes an error to standard error, as a line with a hint or as a JSON object. Returns the exit code. */
export async function writeError(io: CliIo, error: unknown, style: ErrorStyle): Promise<number> {
  const { report: described, exitCode, isUnexpected, stack } = describeError(error)
  if (exitCode === ExitCode.OK) return exitCode
  const explained = { ...described, ...startProblem(error, io) }
  const { hint = usageHint(described.code, io) } = {
    ...explained,
    ...(await contextHint(described.code, io)),
    ...(await accessHint(described, io)),
    ...tlsHint(described),
  }
  const report = hint === undefined ? explained : { ...explained, hint: runnable(hint, io) }
  if (style.isJson) {
    const extra = style.isVerbose || isUnexpected ? { stack } : {}
    await io.err.write(`${JSON.stringify({ error: { ...report, ...extra } })}\n`)
    return exitCode
  }
  const head = io.err.style('red', 'apogee:')
  await io.err.write(
    `${head} ${printableText(runnable(report.message, io))} ${io.err.style('dim', `[${report.code}]`)}\n`,
  )
  if (report.hint !== undefined) await io.err.write(`  hint: ${printableText(report.hint)}\n`)
  if (style.isVerbose || isUnexpected) await io.err.write(`${printableText(stack)}\n`)
  return exitCode
}

/** For NameServers that cannot be reached, names the context in use if the addresses come from it. */
async function contextHint(code: string, io: CliIo): Promise<{ hint?: string }> {
  const isAway = code === 'ADMIN_NAMESRV_UNREACHABLE' || code === 'RMQ_NAMESERVER_UNREACHABLE'
  if (!isAway || connectionOf(io.words ?? []) !== '') return {}
  const { resolveConnection } = await import('../context/connection.ts')
  try {
    const { source, context } = resolveConnection({}, io.environment)
    if (source !== 'context') return {}
    const hint = `the addresses come from context ${context}; switch with \`apogee context use NAME\`, or override them with -n`
    return { hint }
  } catch {
    // Somebody has changed the contexts while the command ran. The error has its usual hint then.
    return {}
  }
}

/** For a request that access control has refused, says which keys or which grant it needs. */
async function accessHint({ code, message }: ErrorReport, io: CliIo): Promise<{ hint?: string }> {
  if (!/_(?:NO_PERMISSION|REFUSED|SEND_FAILED)$/.test(code)) return {}
  const { refusalHint } = await import('../refusal-hint.ts')
  const hint = refusalHint(message, io)
  return hint === null ? {} : { hint }
}

/** For a server that is running and whose handshake has failed, names the option that is missing. */
function tlsHint({ code, message }: ErrorReport): { hint?: string } {
  if (!code.endsWith('_UNREACHABLE')) return {}
  if (message.includes('certificate required')) {
    return { hint: 'the server requires a client certificate: add --tls-cert and --tls-key' }
  }
  if (!message.includes('certificate')) return {}
  return {
    hint: '--tls-ca must be the CA that signed the server certificate, and that certificate must cover the address you connect to',
  }
}

/** For usage errors, returns the command that explains the options. */
function usageHint(code: string, io: CliIo): string | undefined {
  if (!code.endsWith('_USAGE')) return undefined
  const words = commandWords(io.words ?? [])
  return `\`apogee ${words === '' ? '' : `${words} `}--help\` shows the options`
}
