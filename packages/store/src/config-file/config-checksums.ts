import type { Logger } from '@apogee/base'
import type { Disk, DiskChange } from '@apogee/env'
import { hasApacheRun } from '../checkpoint/lock-mark.ts'
import { folderOf, folderSync } from '../folders.ts'
import { decodeJsonLine, encodeJsonLine } from '../json-line.ts'
import { DamageLog, type DamageSink } from './damage-log.ts'
import { type FileRecord, type FileState, stateOf } from './file-state.ts'
import { type FileVersion, versionOf } from './file-version.ts'
import { KeptFiles } from './kept-files.ts'
import { type Pace, readVersion, readWhole, readWithBackup } from './read-config.ts'

/** The checksum file in the root of a store. It is outside config/, so that it outlasts a revert of that folder. */
export const CONFIG_CHECKSUMS = 'apogee.tables'

const APACHE_TABLES = [
  'consumerOffset.json',
  'delayOffset.json',
  'lmqConsumerOffset.json',
  'messageRequestMode.json',
  'subscriptionGroup.json',
  'topics.json',
]

interface ChecksumDeps {
  disk: Disk
  log: Logger
  damage?: DamageSink
}

/** A loaded ConfigFile. */
export interface CheckedFile {
  /** Writes what the load has found to be due. */
  writeBack(): void
  verify(pace: Pace): Promise<void>
  close(done: () => void): void
}

/**
 * The checksums of the ConfigFiles in one folder. Apache and earlier versions ignore the file that holds them.
 *
 *     {"topics.json":{"versions":["4810:2914571233","4547:90412754"],…},…}     a FileRecord for each name
 *     3735928559                                                               CRC-32 of the first line
 *
 * Losing this file, or a write of it, is harmless: see file-state.ts.
 */
export class ConfigChecksums {
  readonly path: string
  readonly report: DamageLog
  readonly kept: KeptFiles
  /** The names of the files that were restored, or saved by another broker. Filled by `wasFolderReplaced`. */
  readonly replaced: Set<string> = new Set()
  /** The names of the files that are repaired even in a replaced folder. */
  readonly lasting: Set<string> = new Set()
  /** See FileRecord.logEnd. */
  logEnd: () => number | undefined = () => undefined
  /** Whether the file was damaged when it was loaded, so that no ConfigFile can be verified. */
  wasDamaged = false
  private readonly disk: Disk
  private readonly files = new Map<string, CheckedFile>()
  /** The files not yet loaded that Apache's broker may have saved. Opening the store erases the evidence of its run. */
  private ofApache = new Set<string>()
  private loaded: Map<string, FileRecord> | null = null
  /** The version of the file on disk; undefined after a failed write. */
  private version: FileVersion | null | undefined = null
  private isSurveyed = false
  private isOpen = false
  private isDirty = false
  private isWriting = false
  private waiting: (() => void)[] = []

  constructor(path: string, { damage, disk, log }: ChecksumDeps) {
    this.path = path
    this.disk = disk
    this.report = new DamageLog(log, damage)
    this.kept = new KeptFiles(disk, log)
  }

  /** The names of the files that have a checksum. */
  get names(): string[] {
    return [...this.records.keys()]
  }

  recordOf(path: string): FileRecord | undefined {
    return this.records.get(nameOf(path))
  }

  mayBeApaches(path: string): boolean {
    return this.recordOf(path) !== undefined && this.ofApache.has(nameOf(path))
  }

  /** Reads a file and compares it with its checksum. An unreadable file is corrupt. */
  stateOf(path: string): FileState {
    const record = this.recordOf(path)
    if (record === undefined) return 'unrecorded'
    try {
      return stateOf(
        readWithBackup(this.disk, path, { readOnly: true }),
        record,
        this.mayBeApaches(path),
      )
    } catch {
      return 'corrupt'
    }
  }

  /** Whether the folder of `path` was restored, or used by another broker, before its first file was loaded. */
  wasFolderReplaced(path: string): boolean {
    this.survey(folderOf(path))
    return this.replaced.size > 0
  }

