import { crc32 } from 'node:zlib'
import { QueueSums } from './queue-sums.ts'
import type { SumsTable } from './sums-table.ts'

// The file `apogee.queues` is a series of frames. The first has all entries, and each later one those that have changed.
// A number is a big-endian double.
//
//   frame   u32 CRC-32 of the rest │ number: bytes of the entries │ number: sequence │ number: units per file │ entries
//   entry   u16 topic size │ topic │ queueId │ start │ checkedFrom │ firstPlace │ end │ kept │ count │ count numbers
//
// A topic size of 0 repeats the topic of the previous entry. The block numbers of an entry replace the earlier ones from
// index `kept` on. An `end` of 0 removes the entry.

const NUMBER = 8
const HEAD_SIZE = 4 + 3 * NUMBER
const FIELDS = 7
const CHUNK_SIZE = 64 << 10

/** Collects entries in buffers of limited size. */
export class EntryWriter {
  bytes = 0
  private readonly full: Buffer[] = []
  private chunk: Buffer = Buffer.alloc(0)
  private used = 0
  private topic = ''

  /** Adds an entry with its block numbers from index `kept` on. */
  add(sums: QueueSums, kept: number): void {
    const { blocks, checkedFrom, end, firstPlace, queueId, start, topic } = sums
    const topicSize = topic === this.topic ? 0 : Buffer.byteLength(topic)
    const count = blocks.length - kept
    const chunk = this.room(2 + topicSize + (FIELDS + count) * NUMBER)
    let at = chunk.writeUInt16BE(topicSize, this.used)
    if (topicSize > 0) at += chunk.write(topic, at)
    for (const value of [queueId, start, checkedFrom, firstPlace, end, kept, count]) {
      at = chunk.writeDoubleBE(value, at)
    }
    for (let i = kept; i < blocks.length; i++) at = chunk.writeDoubleBE(blocks[i]!, at)
    this.bytes += at - this.used
    this.used = at
    this.topic = topic
  }

  frame(sequence: number, unitsPerFile: number): Buffer[] {
    const entries = [...this.full, this.chunk.subarray(0, this.used)]
    const head = Buffer.alloc(HEAD_SIZE)
    head.writeDoubleBE(this.bytes, 4)
    head.writeDoubleBE(sequence, 4 + NUMBER)
    head.writeDoubleBE(unitsPerFile, 4 + 2 * NUMBER)
    const parts = entries.filter((part) => part.length > 0)
    head.writeUInt32BE(parts.reduce((crc, part) => crc32(part, crc), crc32(head.subarray(4))))
    return [head, ...parts]
  }

  private room(size: number): Buffer {
    if (this.used + size <= this.chunk.length) return this.chunk
    this.full.push(this.chunk.subarray(0, this.used))
    this.chunk = Buffer.allocUnsafe(Math.max(size, Math.min(CHUNK_SIZE, 1024 + this.bytes)))
    this.used = 0
    return this.chunk
  }
}

export interface Frame {
  readonly sequence: number
  readonly unitsPerFile: number
  readonly entries: Buffer
  /** The position in the file behind the frame. */
  readonly end: number
}

/** Returns the frames up to the first one that is torn or damaged. */
export function framesOf(file: Buffer): Frame[] {
  const frames: Frame[] = []
  for (let at = 0; at + HEAD_SIZE <= file.length; ) {
    const size = file.readDoubleBE(at + 4)
    const end = at + HEAD_SIZE + size
    if (!Number.isSafeInteger(size) || size < 0 || end > file.length) break
    if (crc32(file.subarray(at + 4, end)) !== file.readUInt32BE(at)) break
    const sequence = file.readDoubleBE(at + 4 + NUMBER)
    const unitsPerFile = file.readDoubleBE(at + 4 + 2 * NUMBER)
    frames.push({ sequence, unitsPerFile, entries: file.subarray(at + HEAD_SIZE, end), end })
    at = end
  }
  return frames
}

export function applyFrame({ entries }: Frame, table: SumsTable): void {
  const words = new DataView(entries.buffer, entries.byteOffset, entries.length)
  let topic = ''
  let at = 0
  const next = (): number => {
    at += NUMBER
    return words.getFloat64(at - NUMBER)
  }
  while (at < entries.length) {
    const topicSize = words.getUint16(at)
    if (topicSize > 0) topic = entries.toString('utf8', at + 2, at + 2 + topicSize)
    at += 2 + topicSize
    const sums = new QueueSums(topic, next() | 0, integer(next()), integer(next()))
    sums.firstPlace = integer(next())
    sums.end = integer(next())
    const kept = next()
    const count = next()
    if (kept === 0 && count === 2) sums.blocks = [next(), next()]
    else {
      if (kept > 0) sums.blocks = table.get(topic, sums.queueId)?.blocks ?? []
      sums.blocks.length = kept
      for (let i = 0; i < count; i++) sums.blocks.push(next())
    }
    if (sums.end === 0) table.unset(topic, sums.queueId)
    else table.set(sums)
  }
}

/** Lets V8 store a small number without a box. */
function integer(value: number): number {
  return value === (value | 0) ? value | 0 : value
}
