import type { Disk } from '@apogee/env'
import { folderOf } from '../folders.ts'
import type { ConfigChecksums } from './config-checksums.ts'
import {
  type Candidate,
  type DamagePolicy,
  type FileOnDisk,
  type FileRecord,
  type FileState,
  isMismatch,
  isWellFormed,
  isWritten,
  type Substitute,
} from './file-state.ts'
import { type FileVersion, versionOf } from './file-version.ts'
import { type Pace, readIfPossible, readVersion, stampOf } from './read-config.ts'

/** A file that is reverted by more saves than this counts as edited. */
const VERSIONS_MAX = 128
const COPY_BYTES_MAX = 2048

/** Keeps the checksum record of one ConfigFile, and reports its damage. */
export class FileChecker {
  /** Set from a load that found no exact content until `endRepair`. */
  awaits: Substitute | undefined
  /** Whether the last save has failed, which leaves the content of the file unknown. */
  hasFailed = false
  private readonly path: string
  private readonly checksums: ConfigChecksums
  private readonly policy: DamagePolicy
  private readonly disk: Disk
  /** Whether the scrub has left an edited file for the next start. */
  private hasEdit = false
  /** False after a failed save or a mismatch at the load, where the backup may have been replaced too. */
  private isBackupKnown = true

  constructor(path: string, checksums: ConfigChecksums, policy: DamagePolicy, disk: Disk) {
    this.path = path
    this.checksums = checksums
    this.policy = policy
    this.disk = disk
  }

  get record(): FileRecord | undefined {
    return this.checksums.recordOf(this.path)
  }

  get recordToLoad(): FileRecord | undefined {
    if (this.record !== undefined) this.checksums.survey(folderOf(this.path))
    return this.record
  }

  /** Whether the existing file is not the one that was last loaded or saved. Reads it only if its metadata differs. */
  get isForeign(): boolean {
    const { disk, path, record } = this
    if (this.hasFailed) return false
    if (record === undefined) return true
    try {
      const hasSize = record.versions[0]!.startsWith(`${disk.stat(path)?.size}:`)
      if (hasSize && !this.hasEdit && !isWritten(stampOf(disk, path), record)) return false
    } catch (error) {
      this.checksums.report.checksumsFailed(path, error as Error)
    }
    return this.checksums.stateOf(path) !== 'intact'
  }

  /** Reports the outcome of a load. `used` is null if no content was loaded. */
  loaded(file: FileOnDisk, state: FileState, used: Candidate | null): void {
    const { checksums, path, policy, record } = this
    const { report } = checksums
    const isLost = used === null && (isMismatch(state) || file.bytes !== null)
    this.awaits = used?.kind === 'edit' || state === 'rewritten' ? undefined : record?.awaits
    if (isLost) this.awaits = file.bytes === null ? 'empty' : 'unusable'
    else if (used?.kind === 'older') this.awaits = 'older'
    if (used?.kind === 'edit') report.edited(path, state)
    else if (this.awaits !== undefined || used?.kind === 'restored')
      report.found(path, state === 'intact' ? 'corrupt' : state)
    if (used?.kind === 'current' || used?.kind === 'edit') this.adopt(file, state, used.bytes)
    else if (isMismatch(state)) this.isBackupKnown = false
    if (policy.repair === 'local' && this.awaits !== undefined) this.endRepair(false)
    if (policy.repair === 'local' && used === null) checksums.record(path, undefined)
  }

  /** Ends the wait for a replica. */
  endRepair(isRepaired: boolean): void {
    const { checksums, path, record } = this
    if (this.awaits === undefined) return
    this.awaits = undefined
    if (isRepaired) checksums.report.repaired(path)
    else checksums.report.lost(path)
    if (record !== undefined) checksums.record(path, { ...record, awaits: undefined })
  }

