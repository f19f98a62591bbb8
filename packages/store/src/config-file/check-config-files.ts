import { silentLogger } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { CONFIG_CHECKSUMS, ConfigChecksums } from './config-checksums.ts'
import { reasonOf } from './damage-log.ts'
import { candidatesOf, type FileState, isDamaged } from './file-state.ts'
import { readWithBackup } from './read-config.ts'

export interface FileCheck {
  readonly file: string
  /** `unchecked`: the file has no current checksum, because Apache or an earlier version wrote it. */
  readonly result: 'intact' | 'unchecked' | 'damaged'
  /** Set for a damaged file. */
  readonly reason?: string
  /** Whether a broker can restore the exact content without a replica. */
  readonly isRestorable?: boolean
  /** Whether an operator's edit would explain the difference. */
  readonly mayBeEdited?: boolean
}

/** Checks each config/*.json of a stopped store that exists or has a checksum. Writes nothing. */
export function checkConfigFiles(disk: Disk, root: string): FileCheck[] {
  const checksums = new ConfigChecksums(`${root}/${CONFIG_CHECKSUMS}`, { disk, log: silentLogger })
  const listed = disk.list(`${root}/config`).filter((name) => name.endsWith('.json'))
  const names = [...new Set([...listed, ...checksums.names])].sort()
  const checks = names.map((name) => checkFile(disk, checksums, `${root}/config/${name}`))
  if (!checksums.wasDamaged) return checks
  return [
    { file: checksums.path, result: 'damaged', reason: reasonOf('corrupt'), isRestorable: true },
    ...checks,
  ]
}

function checkFile(disk: Disk, checksums: ConfigChecksums, file: string): FileCheck {
  try {
    const state = checksums.stateOf(file)
    if (isDamaged(state)) return damaged(disk, checksums, file, state)
    if (checksums.recordOf(file)?.awaits !== undefined)
      return { file, result: 'damaged', reason: 'the file awaits its repair from a replica' }
    return { file, result: state === 'intact' ? 'intact' : 'unchecked' }
  } catch (error) {
    return { file, result: 'damaged', reason: (error as Error).message }
  }
}

function damaged(
  disk: Disk,
  checksums: ConfigChecksums,
  file: string,
  state: FileState,
): FileCheck {
  const onDisk = readWithBackup(disk, file, { readOnly: true })
  const exactOnly = { edits: 'none', repair: 'replica-only' } as const
  const isRestorable =
    candidatesOf(onDisk, state, checksums.recordOf(file), exactOnly).next().done !== true
  return {
    file,
    result: 'damaged',
    reason: reasonOf(state),
    isRestorable,
    mayBeEdited: state === 'changed',
  }
}
