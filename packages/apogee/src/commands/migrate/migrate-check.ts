import { checkMigration, type MigrationReport, type SetReport } from '@apogee/admin'
import { type ConnectionFlags, resolveConnection } from '../../cli/context/connection.ts'
import { openAdmin } from '../../cli/context/open-admin.ts'
import { ExitCode } from '../../cli/exit-codes.ts'
import type { CliIo } from '../../cli/io.ts'
import { printableLine } from '../../cli/output/printable.ts'
import { throwIfInterrupted } from '../../cli/session.ts'
import { doctorText, ownHosts, resultOf } from '../doctor/doctor.ts'
import { readNewConfig, readOldStore, readProxyConfig } from './local-files.ts'
import { judgeReportedSettings } from './reported-settings.ts'

export interface MigrateFlags extends ConnectionFlags {
  readonly broker?: string
  readonly against?: string
  readonly againstContext?: string
  readonly newConfig?: string
  readonly oldConfig?: string
  readonly proxyConfig?: string
  readonly timeout?: string
  readonly output: 'text' | 'json'
  readonly verbose?: boolean
}

/** Runs `apogee migrate check`. For its JSON, see docs/cli/migrate.schema.json. */
export async function migrateCheck(
  io: CliIo,
  flags: MigrateFlags,
  signal: AbortSignal,
): Promise<number> {
  const newConfig =
    flags.newConfig === undefined ? undefined : readNewConfig(flags.newConfig, io.environment)
  const oldStore = flags.oldConfig === undefined ? undefined : readOldStore(flags.oldConfig)
  const proxyConfig =
    flags.proxyConfig === undefined ? undefined : readProxyConfig(flags.proxyConfig, io.environment)
  const admin = await openAdmin(flags, io.environment)
  const copy = await openCopy(io, flags)
  const close = (): Promise<unknown> => Promise.all([admin.close(), copy?.close()])
  const quit = (): void => void close()
  const { namesrvAddrs: nameservers, timeoutMs } = admin.transport
  let report: MigrationReport
  signal.addEventListener('abort', quit)
  try {
    throwIfInterrupted(signal)
    report = await checkMigration({
      admin,
      copy,
      nameservers,
      timeoutMs,
      newConfig,
      oldStore,
      proxyConfig,
      brokerName: flags.broker ?? (newConfig ?? oldStore)?.config.get('brokerName'),
      connection: connectionWords(io, flags),
      judgeSettings: judgeReportedSettings,
      ownHosts: ownHosts(),
      now: () => io.now(),
    })
  } finally {
    signal.removeEventListener('abort', quit)
    await close()
  }
  throwIfInterrupted(signal)
  const result = { ...resultOf(nameservers, report.checks), ...report }
  if (flags.output === 'json') await io.out.write(`${JSON.stringify(result, null, 2)}\n`)
  else {
    const lines = [...report.sets.flatMap(setLines), '', verdict(report, flags)].map(printableLine)
    await io.out.write(`${doctorText(result, io, flags.verbose === true)}${lines.join('\n')}\n`)
  }
  return report.ok ? ExitCode.OK : ExitCode.FAILURE
}

/** The copy has its own certificate, if any, so production's context does not apply to it. */
function openCopy(io: CliIo, flags: MigrateFlags): ReturnType<typeof openAdmin> | undefined {
  const { against, againstContext, timeout } = flags
  if (against === undefined && againstContext === undefined) return undefined
  const own = {
    ...(against !== undefined && { namesrvAddr: against }),
    ...(againstContext !== undefined && { context: againstContext }),
    ...(timeout !== undefined && { timeout }),
  }
  return openAdmin(own, { ...io.environment, APOGEE_CONTEXT: undefined })
}

function connectionWords(io: CliIo, flags: MigrateFlags): string[] {
  const { context, nameservers } = resolveConnection(flags, io.environment)
  return Object.entries({
    '-n': nameservers.join(';'),
    '--context': context,
    '--tls-ca': flags.tlsCa,
    '--tls-cert': flags.tlsCert,
    '--tls-key': flags.tlsKey,
  }).flatMap(([flag, value]) => (value ? [flag, value] : []))
}

function setLines({ brokerName, members, nextStep, steps, topology }: SetReport): string[] {
  const servers = members.map(({ address, software }) => `${software} on ${address}`).join(', ')
  const head = ['', `${brokerName} (${topology}): ${servers}`]
  if (nextStep === null) return [...head, 'No step is left for this replica set.']
  const lines = steps.flatMap(({ commands, isNext, number, text }) => [
    `${isNext ? 'next' : '    '} ${String(number).padStart(2)}. ${text}`,
    ...commands.map(({ line, on }) => `           ${line}${on === null ? '' : `  # on ${on}`}`),
  ])
  return [...head, ...lines]
}

function verdict({ checks, ok, sets }: MigrationReport, { oldConfig }: MigrateFlags): string {
  if (!ok) return 'Do not continue: resolve the problems and skipped checks, and check again.'
  if (oldConfig === undefined && checks.some(({ id }) => id === 'old-store'))
    return 'No check failed. Keep any old stores until this check passes with --old-config.'
  return sets.some(({ nextStep }) => nextStep !== null)
    ? 'The next step is safe.'
    : 'All checks passed.'
}
