// The files of one store, as an operator or a faulty disk changes them, and as the oracle reads them.
import { applyNow } from '@apogee/env'
import type { SimDisk } from '@apogee/env/sim'
import {
  endsWithTrailer,
  inspectRecord,
  isSystemTopic,
  RECORD_OK,
  RecordView,
  trailerHolds,
} from '@apogee/protocol'
import { prepareFolders, readWhole, removeTree } from '@apogee/store'

export const ROOT = '/store'
/** The name with which the body of each message begins. */
const NAME = /^<(m\d+)>/
/** The first three bytes of the magic numbers of records. */
const MAGIC = Buffer.from([0xda, 0xa3, 0x20])

export interface StoredMessage {
  readonly name: string
  readonly path: string
  readonly position: number
  /** Whether the record is in a system topic, from which the broker later delivers a copy. */
  readonly isWaiting: boolean
}

export class Volume {
  readonly disk: SimDisk

  constructor(disk: SimDisk) {
    this.disk = disk
  }

  /** The paths of the commit log files, oldest first. */
  get logFiles(): string[] {
    return this.filesIn(`${ROOT}/commitlog`).filter((path) => /\/\d{20}$/.test(path))
  }

  filesIn(path: string): string[] {
    const stat = this.disk.stat(path)
    if (stat?.isFolder !== true) return stat === null ? [] : [path]
    return this.disk.list(path).flatMap((name) => this.filesIn(`${path}/${name}`))
  }

  read(path: string): Buffer {
    return readWhole(this.disk, path, { readOnly: true }) ?? Buffer.alloc(0)
  }

  write(path: string, bytes: Buffer): void {
    prepareFolders(this.disk, [path.slice(0, path.lastIndexOf('/')) || '/'])
    applyNow(this.disk, [{ kind: 'replace', path, chunks: bytes.length > 0 ? [bytes] : [] }])
  }

  remove(path: string): void {
    removeTree(this.disk, path)
  }

  move(from: string, to: string): void {
    this.remove(to)
    if (this.disk.exists(from)) this.disk.rename(from, to)
  }

  /** Replaces a file or folder with the one that `source` has there. */
  copyFrom(source: Volume, path: string): void {
    this.remove(path)
    for (const file of source.filesIn(path)) this.write(file, source.read(file))
  }

  /** Returns the intact records of the applications' messages in these files, wherever they begin. */
  messagesIn(paths: readonly string[]): StoredMessage[] {
    const found: StoredMessage[] = []
    const view = new RecordView()
    for (const path of paths) {
      const bytes = this.read(path)
      for (let at = bytes.indexOf(MAGIC, 4); at >= 0; at = bytes.indexOf(MAGIC, at + 1)) {
        const position = at - 4
        if (inspectRecord(bytes, position, bytes.length, view) !== RECORD_OK) continue
        const end = position + view.totalSize
        if (!endsWithTrailer(bytes, end) || !trailerHolds(bytes, position, end)) continue
        // A misdirected write leaves a record at a place where no broker can use it.
        const start = path.includes('/commitlog/') ? Number(path.slice(-20)) : null
        if (start !== null && view.physicalOffset !== start + position) continue
        const name = NAME.exec(bytes.toString('latin1', view.bodyStart, view.bodyStart + 12))?.[1]
        const isWaiting = isSystemTopic(bytes.toString('latin1', view.topicStart, view.topicEnd))
        if (name !== undefined) found.push({ name, path, position, isWaiting })
      }
    }
    return found
  }
}