  /** Judges the folder once. Nothing is put back into a replaced or emptied folder, because it may be from a later time. */
  survey(folder: string): void {
    if (this.isSurveyed) return
    this.isSurveyed = true
    for (const name of this.names)
      if (['reverted', 'rewritten'].includes(this.stateOf(`${folder}/${name}`)))
        this.replaced.add(name)
    const present = new Set(this.disk.list(folder))
    if (this.replaced.size === 0 && present.size > 0) return
    for (const [name, record] of this.records) {
      if (this.lasting.has(name)) continue
      const isGone = present.size > 0 && !present.has(name) && !present.has(`${name}.bak`)
      this.record(name, isGone ? undefined : { ...record, copy: undefined })
    }
  }

  /** Changes a record in memory. */
  record(path: string, record: FileRecord | undefined): void {
    if (JSON.stringify(record) === JSON.stringify(this.recordOf(path))) return
    if (record === undefined) this.records.delete(nameOf(path))
    else this.records.set(nameOf(path), record)
    this.isDirty = true
  }

  register(path: string, file: CheckedFile): void {
    this.files.set(nameOf(path), file)
    this.ofApache.delete(nameOf(path))
    this.kept.report(path)
    if (!this.isOpen) return
    file.writeBack()
    this.save()
  }

  /** Must be called when this process owns the folder. Until then, a load writes nothing. */
  open(): void {
    this.isOpen = true
    for (const file of this.files.values()) file.writeBack()
    this.save()
  }

  /** Checks all loaded files, and rewrites the damaged ones from memory. */
  readonly verify = async (pace: Pace = () => Promise.resolve(true)): Promise<void> => {
    for (const file of this.files.values()) await file.verify(pace)
    const { version } = this
    const wasWriting = this.isWriting
    const found = await readVersion(this.disk, this.path, pace).catch(() => null)
    if (found === undefined || wasWriting || this.isWriting || version !== this.version) return
    if (version !== undefined && found !== version) this.markDamaged()
    await new Promise<void>((resolve) => this.save(resolve))
  }

  /** Resolves when no file is being written. */
  async close(): Promise<void> {
    this.isOpen = false
    for (const file of this.files.values()) await new Promise<void>((done) => file.close(done))
    await new Promise<void>((resolve) => this.save(resolve))
  }

  /** Calls `done`, perhaps at once, when the records are on disk or the write has failed, which is logged. */
  save(done: () => void = () => {}): void {
    this.waiting.push(done)
    if (!this.isWriting) this.write()
  }

  private write(): void {
    const callbacks = this.waiting
    this.waiting = []
    if (!this.isDirty) {
      for (const done of callbacks) done()
      return
    }
    const { path } = this
    const chunks = [encodeJsonLine(Object.fromEntries(this.records), 'decimal')]
    const temporary = { kind: 'replace', path: `${path}.tmp`, chunks } as const
    const changes: DiskChange[] = [temporary, { kind: 'rename', path: temporary.path, to: path }]
    // A failed sync may have lost the size of the temporary file, which only a truncation restores.
    if (this.version === undefined) changes.unshift({ ...temporary, chunks: [] })
    this.isDirty = false
    this.isWriting = true
    this.disk.apply([...changes, folderSync(folderOf(path))], (error) => {
      if (error === null) this.report.repaired(path)
      else if (this.version !== undefined) this.report.checksumsFailed(path, error)
      this.version = error === null ? versionOf(chunks) : undefined
      this.isDirty ||= error !== null
      this.isWriting = false
      if (this.waiting.length > 0) this.write()
      for (const done of callbacks) done()
    })
  }

  private get records(): Map<string, FileRecord> {
    this.loaded ??= this.load()
    return this.loaded
  }

  private load(): Map<string, FileRecord> {
    try {
      if (!this.disk.exists(this.path)) return new Map()
      if (nameOf(this.path) === CONFIG_CHECKSUMS && hasApacheRun(this.disk, folderOf(this.path)))
        this.ofApache = new Set(APACHE_TABLES)
      const bytes = readWhole(this.disk, this.path, { readOnly: true }) ?? Buffer.alloc(0)
      const records = decodeJsonLine(bytes, 'decimal')
      this.version = versionOf([bytes])
      if (records !== null) return new Map(Object.entries(records))
    } catch (error) {
      this.report.checksumsFailed(this.path, error as Error)
    }
    this.wasDamaged = true
    this.markDamaged()
    return new Map()
  }

  private markDamaged(): void {
    this.report.found(this.path, 'corrupt')
    this.isDirty = true
  }
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
