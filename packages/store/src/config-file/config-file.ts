import { ApogeeError } from '@apogee/base'
import type { Clock, Disk, DiskChange, DiskError, Done } from '@apogee/env'
import { folderOf, folderSync } from '../folders.ts'
import type { ConfigChecksums } from './config-checksums.ts'
import { FileChecker } from './file-checker.ts'
import {
  type Candidate,
  candidatesOf,
  type DamagePolicy,
  type FileOnDisk,
  type FileState,
  isMismatch,
  type Substitute,
  stateOf,
} from './file-state.ts'
import { versionOf } from './file-version.ts'
import { type Pace, readIfPossible, readWithBackup } from './read-config.ts'

interface ConfigFileDeps {
  disk: Disk
  clock: Clock
  /** Called when a save failed, or when the file was damaged and its copy was used. */
  onError: (error: Error) => void
  /** Default `utf8`. With `latin1` each character stands for one byte, so that a file in another encoding is preserved. */
  encoding?: 'utf8' | 'latin1'
  /** Whether only the owner may read the file, its copy and the temporary file. */
  ownerOnly?: boolean
  /** Whether the copy gets the new content instead of the previous one, for a file whose earlier versions are unsafe. */
  isMirrored?: boolean
  /** Left out only for a file that belongs to the operator, and by a reader of a running server's file. */
  checksums?: ConfigChecksums | undefined
  policy?: DamagePolicy | undefined
}

const DEFAULT_POLICY: DamagePolicy = { edits: 'all', repair: 'local', keepsCopy: true }

/** A longer text is not kept in memory for comparison, so it is written again even if it has not changed. */
const KEPT_LENGTH_MAX = 1 << 20

/** Content of a file: text, or its bytes in parts. */
export type ConfigText = string | readonly Buffer[]

/**
 * One of Apache's config/<name>.json files, with its copy in <name>.json.bak (ConfigManager.java). The caller encodes and
 * decodes the text.
 *
 * A save writes and syncs a temporary file, renames the old file to the copy, and renames the temporary file to the real
 * name. At every moment the file or its copy is whole. If a save is under way, only the newest text waits for it to end;
 * older ones are skipped. The checksum is recorded last: see file-state.ts.
 */
export class ConfigFile {
  readonly path: string
  /** Saves the content again from the owner's memory. By default, the last text is saved again if it was short. */
  rewrite: () => Promise<unknown> = () => this.saveKept()
  /** The state that `load` has found, and the content that it has used. */
  outcome: { state: FileState; source: Candidate['kind'] | 'none' } | null = null
  private readonly checksums: ConfigChecksums | undefined
  private readonly checker: FileChecker | undefined
  private readonly policy: DamagePolicy
  private readonly isMirrored: boolean
  private readonly disk: Disk
  private readonly clock: Clock
  private readonly onError: (error: Error) => void
  private readonly encoding: 'utf8' | 'latin1'
  private readonly ownerOnly: boolean
  /** Content of the file, to skip saves that change nothing. `null` when it is unknown. */
  private current: string | null = null
  /** Whether the file was unusable: then it must not replace the copy. */
  private damaged = false
  /** The content that a load has found elsewhere than in the file, until it is saved. */
  private recovered: string | null = null
  /** The loaded content, if another program wrote it. */
  private edit: Buffer | null = null
  private saves = 0
  /** Whether this process has synced the name of the folder. */
  private folderNamed = false
  private saving = false
  private waiting: ConfigText | null = null
  private callbacks: Done[] = []
  private waitingCallbacks: Done[] = []

  constructor(path: string, deps: ConfigFileDeps) {
    this.path = path
    this.disk = deps.disk
    this.clock = deps.clock
    this.onError = deps.onError
    this.encoding = deps.encoding ?? 'utf8'
    this.ownerOnly = deps.ownerOnly ?? false
    this.isMirrored = deps.isMirrored ?? false
    this.policy = deps.policy ?? DEFAULT_POLICY
    this.checksums = deps.checksums
    this.checker = deps.checksums && new FileChecker(path, deps.checksums, this.policy, deps.disk)
  }

  /** The content that was loaded in place of the damaged file; undefined if no repair from a replica is due. */
  get substitute(): Substitute | undefined {
    return this.checker?.awaits
  }

