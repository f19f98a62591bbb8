import type { Prng } from '@apogee/base'
import { applyNow } from '../apply-now.ts'
import { DiskFailure, diskFailure } from '../failures.ts'
import { listedNames } from '../foreign-names.ts'
import type { Clock, Disk, DiskChange, DiskFile, DiskPiece, Done, OpenOptions } from '../ports.ts'
import { SimClock } from './clock.ts'
import { type CrashChoice, crashVariant } from './crash.ts'
import { Device } from './device.ts'
import { DiskEngine, type DiskLatency, type DiskStep, type InFlight } from './disk-engine.ts'
import type { DiskFaults } from './disk-faults.ts'
import { SimDiskFile } from './disk-file.ts'
import { DiskState } from './disk-state.ts'
import { applyInFlight, writePieces } from './in-flight.ts'
import { Inode } from './inode.ts'
import { Folder, folderOf, normalPath } from './name-tree.ts'
import { Volume, type VolumeLimits } from './volume.ts'
import { checkWindowsPath, checkWindowsRename } from './windows-rules.ts'

export interface SimDiskOptions {
  clock: Clock
  prng: Prng
  /** Bytes. Default 1 TiB. */
  capacity?: number
  latency?: Partial<DiskLatency>
  /** Whether names that differ only in case are the same file, which keeps its first spelling, as on a Mac. */
  ignoresCase?: boolean
  /** Applies the rules of `Disk.isWindows`, and ignores case. Files still have holes. */
  isWindows?: boolean
}

const LATENCY: DiskLatency = {
  readMs: [0.05, 0.5],
  writeMs: [0.02, 0.3],
  syncMs: [0.3, 3],
  writeManyMs: [0.5, 5],
}

/**
 * A disk in memory that knows which data is durable. Reads see everything that was written. `crash` returns a new disk
 * with what a power cut, or the end of the process, may have left:
 * - each unsynced sector is new, old, torn or garbled
 * - the file has one of the sizes it had since its last sync
 * - the changes of a folder's names since its last sync are there up to some point
 * - any part of the writes under way is there
 *
 * As in POSIX, the name of a new folder is durable only after a sync of its parent folder.
 *
 * A failed sync loses its pages for good: reads return the new content, no later sync writes it, and a crash brings back
 * the old content.
 */
export class SimDisk implements Disk {
  readonly isWindows: boolean
  private readonly options: SimDiskOptions
  private readonly engine: DiskEngine
  private readonly locks = new Set<string>()
  /** When the last `writeMany` under way ends. The next one starts then, because these calls run one after the other. */
  private manyEndMs = 0

  constructor(options: SimDiskOptions, state?: DiskState) {
    this.options = options
    this.isWindows = options.isWindows ?? false
    const content = state ?? new DiskState(new Device(options.capacity ?? 2 ** 40))
    const latency = { ...LATENCY, ...options.latency }
    this.engine = new DiskEngine(options.clock, options.prng, content, latency)
  }

  /** Gives this disk a bandwidth, an IOPS limit, a page cache and a limited number of threads, until the next crash. */
  limit(limits: VolumeLimits): Volume {
    this.engine.volume = new Volume(limits, this.engine.clock)
    return this.engine.volume
  }

  open(path: string, options: OpenOptions = {}): DiskFile {
    const name = this.nameOf(path)
    const call = this.engine.callNow('open', name)
    let node = this.engine.state.find(name)
    if (node instanceof Folder) throw new DiskFailure('EISDIR', 'open', name)
    if (node === undefined) {
      if (options.create !== true) throw this.missing('open', name)
      if (this.isWindows) checkWindowsPath('open', name)
      this.engine.modifiesNow('open', name)
      this.makeFolders('open', folderOf(name), name)
      node = this.create(name)
    }
    if (node.size < (options.size ?? 0)) node.setSize(options.size ?? 0)
    const file = new SimDiskFile(name, this.engine, node)
    this.engine.finish(call)
    return file
  }

  exists(path: string): boolean {
    this.engine.checkOn('exists', path)
    return this.engine.state.find(this.nameOf(path)) !== undefined
  }

