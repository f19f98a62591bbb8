import {
  type Disk,
  type DiskChange,
  type DiskError,
  type DiskFile,
  type DiskLock,
  type DiskPiece,
  type Done,
  NamePlaces,
  type OpenOptions,
} from '@apogee/env'

/**
 * Returns a disk on which consumequeue/<topic> is a separate folder for each topic, also if the file system ignores case.
 * A replica cannot refuse a name, so colliding names are kept apart instead. Usually the result is `disk` itself.
 * Throws a DiskError.
 */
export function topicDisk(disk: Disk, root: string): Disk {
  const folder = `${root}/consumequeue`
  const places = NamePlaces.of(disk, folder)
  return places === null ? disk : new TopicDisk(disk, folder, places)
}

class TopicDisk implements Disk {
  private readonly disk: Disk
  private readonly folder: string
  private readonly places: NamePlaces

  constructor(disk: Disk, folder: string, places: NamePlaces) {
    this.disk = disk
    this.folder = folder
    this.places = places
    // Reads the places now, so that no asynchronous call throws.
    places.folders()
  }

  open(path: string, options?: OpenOptions): DiskFile {
    return this.disk.open(this.placed(path, options?.create === true), options)
  }

  exists(path: string): boolean {
    return this.disk.exists(this.placed(path))
  }

  list(folder: string): string[] {
    return folder === this.folder ? this.places.list() : this.disk.list(this.placed(folder))
  }

  stat(path: string): ReturnType<Disk['stat']> {
    return this.disk.stat(this.placed(path))
  }

  makeFolder(folder: string): void {
    this.disk.makeFolder(this.placed(folder, true))
  }

  rename(from: string, to: string): void {
    this.disk.rename(this.placed(from), this.placed(to, true))
  }

  remove(path: string): void {
    this.disk.remove(this.placed(path))
    this.removed(path)
  }

  syncDirectory(folder: string): void {
    for (const path of this.toSync(folder)) this.disk.syncDirectory(path)
  }

  space(path: string): { total: number; free: number } {
    return this.disk.space(path)
  }

  writeMany(pieces: readonly DiskPiece[], options: { sync: boolean }, done: Done): void {
    const placed = pieces.map((piece) => ({ ...piece, path: this.placed(piece.path, true) }))
    this.disk.writeMany(placed, options, done)
  }

  apply(changes: readonly DiskChange[], done: Done, isUrgent?: boolean): void {
    const placed = changes.flatMap((change): DiskChange[] => {
      const { kind, path } = change
      if (kind === 'syncDirectory') return this.toSync(path).map((one) => ({ kind, path: one }))
      if (kind === 'rename')
        return [{ kind, path: this.placed(path), to: this.placed(change.to, true) }]
      return [{ ...change, path: this.placed(path, kind === 'replace') }]
    })
    const ended = (error: DiskError | null): void => {
      for (const { kind, path } of changes)
        if (error === null && kind === 'remove') this.removed(path)
      done(error)
    }
    this.disk.apply(placed, ended, isUrgent)
  }

  lock(path: string): DiskLock | null {
    return this.disk.lock(path)
  }

  bootId(): string | null {
    return this.disk.bootId()
  }

  fileId(path: string): string | null {
    return this.disk.fileId?.(this.placed(path)) ?? null
  }

  private placed(path: string, creates = false): string {
    const topic = this.topicOf(path)
    if (topic === null) return path
    const place = creates ? this.places.claim(topic) : this.places.find(topic)
    return place + path.slice(this.folder.length + 1 + topic.length)
  }

  private toSync(folder: string): string[] {
    return folder === this.folder ? this.places.folders() : [this.placed(folder)]
  }

  private removed(path: string): void {
    const topic = this.topicOf(path)
    if (topic !== null && path === `${this.folder}/${topic}`) this.places.release(topic)
  }

  private topicOf(path: string): string | null {
    if (!path.startsWith(`${this.folder}/`)) return null
    return path.slice(this.folder.length + 1).split('/', 1)[0]!
  }
}
