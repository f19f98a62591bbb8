import { readInt64 } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { isFileName, isUnit, queueOfName, UNIT_SIZE } from '../consume-queue/layout.ts'
import { type Conversion, isLive } from './conversion.ts'
import type { QueueState } from './conversion-state.ts'
import { readInto, withFile } from './source-files.ts'
import type { SourceCursor } from './source-log.ts'
import { savedIndexOf } from './source-member.ts'

/** The next queue offset, and the log offsets of message 0 and of the last message, or −1. */
export type SourceQueue = Readonly<{ end: number; first: number; last: number }>

/** The old consume queues, which alone show where expired queues end, and which records belong to deleted topics. */
export class SourceQueues {
  readonly topics: Map<string, Map<number, SourceQueue>> = new Map()
  readonly crashed: boolean
  /** Records up to this log offset, or up to this store time, were added to their queues. */
  readonly dispatched: number = -1
  private readonly dispatchedMs: number = -1

  /** `index` is that of the last converted entry. */
  constructor(work: Conversion, { index }: SourceCursor) {
    const { disk, source } = work
    const { root } = source
    for (const topic of disk.list(`${root}/consumequeue`)) {
      const folder = `${root}/consumequeue/${topic}`
      if (!disk.stat(folder)?.isFolder) continue
      const ids = disk.list(folder).filter((name) => queueOfName(name) >= 0)
      const queues = new Map(ids.map((id) => [Number(id), readQueue(disk, `${folder}/${id}`)]))
      for (const { last } of queues.values()) this.dispatched = Math.max(this.dispatched, last)
      this.topics.set(topic, queues)
    }
    this.crashed = !isLive(work) && disk.exists(`${root}/abort`)
    if (this.crashed || this.dispatched < 0 || !disk.exists(`${root}/checkpoint`)) return
    // An uncommitted record is in no queue yet, but can have the same store time as the last dispatched one.
    if (index > (savedIndexOf(disk, source) ?? index)) return
    this.dispatchedMs = readInt64(readInto(disk, `${root}/checkpoint`, 8, Buffer.alloc(8)), 0)
  }

  /** Deleting a topic removes its queues, but leaves its records in the log. */
  isDeleted({ last, lastMs, queueId, topic }: QueueState): boolean {
    const queue = this.topics.get(topic)?.get(queueId)
    if (queue !== undefined) return last < queue.first
    return last <= this.dispatched || lastMs <= this.dispatchedMs
  }
}

/** Returns the last unit of an old queue whose record is at `logOffset` or before it. Both fields are −1 without one. */
export function findUnit(
  disk: Disk,
  folder: string,
  logOffset: number,
): { queueOffset: number; logOffset: number } {
  const unit = Buffer.alloc(UNIT_SIZE)
  const found = { queueOffset: -1, logOffset: -1 }
  for (const name of disk.list(folder).filter(isFileName).toReversed()) {
    withFile(disk, `${folder}/${name}`, (file) => {
      const takes = (index: number): boolean => {
        if (file.readNow(unit, 0, UNIT_SIZE, index * UNIT_SIZE) < UNIT_SIZE) return false
        if (!isUnit(unit, 0) || readInt64(unit, 0) > logOffset) return false
        found.queueOffset = Number(name) / UNIT_SIZE + index
        found.logOffset = readInt64(unit, 0)
        return true
      }
      if (!takes(0)) return
      let step = 2 ** Math.floor(Math.log2(file.size() / UNIT_SIZE))
      for (let index = 0; step >= 1; step /= 2) if (takes(index + step)) index += step
    })
    if (found.queueOffset >= 0) break
  }
  return found
}

function readQueue(disk: Disk, folder: string): SourceQueue {
  const { logOffset: last, queueOffset } = findUnit(disk, folder, Infinity)
  const unit = Buffer.alloc(UNIT_SIZE)
  withFile(disk, `${folder}/${'0'.repeat(20)}`, (file) => file.readNow(unit, 0, UNIT_SIZE, 0))
  return { end: queueOffset + 1, first: isUnit(unit, 0) ? readInt64(unit, 0) : -1, last }
}