  list(folder: string): string[] {
    const name = this.nameOf(folder)
    this.engine.callNow('list', name)
    const node = this.engine.state.find(name)
    if (node === undefined) return this.nothing('list', name, [])
    if (node instanceof Inode) throw new DiskFailure('ENOTDIR', 'list', name)
    return listedNames(node.children.keys())
  }

  stat(
    path: string,
  ): { size: number; allocated: number; modifiedMs: number; isFolder: boolean } | null {
    this.engine.checkOn('stat', path)
    const node = this.engine.state.find(this.nameOf(path))
    if (node === undefined) return null
    if (node instanceof Folder) return { size: 4096, allocated: 0, modifiedMs: 0, isFolder: true }
    const { size, allocated, modifiedMs } = node
    return { size, allocated, modifiedMs, isFolder: false }
  }

  makeFolder(folder: string): void {
    const name = this.nameOf(folder)
    const call = this.engine.callNow('makeFolder', name)
    if (this.isWindows) checkWindowsPath('makeFolder', name)
    this.makeFolders('makeFolder', name, name)
    this.engine.finish(call)
  }

  rename(from: string, to: string): void {
    const [source, target] = [this.nameOf(from), this.nameOf(to)]
    const call = this.engine.callNow('rename', source)
    this.checkParent('rename', source)
    this.checkParent('rename', target)
    const moved = this.engine.state.find(source)
    if (moved === undefined) throw this.missing('rename', source)
    if (target.startsWith(`${source}/`)) throw new DiskFailure('EINVAL', 'rename', target)
    if (source.startsWith(`${target}/`)) throw new DiskFailure('ENOTEMPTY', 'rename', target)
    this.checkReplace(moved, target)
    if (this.isWindows) checkWindowsRename(this.engine.state, source, target)
    if (source !== target) this.engine.state.rename(source, target)
    this.engine.finish(call)
  }

  remove(path: string): void {
    const name = this.nameOf(path)
    const call = this.engine.callNow('remove', name)
    const node = this.engine.state.find(name)
    if (node === undefined) return this.nothing('remove', name, undefined)
    if (node instanceof Folder && listedNames(node.children.keys()).length > 0) {
      throw new DiskFailure('ENOTEMPTY', 'remove', name)
    }
    this.removeAll(name)
    this.engine.finish(call)
  }

  syncDirectory(folder: string): void {
    if (this.isWindows) return
    const name = this.nameOf(folder)
    const call = this.engine.callNow('syncDirectory', name)
    const node = this.engine.state.find(name)
    if (node === undefined) throw this.missing('syncDirectory', name)
    if (node instanceof Inode) throw new DiskFailure('ENOTDIR', 'syncDirectory', name)
    this.engine.state.syncFolder(name)
    this.engine.finish(call)
  }

  space(path: string): { total: number; free: number } {
    this.engine.checkOn('space', path)
    const { capacity, foreign, used } = this.engine.state.device
    return { total: capacity + foreign, free: Math.max(0, capacity - used) }
  }

  writeMany(pieces: readonly DiskPiece[], options: { sync: boolean }, done: Done): void {
    const engine = this.engine
    const copies = pieces.map((piece) => ({ ...piece, bytes: new Uint8Array(piece.bytes) }))
    const inFlight: InFlight = { kind: 'writeMany', pieces: copies, sync: options.sync }
    engine.inFlight.add(inFlight)
    const call = engine.start('writeMany', pieces[0]?.path ?? '/')
    const bytes = copies.reduce((sum, piece) => sum + piece.bytes.length, 0)
    const queuedMs = options.sync ? (engine.volume?.transfer(bytes) ?? 0) : 0
    this.queueMany(call.delayMs + queuedMs, () => {
      engine.inFlight.delete(inFlight)
      const error =
        engine.failure(call, call.path) ??
        engine.offLoop(() => writePieces(this, copies, options.sync))
      engine.finish(call)
      done(error)
    })
    engine.record('started', call)
  }

