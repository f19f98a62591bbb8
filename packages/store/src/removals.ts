import type { Disk, DiskError, Done } from '@apogee/env'
import { folderOf, folderSync, removalOf } from './folders.ts'

/**
 * Files and folders that are no longer in use. They are removed durably, in order and outside the event loop. A path whose
 * removal fails stays pending, and so do the later files of its folder, because a sequence of files must have no gap.
 */
export class Removals {
  readonly pending: Set<string> = new Set()
  private readonly disk: Disk
  private readonly failed: (error: DiskError, path: string) => void
  /** The callbacks of the pass that is under way. */
  private waiting: (() => void)[] | null = null

  /** Runs before each removal, which waits for `then` and fails with its error. */
  prepare: (path: string, then: Done) => void = (_path, then) => then(null)

  constructor(disk: Disk, failed: Removals['failed']) {
    this.disk = disk
    this.failed = failed
  }

  get isRunning(): boolean {
    return this.waiting !== null
  }

  /** Tries each pending path once, also those that are added meanwhile. Calls `done` at once if there is none. */
  run(done?: () => void): void {
    const { isRunning } = this
    this.waiting ??= []
    if (done !== undefined) this.waiting.push(done)
    if (!isRunning) this.next(this.pending.values(), new Set())
  }

  private next(paths: IterableIterator<string>, failedFolders: Set<string>): void {
    for (const path of paths) {
      const folder = folderOf(path)
      const ended = (error: DiskError | null): void => {
        if (error === null) this.pending.delete(path)
        else {
          failedFolders.add(folder)
          this.failed(error, path)
        }
      }
      try {
        if (failedFolders.has(folder) && !this.disk.stat(path)?.isFolder) continue
        const changes = removalOf(this.disk, path)
        // A retry for a file inside the folder must not remove a later file of the same name.
        for (const inside of changes.slice(0, -1)) this.pending.delete(inside.path)
        if (this.disk.exists(folder)) changes.push(folderSync(folder))
        const done: Done = (error) => {
          ended(error)
          this.next(paths, failedFolders)
        }
        this.prepare(path, (error) =>
          error === null ? this.disk.apply(changes, done) : done(error),
        )
        return
      } catch (error) {
        ended(error as DiskError)
      }
    }
    const waiting = this.waiting!
    this.waiting = null
    for (const done of waiting) done()
  }
}