  /** Must be called when the content from a replica is saved, or, with false, when no replica can provide it. */
  endRepair(isRepaired: boolean): void {
    this.checker?.endRepair(isRepaired)
    this.checksums?.save()
  }

  /** Whether the file is known to have changed since it was last loaded or saved. */
  get isForeign(): boolean {
    return !this.saving && this.disk.exists(this.path) && this.checker?.isForeign === true
  }

  /** Makes the next save set the file aside. */
  reject(): void {
    this.current = null
    this.damaged = true
  }

  /** Must be called when another server's content may override an edit that was loaded. */
  keepEdit(): void {
    if (this.edit !== null) this.checksums?.kept.keep(this.path, this.edit, this.onError)
    this.edit = null
  }

  /**
   * Reads the file and returns what `decode` makes of its text. Uses the copy when the file is missing or empty, or
   * `decode` throws. The DamagePolicy applies to a file that does not match its checksum. Returns `null` when there is no
   * content. Throws a DiskError, or CONFIG_FILE_DAMAGED when there is a file but nothing can be used, unless a replica is
   * to repair it.
   */
  load<T>(decode: (text: string) => T): T | null {
    const { checker, path, policy } = this
    const file = readWithBackup(this.disk, path, { ownerOnly: this.ownerOnly })
    const record = checker?.recordToLoad
    const state = stateOf(file, record, this.checksums?.mayBeApaches(path))
    let failure: Error | null = null
    let found: { used: Candidate; value: T } | null = null
    for (const used of candidatesOf(file, state, record, policy)) {
      try {
        found = { used, value: decode(used.bytes.toString(this.encoding)) }
        break
      } catch (cause) {
        const name = used.bytes === file.bytes ? path : `${path}.bak`
        failure = new ApogeeError('CONFIG_FILE_DAMAGED', `${name} cannot be decoded`, { cause })
      }
    }
    this.remember(file, state, found?.used ?? null)
    if (found === null && policy.repair === 'local' && (file.bytes ?? file.backupBytes) !== null) {
      // The record stays, so that the next start fails too.
      this.checksums?.report.found(path, state)
      const message = `neither ${path} nor ${path}.bak is usable: correct the file, restore it from a backup, or move both away to start without their content`
      throw new ApogeeError('CONFIG_FILE_DAMAGED', message, { cause: failure?.cause })
    }
    if (failure !== null && found?.used.kind === 'older') this.onError(failure)
    checker?.loaded(file, state, found?.used ?? null)
    this.checksums?.register(path, this)
    return found === null ? null : found.value
  }

  /** See CheckedFile. */
  writeBack(): void {
    if (this.recovered !== null) this.save(this.recovered)
  }

  /** Compares the file with its checksum, and rewrites it from memory if it is damaged. */
  async verify(pace: Pace): Promise<void> {
    const { checker, saves } = this
    if (checker === undefined || this.saving || checker.hasFailed) return
    // A file that is known to be damaged needs no further report.
    const isDue = this.damaged || (await checker.verify(pace, () => this.saves !== saves))
    if (!isDue || checker.record === undefined) return
    this.recovered ??= this.current
    this.reject()
    await this.rewrite()
  }

  /** Saves `text` outside the event loop. An error goes to `done` and to `onError`; the save is not repeated. */
  save(text: ConfigText, done: Done = ignore): void {
    if (this.saving) {
      this.waiting = text
      this.waitingCallbacks.push(done)
      return
    }
    this.saving = true
    this.callbacks = [done]
    if (text === this.current) this.clock.soon(() => this.finish(null))
    else this.writeNew(text)
  }

  /** Like `save`, but also replaces the .bak file. It saves twice, so that a crash has the same outcomes as in `save`. */
  saveWithCopy(text: ConfigText, done: Done): void {
    this.save(text, (error) => {
      if (error !== null) return done(error)
      this.current = null
      this.save(text, done)
    })
  }

  /** Calls `done` once no save is under way or waiting. */
  close(done: () => void): void {
    if (!this.saving) this.clock.soon(done)
    else if (this.waiting !== null) this.waitingCallbacks.push(() => done())
    else this.callbacks.push(() => done())
  }