  /** Records a save. `backup` tells whether the backup now has the previous content, the new one, or is unchanged. */
  saved(chunks: readonly Buffer[], backup: 'previous' | 'new' | 'same', done: () => void): void {
    const { checksums, path, record } = this
    const version = versionOf(chunks)
    const backups = { previous: record?.versions[0], new: version, same: record?.backup }
    try {
      const stamp = stampOf(this.disk, path)
      this.put(chunks, [version], { ...stamp, backup: backups[backup] ?? null })
    } catch (error) {
      // Without a record, the next load accepts the file.
      checksums.record(path, undefined)
      checksums.report.checksumsFailed(path, error as Error)
    }
    if (this.awaits === undefined) checksums.report.repaired(path)
    this.hasEdit = false
    this.hasFailed = this.record === undefined
    checksums.save(done)
  }

  saveFailed(): void {
    this.hasFailed = true
    this.isBackupKnown = false
  }

  /**
   * Compares the file and its backup with the record, and sets a damaged backup aside. Resolves to whether the file must be
   * rewritten. `isOutdated` tells whether a save has begun meanwhile.
   */
  async verify(pace: Pace, isOutdated: () => boolean): Promise<boolean> {
    const { checksums, disk, path, record } = this
    if (record === undefined) return false
    const read = (one: string): Promise<FileVersion | null | undefined> =>
      readVersion(disk, one, pace).catch(() => 'unreadable')
    const version = await read(path)
    const backup = await read(`${path}.bak`)
    if (version === undefined || backup === undefined || isOutdated()) return false
    if (version !== record.versions[0]) return this.judgeMismatch()
    if (backup === record.backup) return false
    if (this.isBackupKnown) checksums.report.found(`${path}.bak`, backup ? 'corrupt' : 'missing')
    this.isBackupKnown = true
    await this.setBackupAside(isOutdated)
    return false
  }

  /** An edit that the next start would load stays in place. */
  private judgeMismatch(): boolean {
    const { checksums, disk, path, policy } = this
    const state = checksums.stateOf(path)
    const bytes = readIfPossible(disk, path, { readOnly: true })
    this.hasEdit = policy.edits === 'all' && state !== 'corrupt' && isWellFormed(bytes)
    if (this.hasEdit) checksums.report.editedWhileRunning(path)
    else checksums.report.found(path, isMismatch(state) ? state : 'corrupt')
    return !this.hasEdit
  }

  private async setBackupAside(isOutdated: () => boolean): Promise<void> {
    const { checksums, disk, path } = this
    const backup = `${path}.bak`
    const changes = disk.exists(backup) ? checksums.kept.changesFor(backup, null) : []
    const error = await new Promise((done) => disk.apply(changes, done))
    if (error !== null) return checksums.report.checksumsFailed(`${path}.bak`, error as Error)
    checksums.report.repaired(`${path}.bak`)
    if (isOutdated()) this.isBackupKnown = false
    else checksums.record(path, { ...this.record!, backup: null })
  }

  private adopt(file: FileOnDisk, state: FileState, content: Buffer): void {
    const { backupBytes, backupId: _backupId, bytes: _bytes, ...stamp } = file
    const backup = backupBytes && versionOf([backupBytes])
    // The backup that another broker has written is as trustworthy as its file.
    const isForeign = backup !== null && (state === 'unrecorded' || state === 'rewritten')
    this.put([content], [versionOf([content]), ...(isForeign ? [backup] : [])], {
      ...stamp,
      backup,
    })
  }

  private put(
    chunks: readonly Buffer[],
    latest: readonly FileVersion[],
    facts: Omit<FileRecord, 'versions'>,
  ): void {
    const { awaits, checksums, path, policy, record } = this
    const versions = [...new Set([...latest, ...(record?.versions ?? [])])].slice(0, VERSIONS_MAX)
    const size = chunks.reduce((sum, { length }) => sum + length, 0)
    const isCopied = policy.keepsCopy === true && size <= COPY_BYTES_MAX
    const copy = isCopied ? Buffer.concat(chunks).toString('latin1') : undefined
    const logEnd = versions[0] === record?.versions[0] ? record?.logEnd : checksums.logEnd()
    checksums.record(path, { versions, ...facts, logEnd, copy, awaits })
  }
}
