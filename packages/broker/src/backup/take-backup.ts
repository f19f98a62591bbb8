import { crc32 } from 'node:zlib'
import { type Clock, type Disk, type DiskError, isNoSpace, sleep } from '@apogee/env'
import type { BackupOffer } from '@apogee/protocol'
import { prepareFolders, removeTree } from '@apogee/store'
import { apacheSnapshot } from './apache/apache-snapshot.ts'
import { BackupError } from './backup-error.ts'
import { LOCK_FILES, replaceFile, writeFile } from './files.ts'
import {
  ACCESS_TABLE,
  BACKUP_FORMAT,
  type CopiedLog,
  loadManifest,
  loadPartial,
  type Manifest,
  pointsOf,
  type Segment,
  saveManifest,
  segmentPath,
  type Table,
  tablePath,
  tablesFolder,
  USERS_TABLE,
} from './manifest.ts'
import { completePoints, hasSegment, removeUnused, segmentsOf } from './point-files.ts'
import { retainedPoints, timesAfter } from './point-retention.ts'
import { markOf, RecordCursor, type RecordRun } from './record-cursor.ts'
import {
  type ApacheSource,
  type BackupSource,
  RemoteSnapshot,
  SourceLost,
  type SourceSnapshot,
  lost as sourceLost,
} from './remote-snapshot.ts'
import { SegmentWriter } from './segment-writer.ts'

/** A backup gives up after this many attempts in a row that copy nothing. They outlast a restart or an election. */
const ATTEMPTS_MAX = 60
/** A backup that is slower than retention would take new snapshots for ever. */
const SNAPSHOTS_MAX = 200
const PAUSE_MS = 1000
/** Records with damaged bodies that a backup lists, at most. */
const DAMAGED_MAX = 10_000
const OWN_NAME = /^(?:log|tables-\d+|(?:manifest|partial)(?:\.tmp)?|lost\+found)$/

export interface BackupWork {
  readonly clock: Clock
  readonly disk: Disk
  readonly signal?: AbortSignal
  /** Called with the bytes of the log that are done, and with those that there are to do. */
  readonly progress?: (done: number, total: number) => void
}

export interface BackupOptions extends BackupWork {
  readonly source: BackupSource
  /** Absolute. */
  readonly folder: string
  /** Infinity: no limit. */
  readonly bytesPerSecond: number
  /** How far back a restore must be able to go. */
  readonly keepMs: number
}

export interface BackupResult {
  readonly manifest: Manifest
  readonly address: string
  readonly copiedBytes: number
  readonly warnings: readonly string[]
}

/**
 * Adds a restore point with the present state of a broker to a folder, and removes expired ones. The previous point stays
 * valid until the new one is. Rejects with a BackupError, a DiskError, an error of the source, or the reason of the signal.
 */
export async function takeBackup(options: BackupOptions): Promise<BackupResult> {
  const { disk, folder } = options
  const names = disk.list(folder)
  const foreign = names.find((name) => !OWN_NAME.test(name) && !LOCK_FILES.includes(name))
  if (foreign !== undefined && !names.includes('manifest')) {
    const text = `${folder} is not a backup and contains other files, such as ${foreign}`
    throw new BackupError('BACKUP_FOLDER_NOT_EMPTY', text)
  }
  prepareFolders(disk, [`${folder}/log`])
  const lock = disk.lock(`${folder}/lock`)
  if (lock === null)
    throw new BackupError('BACKUP_LOCKED', `another backup is writing to ${folder}`)
  try {
    return await new BackupRun(options, await loadManifest(disk, folder)).run()
  } finally {
    lock.release()
  }
}

class BackupRun {
  private readonly options: BackupOptions
  private previous: Manifest | null
  private readonly generation: number
  private readonly warnings: string[] = []
  private copiedBytes = 0
  /** The monotonic time until which the bytes so far use up `bytesPerSecond`. */
  private pacedUntilMs = 0

  constructor(options: BackupOptions, previous: Manifest | null) {
    this.options = options
    this.previous = previous
    this.generation = (previous?.generation ?? 0) + 1
  }

  /** A broker that cannot be reached at first is an error at once, so that a wrong name or address shows without a wait. */
  async run(): Promise<BackupResult> {
    const { clock, signal } = this.options
    let wasReached = false
    for (let attempt = 1, snapshots = 1; ; attempt++, snapshots++) {
      const before = this.copiedBytes
      try {
        signal?.throwIfAborted()
        const snapshot = await this.begin()
        wasReached = true
        const manifest = await this.copy(snapshot).finally(() => snapshot.close?.())
        const { copiedBytes, warnings } = this
        await snapshot.end?.().catch(({ cause }: SourceLost) => {
          warnings.push(`the backup is complete, but its metric was not updated: ${String(cause)}`)
        })
        return { manifest, address: snapshot.address, copiedBytes, warnings }
      } catch (error) {
        if (!(error instanceof SourceLost)) throw error
        wasReached ||= error.isBusy
        if (this.copiedBytes > before) attempt = 0
        if (!wasReached || attempt >= ATTEMPTS_MAX || snapshots >= SNAPSHOTS_MAX) throw error.cause
      }
      await sleep(clock, PAUSE_MS)
    }
  }