  private remember({ bytes }: FileOnDisk, state: FileState, used: Candidate | null): void {
    const isFile = used !== null && used.bytes === bytes && used.kind !== 'older'
    const text = (): string => used!.bytes.toString(this.encoding)
    this.current = isFile && used.bytes.length <= KEPT_LENGTH_MAX ? text() : null
    this.recovered = !isFile && used !== null && this.checker !== undefined ? text() : null
    this.damaged = !isFile && (this.disk.exists(this.path) || this.checker?.record !== undefined)
    this.edit = used?.kind === 'edit' ? bytes : null
    const isAbsent = bytes === null && !isMismatch(state)
    this.outcome = { state, source: used?.kind ?? (isAbsent ? 'current' : 'none') }
  }

  private saveKept(): Promise<unknown> {
    const text = this.recovered
    return text === null ? Promise.resolve() : new Promise((done) => this.save(text, done))
  }

  private rememberCurrent(text: ConfigText): void {
    const isShort = typeof text === 'string' && text.length <= KEPT_LENGTH_MAX
    this.current = isShort ? text : null
  }

  private writeNew(text: ConfigText): void {
    const { checker, disk, path } = this
    const chunks = typeof text === 'string' ? [Buffer.from(text, this.encoding)] : text
    const exists = disk.exists(path)
    const isForeign = exists && (this.damaged || (this.outcome !== null && checker?.isForeign))
    if (isForeign && !this.damaged && versionOf(chunks) === checker?.record?.versions[0]) {
      // A table that has not changed is no reason to replace an edit.
      this.clock.soon(() => this.finish(null))
      return
    }
    const backup = exists && !isForeign ? 'previous' : 'same'
    const moves: DiskChange[] = isForeign ? this.setAside() : []
    if (backup === 'previous') moves.push({ kind: 'rename', path, to: `${path}.bak` })
    this.saves++
    this.recovered = null
    disk.apply(this.changesFor(chunks, moves), (error) => {
      if (isForeign) this.checksums?.kept.report(path)
      if (error !== null) {
        this.damaged ||= isForeign === true
        checker?.saveFailed()
        this.finish(error)
        return
      }
      this.rememberCurrent(text)
      this.damaged = false
      this.folderNamed = true
      if (checker === undefined) this.finish(null)
      else checker.saved(chunks, this.isMirrored ? 'new' : backup, () => this.finish(null))
    })
  }

  private setAside(): DiskChange[] {
    const { checksums, disk, ownerOnly, path } = this
    return checksums?.kept.changesFor(path, readIfPossible(disk, path, { ownerOnly })) ?? []
  }

  /** `moves` take the current file out of the way. Without any, it is overwritten. */
  private changesFor(chunks: readonly Buffer[], moves: readonly DiskChange[]): DiskChange[] {
    const { disk, ownerOnly, path, temporary } = this
    const write = { kind: 'replace', path: temporary, ownerOnly } as const
    // A failed sync may have lost the size of the temporary file, which only a truncation restores.
    const changes: DiskChange[] = disk.exists(temporary) ? [{ ...write, chunks: [] }] : []
    changes.push({ ...write, chunks }, ...moves, { kind: 'rename', path: temporary, to: path })
    if (this.isMirrored)
      changes.push({ ...write, chunks }, { kind: 'rename', path: temporary, to: `${path}.bak` })
    changes.push(folderSync(folderOf(path)))
    for (let at = folderOf(folderOf(path)); !this.folderNamed; at = folderOf(at)) {
      changes.push(folderSync(at))
      if (at === '/' || disk.exists(at)) break
    }
    return changes
  }

  private finish(error: DiskError | null): void {
    const callbacks = this.callbacks
    const next = this.waiting
    this.saving = false
    this.waiting = null
    if (error !== null) {
      // The content of the file is unknown after an error, so the next save must write it.
      this.current = null
      this.onError(error)
    }
    if (next !== null) {
      const nextCallbacks = this.waitingCallbacks
      this.waitingCallbacks = []
      this.save(next)
      this.callbacks.push(...nextCallbacks)
    }
    for (const callback of callbacks) callback(error)
  }

  private get temporary(): string {
    return `${this.path}.tmp`
  }
}

function ignore(): void {
  // The caller does not wait for the save; `onError` reports a failure.
}
