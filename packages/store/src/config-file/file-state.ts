// Tells damage from the work of other writers, and decides which content of a file to use. Without I/O.
//
// The checksum is recorded after the file is durable. Every broker, also Apache's and earlier versions, first copies the
// old content to .bak. Damage and editors leave the .bak alone. So a changed .bak shows that only the checksum is stale.
import { correctOneBit, type FileVersion, versionOf } from './file-version.ts'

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
  /** The content of a small file, in Latin-1: see DamagePolicy.keepsCopy. */
  readonly copy?: string | undefined
  /** Set while the content descends from a substitute, and awaits the repair from a replica. */
  readonly awaits?: Substitute | undefined
}

/** A file and its backup as they are on disk. An empty file counts as missing. */
export interface FileOnDisk extends Omit<FileRecord, 'versions' | 'backup' | 'copy' | 'awaits'> {
  readonly bytes: Buffer | null
  readonly backupBytes: Buffer | null
}

/**
 * - `intact`: the file has the recorded version, or a crash has interrupted a save and left that version in the backup.
 * - `unrecorded`: there is no checksum.
 * - `advanced`: there was one more save, by another broker or just before a crash.
 * - `rewritten`: another broker has saved the file several times.
 * - `flipped`: one bit differs.
 * - `corrupt`: more than one bit differs, although the modification time does not.
 * - `changed`: an operator's edit, or damage.
 * - `reverted`: the file has an earlier version.
 * - `missing`: the file is missing or empty.
 */
export type FileState =
  | 'intact'
  | 'unrecorded'
  | 'advanced'
  | 'rewritten'
  | 'flipped'
  | 'corrupt'
  | 'changed'
  | 'reverted'
  | 'missing'

/** The replacement for a damaged file: an earlier version, no content, or no content although a file exists. */
export type Substitute = 'older' | 'empty' | 'unusable'

export interface DamagePolicy {
  /** The changes that count as an operator's edit. `larger` excludes one bit that was changed in place. */
  readonly edits: 'all' | 'larger' | 'none'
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
  readonly isBackup?: boolean
}

export function isDamaged(state: FileState): boolean {
  return !['intact', 'unrecorded', 'advanced', 'rewritten'].includes(state)
}

export function stateOf(file: FileOnDisk, record: FileRecord | undefined): FileState {
  if (record === undefined) return 'unrecorded'
  const { backupBytes, bytes } = file
  const { versions } = record
  const current = versions[0]!
  const version = bytes && versionOf([bytes])
  if (version === current) return 'intact'
  const backup = backupBytes && versionOf([backupBytes])
  if (backup === current && version === null) return 'intact'
  if (backup === current && backup !== record.backup) return 'advanced'
  const isRotated = backup !== null && !hasRecordedBackup(backupBytes!, record)
  const isForeign = isRotated && !versions.includes(backup)
  if (version === null) return isForeign ? 'rewritten' : 'missing'
  if (versions.includes(version) && !isForeign) return 'reverted'
  const isUntouched = file.modifiedMs === record.modifiedMs
  if (isRotated && !isUntouched) return 'rewritten'
  if (correctOneBit(bytes!, current) !== null) return 'flipped'
  if (isUntouched) return 'corrupt'
  // A backup that was equal to its file has the same content after one more save.
  const isSaved = backup === current && file.backupModifiedMs !== record.backupModifiedMs
  return isSaved ? 'advanced' : 'changed'
}

function hasRecordedBackup(bytes: Buffer, { backup }: FileRecord): boolean {
  if (backup === null) return false
  return versionOf([bytes]) === backup || correctOneBit(bytes, backup) !== null
}

/** Yields the contents that may be loaded, best first. */
export function* candidatesOf(
  file: FileOnDisk,
  state: FileState,
  record: FileRecord | undefined,
  policy: DamagePolicy,
): Generator<Candidate> {
  const { backupBytes, bytes } = file
  if (record !== undefined && isDamaged(state)) {
    if (isEdit(file, state, record, policy)) yield { bytes: bytes!, kind: 'edit' }
    yield* restorations(file, record)
    if (policy.repair !== 'replica-only') yield* olderVersions(file, record, policy)
    return
  }
  if (bytes !== null) yield { bytes, kind: 'current' }
  if (backupBytes === null) return
  const isSaved = versionOf([backupBytes]) === record?.versions[0]
  const kind = bytes === null ? 'current' : isSaved ? 'restored' : 'older'
  if (kind !== 'older' || policy.repair !== 'replica-only')
    yield { bytes: backupBytes, kind, isBackup: true }
}

function isEdit(
  file: FileOnDisk,
  state: FileState,
  record: FileRecord,
  { edits }: DamagePolicy,
): boolean {
  if (edits === 'none') return false
  if (state !== 'flipped') return state === 'changed'
  // Most editors replace the file. In a copy of the store, the folder is a new one too.
  const isReplaced = file.id !== record.id && file.folderId === record.folderId
  return file.modifiedMs !== record.modifiedMs && (edits === 'all' || isReplaced)
}

function* restorations(
  { backupBytes, bytes }: FileOnDisk,
  { copy, versions }: FileRecord,
): Generator<Candidate> {
  const current = versions[0]!
  if (copy !== undefined) yield { bytes: Buffer.from(copy, 'latin1'), kind: 'restored' }
  if (backupBytes !== null && versionOf([backupBytes]) === current)
    yield { bytes: backupBytes, kind: 'restored' }
  const corrected = bytes && correctOneBit(bytes, current)
  if (corrected !== null) yield { bytes: corrected, kind: 'restored' }
}

/** Returns the file and the backup, as far as they have earlier versions. */
function olderVersions(
  { backupBytes, bytes }: FileOnDisk,
  { versions }: FileRecord,
  { edits }: DamagePolicy,
): Candidate[] {
  const ageOf = (one: Buffer): number => versions.indexOf(versionOf([one]))
  const known = [bytes, backupBytes].filter((one): one is Buffer => one !== null && ageOf(one) > 0)
  // An operator who has put an earlier version back wants that one, not the latest.
  if (edits !== 'all') known.sort((a, b) => ageOf(a) - ageOf(b))
  return known.map((one) => ({ bytes: one, kind: 'older', isBackup: one === backupBytes }))
}