  /** A fault that stalls one of the calls of a change delays the next change, or `done`. */
  apply(changes: readonly DiskChange[], done: Done): void {
    const { engine } = this
    const next = (index: number): void => {
      const change = changes[index]
      if (change === undefined) return done(null)
      const stalledBeforeMs = engine.stalledMs
      try {
        engine.offLoop(() => applyNow(this, [change]))
      } catch (error) {
        return done(diskFailure(error, change.kind, change.path))
      }
      const tookMs = engine.draw(change.kind === 'replace' ? 'sync' : 'write')
      const delayMs = tookMs + engine.stalledMs - stalledBeforeMs
      const durationMs = (volume: Volume): number => volume.transfer(0) + delayMs
      engine.onThread('pool', delayMs, durationMs, () => next(index + 1))
    }
    const call = engine.start('apply', changes[0]?.path ?? '/')
    const refusal = engine.failure(call, call.path)
    engine.later(call.delayMs, () => (refusal === null ? next(0) : done(refusal)))
  }

  private queueMany(delayMs: number, task: () => void): void {
    const nowMs = this.engine.clock.monotonicMs()
    this.manyEndMs = Math.max(nowMs, this.manyEndMs) + delayMs
    this.engine.later(this.manyEndMs - nowMs, task)
  }

  lock(path: string): { release(): void } | null {
    const name = this.nameOf(path)
    if (this.locks.has(name)) return null
    const file = this.open(name, { create: true })
    try {
      if (file.size() === 0) {
        file.writeNow(Buffer.from('lock'), 0)
        file.syncNow()
      }
    } finally {
      file.close()
    }
    this.locks.add(name)
    let held = true
    return {
      release: (): void => {
        if (held) this.locks.delete(name)
        held = false
      },
    }
  }

  bootId(): string {
    return `boot-${this.engine.state.device.boots}`
  }

  // Methods with which a test manipulates or inspects the disk.

  /** The planned faults. `faults.calls` is the number of calls made so far. */
  get faults(): DiskFaults {
    return this.engine.faults
  }

  /** Calls `listener` for each synchronous call that modifies the file system, and so can block the event loop. */
  onBlockingWrite(listener: (kind: string, path: string) => void): void {
    this.engine.onBlockingWrite = listener
  }

  /** Bytes taken on the device, in pages of 4 KiB that were written. */
  get used(): number {
    return this.engine.state.device.used
  }

  /** `foreign`: bytes that other programs have taken on the device, in addition. */
  setCapacity(bytes: number, foreign = 0): void {
    this.engine.state.device.capacity = bytes
    this.engine.state.device.foreign = foreign
  }

  /** Flips the bits of `mask` in one byte. The change is durable and no call reports it. */
  corrupt(path: string, position: number, mask: number): void {
    const node = this.engine.state.find(this.nameOf(path))
    if (node instanceof Inode) node.corrupt(position, mask)
  }

  /** Replaces the content of a file in place, as a faulty device does: durably, and without a new modification time. */
  overwrite(path: string, bytes: Uint8Array): void {
    const name = this.nameOf(path)
    const node = this.engine.state.find(name)
    if (!(node instanceof Inode)) throw this.missing('overwrite', name)
    node.setSize(bytes.length)
    node.write(bytes, 0)
    node.synced(node.startSync())
  }

  /** Returns the whole content of every file, by path. Only for small disks. */
  contents(): Map<string, Uint8Array> {
    const contents = new Map<string, Uint8Array>()
    for (const [path, inode] of this.engine.state.files()) {
      const bytes = new Uint8Array(inode.size)
      inode.read(bytes, 0, bytes.length, 0)
      contents.set(path, bytes)
    }
    return contents
  }

  /** Starts a recording. Each later change becomes a step for `crashImages`. */
  startRecording(): void {
    this.engine.recording = true
  }

  get steps(): readonly DiskStep[] {
    return this.engine.steps
  }

  /**
   * Stops the disk: calls under way never complete and new calls fail with ENODEV, so no code of the crashed process goes
   * on.
   */
  powerOff(): void {
    this.engine.isOff = true
  }

