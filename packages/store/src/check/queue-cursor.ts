import { readInt32, readInt64 } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import { FILLER_SIZE, fileName, fileOfName, isUnit, UNIT_SIZE } from '../consume-queue/layout.ts'
import { readInto } from '../convert/source-files.ts'
import type { OpenFinding } from './findings.ts'

export interface QueueLayout {
  readonly disk: Disk
  readonly folder: string
  readonly fileSize: number
  /** The number of entries that a queue keeps in memory. */
  readonly blockUnits: number
}

/** Reads the files of one consume queue, and holds the progress of its check. Its methods throw DiskErrors. */
export class QueueCursor {
  readonly topic: string
  readonly queueId: number
  readonly folder: string
  readonly hasFolder: boolean
  /** The numbers of the queue's files, ascending. */
  readonly files: readonly number[]
  /** The first offset whose entry has not been judged. */
  next: number
  /** The log offset of the last record that matched its entry, or −1. */
  matchedPlace = -1
  /** The damaged ranges of this queue. */
  readonly damaged: OpenFinding[] = []
  /** The entry that `read` has read. `place` is its commit log offset. */
  place = 0
  size = 0
  code = 0
  private readonly layout: QueueLayout
  private block: Buffer | null = null
  private blockFrom = 0
  private blockTo = 0

  constructor(layout: QueueLayout, topic: string, queueId: number) {
    this.layout = layout
    this.topic = topic
    this.queueId = queueId
    this.folder = `${layout.folder}/${topic}/${queueId}`
    this.hasFolder =
      layout.disk.stat(`${layout.folder}/${topic}`)?.isFolder === true &&
      layout.disk.stat(this.folder)?.isFolder === true
    const names = this.hasFolder ? layout.disk.list(this.folder) : []
    this.files = names.map((name) => fileOfName(name, layout.fileSize)).filter((file) => file >= 0)
    this.next = this.startOf(this.files[0] ?? 0)
  }

  get isFiller(): boolean {
    return this.size === FILLER_SIZE
  }

  fileOf(offset: number): number {
    return Math.floor((offset * UNIT_SIZE) / this.layout.fileSize)
  }

  startOf(file: number): number {
    return (file * this.layout.fileSize) / UNIT_SIZE
  }

  pathOf(file: number): string {
    return `${this.folder}/${fileName(file, this.layout.fileSize)}`
  }

  /** Returns false if the queue has no entry at `offset`. Missing and unreadable bytes count as zeros. */
  read(offset: number): boolean {
    if (offset < this.blockFrom || offset >= this.blockTo) this.load(offset)
    const block = this.block!
    const at = (offset - this.blockFrom) * UNIT_SIZE
    this.place = readInt64(block, at)
    this.size = readInt32(block, at + 8)
    this.code = readInt64(block, at + 12)
    return isUnit(block, at)
  }

  /** Returns `units` entries of one file. */
  readBlock(offset: number, units: number): Buffer {
    return this.fill(Buffer.alloc(units * UNIT_SIZE), offset)
  }

  private load(offset: number): void {
    const { blockUnits } = this.layout
    // A slice of Node's pool would keep the whole pool alive.
    this.block = this.fill(this.block ?? Buffer.allocUnsafeSlow(blockUnits * UNIT_SIZE), offset)
    this.blockFrom = offset
    this.blockTo = Math.min(offset + blockUnits, this.startOf(this.fileOf(offset) + 1))
  }

  private fill(block: Buffer, offset: number): Buffer {
    const file = this.fileOf(offset)
    if (!this.files.includes(file)) return block.fill(0)
    try {
      return readInto(
        this.layout.disk,
        this.pathOf(file),
        (offset - this.startOf(file)) * UNIT_SIZE,
        block,
      )
    } catch (error) {
      if (!isBadPlace(error)) throw error
      return block.fill(0)
    }
  }
}
