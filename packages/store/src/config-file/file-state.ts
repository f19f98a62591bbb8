// Tells damage from the work of other writers, and decides which content of a file to use. Without I/O.
//
// The checksum is recorded after the file is durable. Every broker, also Apache's and earlier versions, first copies the
// old content to .bak. Damage and editors leave the .bak alone. So a changed .bak shows that only the checksum is stale.
// Any other valid JSON is an edit, unless it is what a disk fault produces and nothing shows that a program wrote it.
import { isMalformed } from '@apogee/base'
import { parseFastjson } from '@apogee/protocol'
import { correctOneBit, type FileVersion, versionOf } from './file-version.ts'

/** Tools that preserve a modification time may round it to microseconds. */
const TIME_ERROR_MS = 0.002

/** The facts about a file when it was last saved or loaded. */
export interface FileRecord {
  /** The current version, followed by earlier ones. */
  readonly versions: readonly FileVersion[]
  readonly modifiedMs: number
  /** See Disk.fileId. */
  readonly id: string | null
  readonly folderId: string | null
  readonly backup: FileVersion | null
  readonly backupModifiedMs: number
  /** The synced end of the commit log when the current version was first seen. Absent in the records of 0.8.0. */
  readonly logEnd?: number | undefined
  /** The content of a small file, in Latin-1: see DamagePolicy.keepsCopy. */
  readonly copy?: string | undefined
  /** Set while the content descends from a substitute, and awaits the repair from a replica. */
  readonly awaits?: Substitute | undefined
}

export type FileStamp = Pick<FileRecord, 'modifiedMs' | 'backupModifiedMs' | 'id' | 'folderId'>

/** A file and its backup as they are on disk. An empty file counts as missing. */
export interface FileOnDisk extends FileStamp {
  readonly bytes: Buffer | null
  readonly backupBytes: Buffer | null
  /** See Disk.fileId. */
  readonly backupId: string | null
}

/**
 * - `intact`: the file has the recorded version, or a crash has interrupted a save and left that version in the backup.
 * - `unrecorded`: there is no checksum.
 * - `advanced`: there was one more save, by another broker or just before a crash.
 * - `rewritten`: another broker has saved the file several times, or the file and its backup come from elsewhere.
 * - `changed`: the file was edited.
 * - `reverted`: an earlier version was put back.
 * - `corrupt`: the file is not valid JSON, or the disk has changed a byte or lost a write.
 * - `missing`: the file is missing or empty.
 */
export type FileState =
  | 'intact'
  | 'unrecorded'
  | 'advanced'
  | 'rewritten'
  | 'corrupt'
  | 'changed'
  | 'reverted'
  | 'missing'

/** The replacement for a damaged file: an earlier version, no content, or no content although a file exists. */
export type Substitute = 'older' | 'empty' | 'unusable'

export interface DamagePolicy {
  /** Whether an edited file is used. Otherwise it is set aside, and repaired like a damaged one. */
  readonly edits: 'all' | 'none'
  /**
   * The repair when the content cannot be restored exactly. `local` uses an earlier version for good. `replica` uses an
   * earlier version or no content until the owner calls `endRepair`. `replica-only` never uses an earlier version.
   */
  readonly repair: 'local' | 'replica' | 'replica-only'
  /** Whether a small content is stored beside its checksum, so that it survives even the deletion of the file. */
  readonly keepsCopy?: boolean
}

/** A content that may be loaded. */
export interface Candidate {
  readonly bytes: Buffer
  readonly kind: 'current' | 'edit' | 'restored' | 'older'
}

export function isMismatch(state: FileState): boolean {
  return ['changed', 'reverted', 'corrupt', 'missing'].includes(state)
}

/** The parser accepts a zeroed or overwritten sector inside a string, so control characters are excluded first. */
export function isWellFormed(bytes: Buffer | null): boolean {
  if (bytes === null || bytes.some((byte) => byte < 8)) return false
  return !isMalformed(parseFastjson(bytes, { valuesMax: 50_000_000 }))
}

/** Whether a program has written or replaced the file. False proves nothing, because times can be coarse or preserved. */
export function isWritten(file: FileStamp, record: FileStamp): boolean {
  // In a copy of the store, the folder is a new one too.
  const isReplaced = file.id !== record.id && file.folderId === record.folderId
  return isReplaced || Math.abs(file.modifiedMs - record.modifiedMs) > TIME_ERROR_MS
}

