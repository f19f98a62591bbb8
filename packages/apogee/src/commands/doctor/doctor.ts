import { networkInterfaces } from 'node:os'
import { type Check, type CheckStatus, examine } from '@apogee/admin'
import {
  type Connection,
  type ConnectionFlags,
  resolveConnection,
  withFetchedNameservers,
} from '../../cli/context/connection.ts'
import { contextFilePath, isOpenToOthers } from '../../cli/context/context-file.ts'
import { connectionAdmin } from '../../cli/context/open-admin.ts'
import { ExitCode } from '../../cli/exit-codes.ts'
import type { CliIo } from '../../cli/io.ts'
import { printableLine } from '../../cli/output/printable.ts'
import { runnable } from '../../cli/runnable.ts'
import { throwIfInterrupted } from '../../cli/session.ts'
import { readSpan } from '../../cli/time-expression.ts'

export interface DoctorFlags extends ConnectionFlags {
  readonly timeout: string
  readonly output: 'text' | 'json'
  readonly verbose?: boolean
}

/** The result as JSON: see docs/cli/doctor.schema.json. */
export interface DoctorJson {
  /** Whether there is no problem. */
  readonly ok: boolean
  readonly nameservers: readonly string[]
  readonly counts: Readonly<Record<CheckStatus, number>>
  readonly checks: readonly Check[]
}

const MARKS: Readonly<
  Record<CheckStatus | 'info', readonly [text: string, color: 'green' | 'yellow' | 'red' | 'dim']>
> = {
  ok: ['ok', 'green'],
  info: ['info', 'green'],
  warning: ['warning', 'yellow'],
  problem: ['problem', 'red'],
  skipped: ['skipped', 'dim'],
}
const MARK_WIDTH = 8
/** When more checks than this are ok, only their number is shown. */
const OK_LINES_MAX = 40

/** Runs `apogee doctor`. Returns 0, or 1 when there is a problem. */
export async function doctor(io: CliIo, flags: DoctorFlags, signal: AbortSignal): Promise<number> {
  const given = resolveConnection(flags, io.environment)
  const timeoutMs = readSpan('--timeout', flags.timeout)
  const fetched = await withFetchedNameservers(given, timeoutMs).catch((error: Error) => error)
  const isFailed = fetched instanceof Error
  const checks = isFailed
    ? [addressServerCheck(given, fetched)]
    : await examineCluster(io, fetched, timeoutMs, signal)
  throwIfInterrupted(signal)
  const { nameservers } = isFailed ? given : fetched
  const result = resultOf(nameservers, [...checkContextFile(io), ...checks])
  if (flags.output === 'json') await io.out.write(`${JSON.stringify(result, null, 2)}\n`)
  else await io.out.write(doctorText(result, io, flags.verbose === true))
  return result.ok ? ExitCode.OK : ExitCode.FAILURE
}

async function examineCluster(
  io: CliIo,
  connection: Connection,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Check[]> {
  throwIfInterrupted(signal)
  const { nameservers } = connection
  const admin = connectionAdmin(connection, timeoutMs)
  const quit = (): void => void admin.close()
  signal.addEventListener('abort', quit)
  try {
    return await examine({
      admin,
      nameservers,
      timeoutMs,
      ownHosts: ownHosts(),
      now: () => io.now(),
    })
  } finally {
    signal.removeEventListener('abort', quit)
    await admin.close()
  }
}

export function ownHosts(): string[] {
  return Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address))
}

function addressServerCheck({ nameservers }: Connection, { message }: Error): Check {
  const hint = 'the URL must return host:port entries, separated by semicolons, in its first line'
  return { id: 'nameserver', status: 'problem', target: nameservers.join(), message, hint }
}

function checkContextFile(io: CliIo): Check[] {
  const path = contextFilePath(io.environment)
  if (!isOpenToOthers(path)) return []
  const message = 'is readable by other users and may contain secret keys'
  return [
    { id: 'context-file', status: 'warning', target: path, message, hint: `chmod 600 ${path}` },
  ]
}

export function resultOf(nameservers: readonly string[], checks: readonly Check[]): DoctorJson {
  const counts = { ok: 0, warning: 0, problem: 0, skipped: 0 }
  for (const { status } of checks) counts[status] += 1
  return { ok: counts.problem === 0, nameservers, counts, checks }
}

export function doctorText({ checks, counts }: DoctorJson, io: CliIo, isVerbose: boolean): string {
  const hidesWell = !isVerbose && counts.ok > OK_LINES_MAX
  const listed = hidesWell
    ? checks.filter(({ isInfo, status }) => status !== 'ok' || isInfo)
    : checks
  const lines = listed.flatMap(({ hint, isInfo, message, name, status, target }) => {
    const shown = name === undefined ? target : target.replace(/^\S+/, () => name)
    const kind = isInfo ? 'info' : status
    const [mark, color] = MARKS[kind]
    const head = `${io.out.style(color, mark.padEnd(MARK_WIDTH))} ${printableLine(shown)}: ${printableLine(message)}`
    return hint === undefined || (kind === 'ok' && !isVerbose)
      ? [head]
      : [head, `${' '.repeat(MARK_WIDTH + 1)}${printableLine(runnable(hint, io))}`]
  })
  const plural = (count: number, word: string): string =>
    `${count} ${word}${count === 1 ? '' : 's'}`
  const sum = [
    plural(counts.problem, 'problem'),
    plural(counts.warning, 'warning'),
    `${counts.ok} ok`,
  ]
  if (counts.skipped > 0) sum.push(`${counts.skipped} skipped`)
  return `${lines.join('\n')}\n\n${sum.join(', ')}\n`
}
