import { existsSync, realpathSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { ApogeeError } from '@apogee/base'
import { ScheduleMessageService, storeOptions } from '@apogee/broker'
import { isLockedByOther, NodeDisk } from '@apogee/env/node'
import { convertStore } from '@apogee/store'
import type { CliIo } from '../../cli/io.ts'
import type { OutputFlags } from '../../cli/output/output-options.ts'
import { writeOutput } from '../../cli/output/write-output.ts'
import { brokerSettings } from '../../config/broker-settings.ts'
import { DLEDGER } from '../../config/foreign-data.ts'
import { folderOf, withProgress } from '../backup/backup-actions.ts'

export type ConvertFlags = OutputFlags & { config: string; to: string; assumeStopped?: boolean }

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
  const { dLegerSelfId, storePathCommitLog, storePathRootDir: root } = config.values
  const data = entries.get('storePathDLedgerCommitLog') || `${root}/dledger-${dLegerSelfId}/data`
  const source = { root, logFolders: [storePathCommitLog, ...data.trim().split(',')] }
  const store = realPath(folderOf('--to', flags.to))
  for (const folder of [root, ...source.logFolders].map(realPath)) {
    if (!`${store}/`.startsWith(`${folder}/`) && !folder.startsWith(`${store}/`)) continue
    throw new ApogeeError('CONVERT_TARGET_NESTED', `--to ${store} must not overlap ${folder}`)
  }
  // The lock of a broker in another container or on another host is invisible, but its abort file is not.
  const isLocked = existsSync(`${root}/lock`) && isLockedByOther(`${root}/lock`)
  if (isLocked || (existsSync(`${root}/abort`) && !flags.assumeStopped)) {
    const advice = isLocked ? 'stop it' : 'stop it, or add --assume-stopped if it has crashed'
    throw new ApogeeError('CONVERT_SOURCE_RUNNING', `a broker has not closed ${root}: ${advice}`)
  }
  const levels = ScheduleMessageService.levelsOf(config)
  const job = { source, target: { ...storeOptions(config, levels, 0, {}), root: store } }
  const result = await withProgress(io, flags, signal, (work) => convertStore({ ...work, ...job }))
  const warnings: string[] = []
  if (result.lostMessages > 0) warnings.push('the log lost its end in a crash: try another member')
  if (result.skipped.length > 0) {
    warnings.push('records in no consume queue were skipped: check that their topics were deleted')
  }
  const { free, total } = new NodeDisk().space(store)
  if (1 - free / total > job.target.retention.forcedRatio) {
    warnings.push('the volume is so full that a broker would delete unexpired messages: free space')
  }
  const notes = [
    `In a copy of ${flags.config}, set storePathRootDir=${store}, and remove storePathCommitLog and storePathDLedgerCommitLog.`,
    'Old offset message IDs no longer work, and users are not copied: see "From DLedger" in docs/operating/migrating.md.',
  ]
  const value = { source: root, store, ...result }
  return await writeOutput(io, { kind: 'record', value, notes, warnings }, flags)
}

function realPath(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPath(dirname(path)), basename(path))
}
