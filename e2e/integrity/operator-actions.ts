// An operator's actions on the entries of a stopped store, on a simulated or a real disk.
import { applyNow, type Disk } from '@apogee/env'
import { prepareFolders, removeTree } from '@apogee/store'

/** Apart from these two, an entry is a name in the root of the store. */
export const OLDEST_LOG_FILE = 'the oldest log file'
export const NEWEST_LOG_FILE = 'the newest log file'
/** The setting of a group that an edit of `config` changes, and its new value. */
export const EDIT = { from: /"retryMaxTimes":\s*7/ as RegExp, to: '"retryMaxTimes":9' } as const

export const ACTION_KINDS = ['hide', 'restore', 'copy', 'edit'] as const

/**
 * Each action moves the entry aside. `restore` replaces it with its backup, and `copy` with a copy. `edit` also changes a
 * table in the copy of `config`.
 */
export interface Action {
  readonly kind: (typeof ACTION_KINDS)[number]
  readonly entry: string
}

export class Operator {
  private readonly disk: () => Disk
  private readonly root: string
  private readonly moved: { path: string; aside: string }[] = []

  /** A simulated machine has a new disk object after each boot. */
  constructor(disk: () => Disk, root: string) {
    this.disk = disk
    this.root = root
  }

  backUp(): void {
    this.copy(this.root, `${this.root}.backup`)
  }

  perform({ entry, kind }: Action): void {
    const { root } = this
    const name = this.nameOf(entry)
    const [path, aside] = [`${root}/${name}`, `${root}.aside-${this.moved.length}`]
    this.move(path, aside)
    this.moved.push({ path, aside })
    if (kind !== 'hide') this.copy(kind === 'restore' ? `${root}.backup/${name}` : aside, path)
    if (kind !== 'edit' || entry !== 'config') return
    const table = `${path}/subscriptionGroup.json`
    this.write(table, Buffer.from(this.read(table).toString().replace(EDIT.from, EDIT.to)))
  }

  /** Puts the original entries back, in place of whatever the broker has made of them. */
  putBack(): void {
    for (const { aside, path } of this.moved.splice(0).reverse()) {
      removeTree(this.disk(), path)
      this.move(aside, path)
    }
  }

  /** The remedy for STORE_COPY_INCOMPLETE and STORE_LOG_MISSING. */
  emptyAbortFile(): void {
    this.write(`${this.root}/abort`, Buffer.alloc(0))
  }

  private nameOf(entry: string): string {
    if (entry !== OLDEST_LOG_FILE && entry !== NEWEST_LOG_FILE) return entry
    const names = this.disk().list(`${this.root}/commitlog`)
    return `commitlog/${names.at(entry === OLDEST_LOG_FILE ? 0 : -1)}`
  }

  private move(from: string, to: string): void {
    if (this.disk().exists(from)) this.disk().rename(from, to)
  }

  private copy(from: string, to: string): void {
    const disk = this.disk()
    const stat = disk.stat(from)
    if (stat === null) return
    if (!stat.isFolder) return this.write(to, this.read(from))
    prepareFolders(disk, [to])
    for (const name of disk.list(from)) {
      // The owner of the lock is no regular file.
      if (name !== 'lock.owner') this.copy(`${from}/${name}`, `${to}/${name}`)
    }
  }

  private read(path: string): Buffer {
    const file = this.disk().open(path)
    const bytes = Buffer.alloc(file.size())
    file.readNow(bytes, 0, bytes.length, 0)
    file.close()
    return bytes
  }

  private write(path: string, bytes: Buffer): void {
    applyNow(this.disk(), [{ kind: 'replace', path, chunks: bytes.length > 0 ? [bytes] : [] }])
  }
}
