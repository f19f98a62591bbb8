import { existsSync, realpathSync, statSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { ApogeeError, shellWord } from '@apogee/base'
import { rehearsalSettings, ScheduleMessageService, storeOptions } from '@apogee/broker'
import { isLockedByOther, NodeDisk } from '@apogee/env/node'
import { type Converted, convertStore } from '@apogee/store'
import type { CliIo } from '../../cli/io.ts'
import type { OutputFlags } from '../../cli/output/output-options.ts'
import { writeOutput } from '../../cli/output/write-output.ts'
import { brokerSettings } from '../../config/broker-settings.ts'
import { DLEDGER } from '../../config/foreign-data.ts'
import { folderOf, withProgress } from '../backup/backup-actions.ts'

const MIB = 1 << 20
const APACHE_PORT = 10_911
const LIVE_RATE_MIB = 50
/** Above these shares of its volume, DLedger deletes unexpired files, and rejects messages. */
const DLEDGER_RATIO = { forced: 0.85, full: 0.9 }

export interface ConvertFlags extends OutputFlags {
  config: string
  to: string
  ahead?: boolean
  rehearsal?: boolean
  rate?: number
  assumeStopped?: boolean
}

export async function convert(
  io: CliIo,
  flags: ConvertFlags,
  signal: AbortSignal,
): Promise<number> {
  const { config, entries, problems } = brokerSettings({ ...io, path: flags.config, flags: [] })
  for (const { code, key, message, severity } of problems) {
    const affectsData = severity === 'error' && /^BROKER_.*UNSUPPORTED|BAD_VALUE/.test(code)
    if (affectsData && !message.includes(DLEDGER)) throw new ApogeeError(code, `${key}: ${message}`)
  }
  const { brokerName, dLegerSelfId, storePathCommitLog, storePathRootDir: root } = config.values
  const data = entries.get('storePathDLedgerCommitLog') || `${root}/dledger-${dLegerSelfId}/data`
  const logFolders = [storePathCommitLog, ...data.trim().split(',')]
  const store = realPath(folderOf('--to', flags.to))
  for (const folder of [root, ...logFolders].map(realPath)) {
    if (!`${store}/`.startsWith(`${folder}/`) && !folder.startsWith(`${store}/`)) continue
    throw new ApogeeError('CONVERT_TARGET_NESTED', `--to ${store} must not overlap ${folder}`)
  }
  const isLive = flags.ahead || flags.rehearsal
  if (!isLive) checkStopped(root, flags)
  const sharesVolume = [root, ...logFolders].some((it) => deviceOf(it) === deviceOf(store))
  const isForced = entries.get('cleanFileForciblyEnable')?.trim() !== 'false'
  const job = {
    source: { root, logFolders, brokerName, selfId: dLegerSelfId, addresses: addressesOf(entries) },
    target: {
      ...storeOptions(config, ScheduleMessageService.levelsOf(config), 0, {}),
      root: store,
    },
    isAhead: flags.ahead === true,
    ...(flags.rehearsal && { rehearsal: { settings: rehearsalSettings(config.dump()) } }),
    ...(sharesVolume && { usedRatioMax: DLEDGER_RATIO[isForced ? 'forced' : 'full'] }),
    bytesPerSecond: (flags.rate ?? (isLive ? LIVE_RATE_MIB : 0)) * MIB || Infinity,
    onStartOver: (reason: string): void => {
      if (flags.output !== 'json') void io.err.write(`Starting over, because ${reason}.\n`)
    },
  }
  const result = await withProgress(io, flags, signal, (work) => convertStore({ ...work, ...job }))
  const warnings = warningsOf(result)
  const { free, total } = new NodeDisk().space(store)
  if (1 - free / total > job.target.retention.forcedRatio) {
    warnings.push('the volume is so full that a broker would delete unexpired messages: free space')
  }
  const value = { source: root, store, ...result }
  const notes = notesOf(flags, store)
  return await writeOutput(io, { kind: 'record', value, notes, warnings }, flags)
}

/** The lock of a broker in another container or on another host is invisible, but its abort file is not. */
function checkStopped(root: string, { assumeStopped }: ConvertFlags): void {
  const isLocked = existsSync(`${root}/lock`) && isLockedByOther(`${root}/lock`)
  if (!isLocked && (assumeStopped || !existsSync(`${root}/abort`))) return
  const advice = isLocked ? 'stop it' : 'stop it, or add --assume-stopped if it has crashed'
  const text = `a broker has not closed ${root}: ${advice}; while it runs, use --ahead or --rehearsal`
  throw new ApogeeError('CONVERT_SOURCE_RUNNING', text)
}

function warningsOf({ caughtUp, lostMessages, memberSpecific, skipped }: Converted): string[] {
  const warnings: string[] = []
  if (lostMessages > 0) warnings.push('the log lost its end in a crash: convert another member too')
  if (skipped.length > 0) {
    warnings.push('records in no consume queue were skipped: check that their topics were deleted')
  }
  if (!caughtUp)
    warnings.push('the log grows as fast as it is converted: repeat with a higher --rate')
  if (memberSpecific) {
    warnings.push(
      "this store cannot form a Raft group with other converted stores: keep the leader's, and start each member that it rejects with an empty store",
    )
  }
  return warnings
}

function notesOf({ ahead, config, rehearsal }: ConvertFlags, store: string): string[] {
  if (rehearsal) return [`Start the isolated copy: apogee start --store ${shellWord(store)}`]
  if (ahead) {
    return [
      'Repeat this command on every member shortly before you stop Apache.',
      `After the stop, finish with: apogee store convert -c ${shellWord(config)} --to ${shellWord(store)}`,
    ]
  }
  return [
    `In a copy of ${config}, set storePathRootDir=${store}, and remove storePathCommitLog and storePathDLedgerCommitLog.`,
    'Old offset message IDs no longer work, and users are not copied: see docs/reference/store-convert.md.',
  ]
}

function addressesOf(entries: ReadonlyMap<string, string>): string[] {
  const configured = entries.get('brokerIP1')?.trim()
  const local = (): string[] =>
    Object.values(networkInterfaces()).flatMap((all = []) => all.map((it) => it.address))
  const port = entries.get('listenPort')?.trim() ?? APACHE_PORT
  return (configured ? [configured] : local()).map((ip) => `${ip}:${port}`)
}

function deviceOf(path: string): number {
  return existsSync(path) ? statSync(path).dev : deviceOf(dirname(path))
}

function realPath(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPath(dirname(path)), basename(path))
}