  /**
   * Returns the disk as it may be after a crash at this moment. This disk does not change; call `powerOff` when the crash
   * is meant to end it.
   */
  crash(choice: CrashChoice, clock: Clock = this.options.clock): SimDisk {
    const options = { ...this.options, clock, prng: choice.prng.fork() }
    return crashDisk(this.engine.state, [...this.engine.inFlight], choice, options)
  }

  /**
   * Returns `count` disks as a crash right after step `step` may leave them, each with its own clock. The first three are
   * fixed (everything unsynced lost, everything kept, process killed), the others are random.
   */
  crashImages(step: number, prng: Prng, count: number): SimDisk[] {
    const { state, inFlight } = this.engine.steps[step]!
    const images: SimDisk[] = []
    for (let i = 0; i < count; i++) {
      const choice = crashVariant(i, prng, state.device.lastWrite)
      const options = { ...this.options, clock: new SimClock(), prng: prng.fork() }
      images.push(crashDisk(state, inFlight, choice, options))
    }
    return images
  }

  /** Returns the canonical form of a path, in the spelling of the names that exist. */
  private nameOf(path: string): string {
    const normal = normalPath(path)
    if (this.options.ignoresCase !== true && !this.isWindows) return normal
    let spelled = ''
    for (const name of normal.slice(1).split('/')) {
      const folder = this.engine.state.find(spelled || '/')
      const names = folder instanceof Folder ? [...folder.children.keys()] : []
      spelled += `/${names.find((one) => one.toLowerCase() === name.toLowerCase()) ?? name}`
    }
    return spelled
  }

  private removeAll(name: string): void {
    const node = this.engine.state.find(name)
    if (node instanceof Folder)
      for (const child of node.children.keys()) this.removeAll(`${name}/${child}`)
    this.engine.state.remove(name)
  }

  private create(name: string): Inode {
    const inode = this.engine.state.createFile(name)
    inode.modifiedMs = this.engine.clock.wallMs()
    return inode
  }

  private makeFolders(call: string, name: string, path: string): void {
    const node = this.engine.state.find(name)
    if (node instanceof Folder) return
    if (node instanceof Inode) {
      throw new DiskFailure(name === path ? 'EEXIST' : 'ENOTDIR', call, path)
    }
    this.makeFolders(call, folderOf(name), path)
    this.engine.state.makeFolder(name)
  }

  /** Returns ENOENT, or ENOTDIR when the path leads through a file. */
  private missing(call: string, name: string): DiskFailure {
    let folder = folderOf(name)
    while (folder !== '/' && this.engine.state.find(folder) === undefined) folder = folderOf(folder)
    const blocked = this.engine.state.find(folder) instanceof Inode
    return new DiskFailure(blocked ? 'ENOTDIR' : 'ENOENT', call, name)
  }

  /** Returns `result` for a missing name; throws ENOTDIR when the path leads through a file. */
  private nothing<T>(call: string, name: string, result: T): T {
    const failure = this.missing(call, name)
    if (failure.code === 'ENOTDIR') throw failure
    return result
  }

  private checkParent(call: string, name: string): void {
    const parent = this.engine.state.find(folderOf(name))
    if (!(parent instanceof Folder)) throw this.missing(call, name)
  }

  private checkReplace(moved: Folder | Inode, target: string): void {
    const replaced = this.engine.state.find(target)
    if (replaced === undefined || replaced === moved) return
    if (replaced instanceof Folder) {
      if (moved instanceof Inode) throw new DiskFailure('EISDIR', 'rename', target)
      if (replaced.children.size > 0) throw new DiskFailure('ENOTEMPTY', 'rename', target)
    } else if (moved instanceof Folder) {
      throw new DiskFailure('ENOTDIR', 'rename', target)
    }
  }
}

function crashDisk(
  from: DiskState,
  inFlight: readonly InFlight[],
  choice: CrashChoice,
  options: SimDiskOptions,
): SimDisk {
  const state = from.copy()
  const disk = new SimDisk(options, state)
  applyInFlight(disk, state, inFlight, choice)
  state.crash(choice)
  if (choice.mode === 'power') state.device.boots++
  // Make a new disk, because applyInFlight() has made calls on this one, and they would count for the faults of a test.
  return new SimDisk(options, state)
}