  private async begin(): Promise<SourceSnapshot> {
    const { options, warnings } = this
    const { source } = options
    const address = await source.locate().catch(sourceLost)
    const warn = (text: string): void => {
      if (!warnings.includes(text)) warnings.push(text)
    }
    const apache =
      source.apache &&
      (await apacheSnapshot(address, { ...options, source: source as ApacheSource, warn }))
    return apache ?? (await RemoteSnapshot.begin(source, address))
  }

  private async copy(snapshot: SourceSnapshot): Promise<Manifest> {
    const { disk, folder, progress, signal } = this.options
    const { end, origin } = snapshot.offer
    const tables = await snapshot.tables()
    const start = await this.startOf(snapshot)
    // Pruning first lets a backup succeed on a disk that expired points have filled.
    const writer = new SegmentWriter(disk, folder, start, segmentsOf(await this.prune(start)))
    const cursor = new RecordCursor(writer.end, origin.mappedFileSizeCommitLog, writer.damaged)
    try {
      while (cursor.at < end && signal?.aborted !== true) {
        const run = await this.nextRun(snapshot, cursor, writer.damaged)
        await writer.append(run)
        this.copiedBytes += run.bytes.length
        progress?.(this.copiedBytes, this.copiedBytes + end - cursor.at)
        await this.pace(run.bytes.length)
      }
      await writer.save()
    } catch (error) {
      snapshot.close?.()
      if (error instanceof SourceLost) await writer.save()
      throw error
    } finally {
      writer.close()
    }
    signal?.throwIfAborted()
    return await this.commit(writer.copied, tables)
  }

  /** Removes expired and incomplete points, but no file of `current`. Returns the remaining points. */
  private async prune(current: CopiedLog): Promise<CopiedLog[]> {
    const { disk, folder, keepMs } = this.options
    if (this.previous === null) {
      removeUnused(disk, folder, [current])
      return []
    }
    const { elapsedMs } = timesAfter(this.previous, current.origin.takenAtMs)
    const retained = retainedPoints(this.previous, elapsedMs - keepMs)
    const manifest = { ...this.previous, earlier: completePoints(disk, folder, retained) }
    const lost = retained.length - manifest.earlier.length
    if (lost > 0) this.warnings.push(`restore points removed because of missing files: ${lost}`)
    const kept = [...pointsOf(manifest), current]
    await saveManifest(disk, folder, 'manifest', manifest).catch((error: DiskError) => {
      if (!isNoSpace(error)) throw error
      removeUnused(disk, folder, kept)
      return saveManifest(disk, folder, 'manifest', manifest)
    })
    removeUnused(disk, folder, kept)
    this.previous = manifest
    return kept
  }

  /** Returns the part of the snapshot's log that the folder has already. */
  private async startOf(snapshot: SourceSnapshot): Promise<CopiedLog> {
    const { generation, options, previous } = this
    const { disk, folder } = options
    const { min, origin } = snapshot.offer
    const base = previous && (await baseOf(previous, snapshot))
    const partial = await loadPartial(disk, folder, generation)
    const isCurrent = partial !== null && partial.origin.restoredAtMs === origin.restoredAtMs
    const known = isCurrent && (await conflictOf(partial, snapshot)) === null ? partial : base
    const kept = known?.segments.filter(({ from }) => from >= min) ?? []
    const lost = kept.findIndex((one) => !hasSegment(disk, folder, one))
    let count = lost < 0 ? kept.length : lost
    while (count < kept.length && (await this.recopy(snapshot, kept[count]!))) count++
    if (known !== partial || count < kept.length) {
      disk.remove(`${folder}/partial`)
      disk.syncDirectory(folder)
    }
    const segments = kept.slice(0, count)
    const range = { min: segments[0]?.from ?? min, end: segments.at(-1)?.to ?? min }
    const isKept = (offset: number): boolean => offset >= range.min && offset < range.end
    const lastRecord =
      known?.lastRecord && isKept(known.lastRecord.offset) ? known.lastRecord : null
    const damaged = known?.damaged.filter(isKept) ?? []
    return { format: BACKUP_FORMAT, generation, origin, ...range, segments, lastRecord, damaged }
  }

  /** Copies a file again, which repairs all points that share it. False if the broker's bytes have changed. */
  private async recopy(snapshot: SourceSnapshot, segment: Segment): Promise<boolean> {
    const { disk, folder, signal } = this.options
    const bytes = Buffer.alloc(segment.bytes)
    for (let at = 0, count = -1; at < bytes.length && count !== 0; at += count) {
      signal?.throwIfAborted()
      count = (await snapshot.log(segment.from + at)).copy(bytes, at)
      this.copiedBytes += count
      await this.pace(count)
    }
    if (crc32(bytes) !== segment.checksum) return false
    await replaceFile(disk, segmentPath(folder, segment), bytes)
    return true
  }