/** `mayBeApaches`: Apache's broker, which saves this file, has run since the record was made. */
export function stateOf(
  file: FileOnDisk,
  record: FileRecord | undefined,
  mayBeApaches = false,
): FileState {
  if (record === undefined) return 'unrecorded'
  const { backupBytes, bytes } = file
  const { versions } = record
  const current = versions[0]!
  const version = bytes && versionOf([bytes])
  if (version === current) return 'intact'
  const backup = backupBytes && versionOf([backupBytes])
  if (backup === current && version === null) return 'intact'
  if (backup === current && backup !== record.backup) return 'advanced'
  const isRotated = backup !== null && isNewBackup(backupBytes!, record)
  if (isRotated && !versions.includes(backup)) return 'rewritten'
  if (bytes === null) return 'missing'
  // Apache's broker also saves unchanged tables, so its file and its backup can both equal earlier versions.
  const isBackupWritten =
    backup !== null && (isRotated || file.backupModifiedMs !== record.backupModifiedMs)
  if (mayBeApaches && isBackupWritten && isWellFormed(bytes)) return 'rewritten'
  if (versions.includes(version!))
    return isRotated || isWritten(file, record) ? 'reverted' : 'corrupt'
  if (!isWellFormed(bytes)) return 'corrupt'
  if (!isWritten(file, record) && differsInOneByte(bytes, savedContent(file, record)))
    return 'corrupt'
  if (isRotated) return 'rewritten'
  // A backup that was equal to its file has the same content after one more save.
  return backup === current && isBackupReplaced(file, record) ? 'advanced' : 'changed'
}

/**
 * Whether a save has replaced the backup. The modification time is not enough to tell, because Apache's broker can give a
 * file and its backup the same time. A save renames the file to the backup, so the backup then has the recorded file ID.
 */
function isBackupReplaced(file: FileOnDisk, record: FileRecord): boolean {
  if (file.backupModifiedMs !== record.backupModifiedMs) return true
  return file.backupId !== null && file.backupId === record.id
}

function isNewBackup(bytes: Buffer, { backup }: FileRecord): boolean {
  if (versionOf([bytes]) === backup) return false
  return (backup === null || correctOneBit(bytes, backup) === null) && isWellFormed(bytes)
}

function differsInOneByte(bytes: Buffer, saved: Buffer | null): boolean {
  if (saved === null) return false
  const next = saved.findIndex((byte, at) => byte !== bytes[at]) + 1
  return saved.subarray(next).equals(bytes.subarray(next))
}

/** Yields the contents that may be loaded, best first. */
export function* candidatesOf(
  file: FileOnDisk,
  state: FileState,
  record: FileRecord | undefined,
  policy: DamagePolicy,
): Generator<Candidate> {
  const { backupBytes, bytes } = file
  if (record !== undefined && isMismatch(state)) {
    // A restored file belongs to a restored log, so the content that was saved later is no substitute for it.
    if (state === 'reverted') {
      const isFollower = policy.edits === 'none' && policy.repair === 'replica'
      yield { bytes: bytes!, kind: isFollower ? 'older' : 'edit' }
    }
    if (state === 'changed' && policy.edits === 'all') yield { bytes: bytes!, kind: 'edit' }
    const saved = savedContent(file, record)
    if (saved !== null) yield { bytes: saved, kind: 'restored' }
    if (policy.repair !== 'replica-only') yield* olderVersions(file, record)
    return
  }
  if (bytes !== null) yield { bytes, kind: 'current' }
  if (backupBytes === null) return
  const isSaved = versionOf([backupBytes]) === record?.versions[0]
  const kind = bytes === null ? 'current' : isSaved ? 'restored' : 'older'
  if (kind !== 'older' || policy.repair !== 'replica-only') yield { bytes: backupBytes, kind }
}

/** Returns the exact content of the last save, if it can be reconstructed. */
function savedContent({ backupBytes, bytes }: FileOnDisk, record: FileRecord): Buffer | null {
  const current = record.versions[0]!
  if (record.copy !== undefined) return Buffer.from(record.copy, 'latin1')
  if (backupBytes !== null && versionOf([backupBytes]) === current) return backupBytes
  return bytes && correctOneBit(bytes, current)
}

/** Returns the file and the backup, as far as they have earlier versions. */
function olderVersions({ backupBytes, bytes }: FileOnDisk, { versions }: FileRecord): Candidate[] {
  return [bytes, backupBytes]
    .filter((one): one is Buffer => one !== null && versions.includes(versionOf([one])))
    .map((one) => ({ bytes: one, kind: 'older' }))
}
