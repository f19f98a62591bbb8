import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import {
  type Admin,
  AdminError,
  AdminErrorCode,
  type Row,
  requirePrimary,
  withPrimarySite,
} from '@apogee/admin'
import { shellWord } from '@apogee/base'
import {
  type BackupWork,
  BrokerConfig,
  type Manifest,
  restoreBackup,
  takeBackup,
  verifyBackup,
} from '@apogee/broker'
import { nodeEnv } from '@apogee/env/node'
import { parseAddress } from '@apogee/remoting'
import { usageError } from '../../cli/cli-error.ts'
import {
  type ConnectionFlags,
  resolveConnection,
  withFetchedNameservers,
} from '../../cli/context/connection.ts'
import { connectionAdmin } from '../../cli/context/open-admin.ts'
import type { CliIo } from '../../cli/io.ts'
import { grouped } from '../../cli/output/message-progress.ts'
import type { OutputFlags } from '../../cli/output/output-options.ts'
import { ProgressLine } from '../../cli/output/progress-line.ts'
import { writeOutput } from '../../cli/output/write-output.ts'
import { programName } from '../../cli/runnable.ts'
import { readPointInTime, readSpan } from '../../cli/time-expression.ts'
import { hasAccessFile } from '../../config/access-file.ts'
import { REMAINDERS } from '../site-effects.ts'
import { REHEARSAL_NAMESRV_PORT } from '../start/start-command.ts'

export interface BackupFlags extends ConnectionFlags, OutputFlags {
  readonly broker: string
  readonly to: string
  readonly keep: string
  readonly rate: number
  readonly haAddress?: string
  readonly timeout: string
}

export interface RestoreFlags extends OutputFlags {
  readonly store: string
  readonly at?: string
  readonly rehearsal?: boolean
  readonly forProduction?: boolean
}

const MIB = 1 << 20
/** How often the progress is shown: a terminal overwrites one line, and the log of a job gets a new one. */
const TERMINAL_PROGRESS_MS = 500
const LOGGED_PROGRESS_MS = 10_000
const BAR_WIDTH = 20
/** The keys that a restored broker must share with the original. */
const STORE_KEYS = ['brokerName', 'messageDelayLevel'] as const
const NO_USERS =
  'its users: a restored broker accepts all clients until you configure access control'
const OMITTED: Readonly<Record<string, string>> = {
  aclEnable: NO_USERS,
  authenticationEnabled: NO_USERS,
  enableLmq: 'light message queues (%LMQ%) or their offsets; other topics and groups are complete',
}

export async function backup(io: CliIo, flags: BackupFlags, signal: AbortSignal): Promise<number> {
  const folder = folderOf('--to', flags.to)
  const keepMs = readSpan('--keep', flags.keep)
  const connection = await withFetchedNameservers(resolveConnection(flags, io.environment))
  // Apache's replication port has no TLS.
  const haAddress = haAddressOf(flags.haAddress ?? (connection.tls === null ? undefined : 'none'))
  await using admin = connectionAdmin(connection, readSpan('--timeout', flags.timeout))
  const source = {
    locate: () =>
      masterAddress(admin, flags.broker).catch(async (error: unknown) => {
        throw await withPrimarySite(admin.transport, error)
      }),
    invoke: admin.transport.invoke.bind(admin.transport),
    password: connection.credentials?.secretKey ?? null,
    apache: { net: nodeEnv().net, haAddress, slaves: () => slaveAddresses(admin, flags.broker) },
  }
  const bytesPerSecond = flags.rate === 0 ? Number.POSITIVE_INFINITY : flags.rate * MIB
  const result = await withProgress(io, flags, signal, (work) =>
    takeBackup({ ...work, source, folder, bytesPerSecond, keepMs }),
  )
  const { address, copiedBytes, manifest } = result
  const warnings = [...lostMessages(manifest), ...omittedState(manifest), ...result.warnings]
  const value = { ...summaryOf(folder, manifest), address, copiedBytes }
  return await writeOutput(io, { kind: 'record', value, warnings }, flags)
}