  /**
   * Reads the next records. At damage the broker is asked for a repair. A record whose body stays damaged is copied as it
   * is, as a replica does; for a place without a record, the broker gives hole records after some seconds.
   */
  private async nextRun(
    snapshot: SourceSnapshot,
    cursor: RecordCursor,
    damaged: Set<number>,
  ): Promise<RecordRun> {
    const { clock, signal } = this.options
    const { at } = cursor
    let size = -1
    for (let attempt = 0; attempt < ATTEMPTS_MAX && damaged.size < DAMAGED_MAX; attempt++) {
      const asked = size
      const found = await cursor.next((offset) => snapshot.log(offset, offset === at ? asked : -1))
      if ('bytes' in found) return found
      size = found.damagedSize
      if (asked > 0 && size > 0) damaged.add(at)
      else if (asked === 0) await sleep(clock, PAUSE_MS)
      signal?.throwIfAborted()
    }
    const text = `the commit log of ${snapshot.address} is damaged at offset ${at} and has not been repaired`
    throw new BackupError('BACKUP_SOURCE_DAMAGED', text)
  }

  private async pace(bytes: number): Promise<void> {
    const { bytesPerSecond, clock } = this.options
    const nowMs = clock.monotonicMs()
    const takesMs = (1000 * bytes) / bytesPerSecond
    // The time that the copy itself has taken counts, but a longer pause earns no burst.
    this.pacedUntilMs = Math.max(this.pacedUntilMs + takesMs, nowMs)
    if (this.pacedUntilMs > nowMs) await sleep(clock, this.pacedUntilMs - nowMs)
  }

  private async commit(copied: CopiedLog, tables: readonly Table[]): Promise<Manifest> {
    const { generation, previous } = this
    const { disk, folder } = this.options
    const own = tablesFolder(folder, generation)
    removeTree(disk, own)
    prepareFolders(disk, [own])
    for (const { bytes, name } of tables) {
      const isSecret = name === USERS_TABLE || name === ACCESS_TABLE
      await writeFile(disk, tablePath(folder, generation, name), bytes, isSecret)
    }
    disk.syncDirectory(own)
    const entries = tables.map(({ bytes, name }) => ({
      name,
      bytes: bytes.length,
      checksum: crc32(bytes),
    }))
    const times = timesAfter(previous, copied.origin.takenAtMs)
    const earlier = previous === null ? [] : pointsOf(previous)
    this.previous = { ...copied, tables: entries, times, earlier }
    await saveManifest(disk, folder, 'manifest', this.previous)
    disk.remove(`${folder}/partial`)
    await this.prune(copied)
    return this.previous
  }
}

/** Returns the restore point that the snapshot continues. Only a newly restored broker may lack backed-up records. */
async function baseOf(newest: Manifest, snapshot: SourceSnapshot): Promise<CopiedLog | null> {
  const { min, origin } = snapshot.offer
  const isRestored = ![undefined, newest.origin.restoredAtMs].includes(origin.restoredAtMs)
  for (const point of pointsOf(newest).reverse()) {
    const conflict = await conflictOf(point, snapshot)
    if (conflict === null && (!isRestored || point.min <= min)) return point
    if (conflict !== null && (!isRestored || conflict.code === 'BACKUP_OTHER_STORE')) throw conflict
  }
  return null
}

/** Returns why the log of the snapshot does not continue the one that was copied; null when it does. */
async function conflictOf(
  { end, lastRecord, origin }: CopiedLog,
  snapshot: SourceSnapshot,
): Promise<BackupError | null> {
  const { address, offer } = snapshot
  if (!isSameStore(origin, offer.origin)) {
    const text = `the directory contains a backup of ${storeText(origin)}, but ${address} is ${storeText(offer.origin)}`
    return new BackupError('BACKUP_OTHER_STORE', text)
  }
  if (offer.end < end) {
    const text = `the commit log of ${address} ends at offset ${offer.end}, but the backup ends at ${end}`
    return new BackupError('BACKUP_SOURCE_DIVERGED', text)
  }
  if (lastRecord === null || lastRecord.offset < offer.min) return null
  const { checksum, offset } = lastRecord
  if (markOf(offset, await snapshot.log(offset)).checksum === checksum) return null
  const text = `${address} and the backup have different records at commit log offset ${offset}`
  return new BackupError('BACKUP_SOURCE_DIVERGED', text)
}

function isSameStore(one: BackupOffer['origin'], other: BackupOffer['origin']): boolean {
  return (
    one.replicaSetId === other.replicaSetId &&
    one.mappedFileSizeCommitLog === other.mappedFileSizeCommitLog
  )
}

function storeText({ brokerName, replicaSetId }: BackupOffer['origin']): string {
  return `${brokerName} (replica set ${replicaSetId})`
}