export async function verify(
  io: CliIo,
  path: string,
  flags: OutputFlags,
  signal: AbortSignal,
): Promise<number> {
  const folder = folderOf('the backup', path)
  const { damagedFiles, manifest, points } = await withProgress(io, flags, signal, (work) =>
    verifyBackup(folder, work),
  )
  const restorePoints = points.map((point) => ({
    takenAt: new Date(point.origin.takenAtMs).toISOString(),
    topics: point.origin.topics,
    isIntact: point.damagedFiles.length === 0,
  }))
  const isIntact = damagedFiles.length === 0
  const value = { ...summaryOf(folder, manifest), isIntact, restorePoints, damagedFiles }
  const advice =
    'the backup is damaged: use another copy, or, if the broker still has its store, remove the damaged files and back up again'
  const warnings = [...lostMessages(manifest), ...(isIntact ? [] : [advice])]
  const columns = {
    damagedFiles: [
      { key: 'file', title: 'FILE' },
      { key: 'problem', title: 'PROBLEM', wraps: true },
    ],
  }
  const output = { kind: 'record', value, columns, warnings, isNegative: !isIntact } as const
  return await writeOutput(io, output, flags)
}

export async function restore(
  io: CliIo,
  path: string,
  flags: RestoreFlags,
  signal: AbortSignal,
): Promise<number> {
  const folder = folderOf('the backup', path)
  const store = folderOf('--store', flags.store)
  if (existsSync(`${store}/manifest`)) {
    throw usageError(
      `${store} contains a backup`,
      '--store must be the directory for the new store',
    )
  }
  if (flags.rehearsal && flags.forProduction) {
    throw usageError('--rehearsal and --for-production cannot be used together')
  }
  const isRehearsal = flags.forProduction ? false : flags.rehearsal
  const atMs = flags.at === undefined ? undefined : readPointInTime('--at', flags.at, io.now())
  const manifest = await withProgress(io, flags, signal, (work) =>
    restoreBackup(folder, store, { ...work, random: nodeEnv().random, isRehearsal }, atMs),
  )
  const warnings = [...lostMessages(manifest), ...omittedState(manifest)]
  if (manifest.origin.hasUsers && !hasAccessFile(store)) {
    warnings.push(
      'the broker used access control and its users were restored, but the settings that enable it are not part of the store: without its configuration or environment variables, the broker accepts all clients',
    )
  }
  const isMarked = isRehearsal ?? manifest.origin.apache !== undefined
  const { otherSite } = manifest.origin
  if (otherSite !== undefined && !isMarked) warnings.push(REMAINDERS.restore(otherSite))
  const value = { ...summaryOf(folder, manifest), store, isRehearsal: isMarked }
  const notes = isMarked ? rehearsalSteps(io, store) : nextSteps(store, manifest)
  return await writeOutput(io, { kind: 'record', value, notes, warnings }, flags)
}

/** An empty word, as an unset variable gives it, must not mean the working folder. */
export function folderOf(what: string, path: string): string {
  if (path === '') throw usageError(`${what} needs a directory`)
  return resolve(path)
}

async function masterAddress({ cluster }: Admin, broker: string): Promise<string> {
  if (parseAddress(broker) !== null) return broker
  const named = (await cluster.brokers()).filter(({ brokerName }) => brokerName === broker)
  const master = named.find(({ brokerId }) => brokerId === 0)
  if (master !== undefined) return master.address
  requirePrimary(named)
  const text =
    named.length === 0
      ? `no registered broker is named ${broker}`
      : `${broker} has no master or leader at the moment`
  throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, text)
}

async function slaveAddresses({ cluster }: Admin, broker: string): Promise<string[]> {
  if (parseAddress(broker) !== null) return []
  const named = (await cluster.brokers()).filter(({ brokerName }) => brokerName === broker)
  return named.filter(({ brokerId }) => brokerId !== 0).map(({ address }) => address)
}

function haAddressOf(text: string | undefined): ReturnType<typeof parseAddress> | undefined {
  if (text === undefined) return undefined
  const address = parseAddress(text)
  if (address !== null || text === 'none') return address
  throw usageError(`--ha-address must be host:port or none, not ${shellWord(text)}`)
}

/** With JSON, standard error holds nothing but the error, unless it is a terminal. */
export async function withProgress<T>(
  io: CliIo,
  { output }: OutputFlags,
  signal: AbortSignal,
  run: (work: BackupWork) => Promise<T>,
): Promise<T> {
  const line = new ProgressLine(io.err)
  const everyMs = io.err.isTerminal ? TERMINAL_PROGRESS_MS : LOGGED_PROGRESS_MS
  const startedMs = io.now()
  let shownMs = startedMs
  const progress = (done: number, total: number): void => {
    if (io.now() - shownMs < everyMs) return
    shownMs = io.now()
    const rate = grouped((1000 * done) / MIB / (shownMs - startedMs))
    const text = `${grouped(done / MIB)} of ${grouped(total / MIB)} MiB (${Math.floor((100 * done) / total)} %), ${rate} MiB/s`
    if (io.err.isTerminal)
      line.show(
        `[${'#'.repeat(BAR_WIDTH * Math.min(1, done / total)).padEnd(BAR_WIDTH, '-')}] ${text}`,
      )
    else if (output !== 'json') void io.err.write(`${text}\n`)
  }
  const { clock, disk } = nodeEnv()
  return await run({ clock, disk, signal, progress }).finally(() => line.clear())
}

/** See docs/cli/backup.schema.json. */
function summaryOf(folder: string, manifest: Manifest): Row {
  const { damaged, end, format, min, origin, segments, tables } = manifest
  const { brokerName, clusterName, groups, hasUsers, replicaSetId, takenAtMs, topics } = origin
  return {
    folder,
    format,
    clusterName,
    brokerName,
    replicaSetId,
    takenAtMs,
    minOffset: min,
    maxOffset: end,
    bytes: [...segments, ...tables].reduce((sum, { bytes }) => sum + bytes, 0),
    records: segments.reduce((sum, { records }) => sum + records, 0),
    damagedRecords: damaged.length,
    topics,
    groups,
    hasUsers,
  }
}

function lostMessages({ damaged }: Manifest): string[] {
  if (damaged.length === 0) return []
  return [
    `the broker had no intact copy of ${damaged.length} of the records, the first at offset ${damaged[0]} of its commit log: a restored broker skips them`,
  ]
}

function omittedState({ origin }: Manifest): string[] {
  return (origin.apache?.omissions ?? []).map((key) => {
    const omitted = OMITTED[key] ?? 'any state that this feature keeps outside the commit log'
    return `the Apache broker uses ${key}, but the backup does not include ${omitted}`
  })
}

function rehearsalSteps(io: CliIo, store: string): string[] {
  return [
    'This store is a rehearsal copy, and cannot join a cluster. Start it with:',
    `  ${programName(io)} start --store ${shellWord(store)}`,
    `Its NameServer listens on 127.0.0.1:${REHEARSAL_NAMESRV_PORT}. To replace a lost broker instead, restore with --for-production.`,
  ]
}

function nextSteps(store: string, { origin }: Manifest): string[] {
  const { values } = BrokerConfig.of({})
  const keys = STORE_KEYS.filter((key) => origin[key] !== values[key])
  const settings = [`storePathRootDir=${store}`, ...keys.map((key) => `${key}=${origin[key]}`)]
  const steps = [
    ...(process.geteuid?.() === 0
      ? [
          `Unless the broker runs as root, make its user the owner of the store: chown -R USER ${shellWord(store)}`,
        ]
      : []),
    'To undo later changes, first stop all replicas and move their stores aside. To rehearse, use `apogee start` without the live configuration instead.',
    `Start the broker with its usual configuration, which must include: ${settings.join(', ')}`,
    'For a lost Raft group, start all members, in any order, and without dLegerBootstrap.',
    ...(origin.hasUsers
      ? [
          `Repeat every user deletion, revocation and password change since ${new Date(origin.takenAtMs).toISOString()}, unless another server has kept its users; start that server first. If you generated new secrets, run \`apogee access reset-password\` on the store.`,
        ]
      : []),
    'Run `apogee doctor`. Consumers resume from the offsets in the backup, so some messages are redelivered.',
  ]
  return ['Next steps:', ...steps.map((text, i) => `  ${i + 1}. ${text}`)]
}
