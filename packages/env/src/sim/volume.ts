import { RingQueue } from '@apogee/base'
import type { Clock, ReadLane } from '../ports.ts'
import type { Inode } from './inode.ts'

const PAGE_SIZE = 4096
/** An idle volume saves up its allowance of this long, as the token buckets of cloud volumes do. */
const BURST_MS = 10
/** A call that needs only the page cache takes this long. */
const CACHED_MS = 0.02
const THREADS = { pool: 4, urgent: 1, background: 4 }

export interface VolumeLimits {
  readonly bytesPerSecond: number
  readonly operationsPerSecond: number
}

/** `pool` stands for libuv's threads, and the lanes for those of NodeDisk's reads. */
export type ThreadKind = 'pool' | ReadLane

interface Threads {
  free: number
  readonly waiting: RingQueue<() => void>
}

/**
 * The speed of a simulated disk. A call first waits for a thread, and holds it until the device has transferred its bytes.
 * Reads and syncs share one queue at the device. Writes only fill the page cache, which keeps every page until `dropCache`.
 */
export class Volume {
  /** Bytes that the device has read. */
  readBytes = 0
  /** Reads that have missed the page cache on the event loop, which would have blocked it. */
  blockingReads = 0
  /** The longest time that a call has waited for a thread of the pool. */
  poolWaitMaxMs = 0
  private readonly limits: VolumeLimits
  private readonly clock: Clock
  private readonly threads: Readonly<Record<ThreadKind, Threads>> = {
    pool: { free: THREADS.pool, waiting: new RingQueue() },
    urgent: { free: THREADS.urgent, waiting: new RingQueue() },
    background: { free: THREADS.background, waiting: new RingQueue() },
  }
  /** The pages that were read or written since `dropCache`; null while all pages are cached. */
  private cached: WeakMap<Inode, Set<number>> | null = null
  private readonly dirtyBytes = new WeakMap<Inode, number>()
  private freeAtMs = Number.NEGATIVE_INFINITY

  constructor(limits: VolumeLimits, clock: Clock) {
    this.limits = limits
    this.clock = clock
  }

  dropCache(): void {
    this.cached = new WeakMap()
  }

  busyThreads(kind: ThreadKind): number {
    return THREADS[kind] - this.threads[kind].free
  }

  /** Runs `work` once a thread is free. It must call `release` when the call ends. */
  withThread(kind: ThreadKind, work: (release: () => void) => void): void {
    const threads = this.threads[kind]
    const askedMs = this.clock.monotonicMs()
    const release = (): void => {
      const next = threads.waiting.shift()
      if (next === undefined) threads.free++
      else next()
    }
    const start = (): void => {
      const waitedMs = this.clock.monotonicMs() - askedMs
      if (kind === 'pool') this.poolWaitMaxMs = Math.max(this.poolWaitMaxMs, waitedMs)
      work(release)
    }
    if (threads.free === 0) return threads.waiting.push(start)
    threads.free--
    start()
  }

  /** Starts a read, and returns its duration. `latencyMs` is that of the idle device. */
  read(inode: Inode, position: number, length: number, latencyMs: number): number {
    const bytes = this.cache(inode, position, length) * PAGE_SIZE
    this.readBytes += bytes
    return bytes === 0 ? CACHED_MS : this.transfer(bytes) + latencyMs
  }

  readNow(inode: Inode, position: number, length: number): void {
    if (this.read(inode, position, length, CACHED_MS) > CACHED_MS) this.blockingReads++
  }

  written(inode: Inode, position: number, length: number): void {
    this.cache(inode, position, length)
    this.dirtyBytes.set(inode, (this.dirtyBytes.get(inode) ?? 0) + length)
  }

  /** Starts a sync, and returns how long it waits for the device. */
  sync(inode: Inode): number {
    const bytes = this.dirtyBytes.get(inode) ?? 0
    this.dirtyBytes.delete(inode)
    return this.transfer(bytes)
  }

  /** Queues one operation at the device, and returns how long it waits there. */
  transfer(bytes: number): number {
    const { bytesPerSecond, operationsPerSecond } = this.limits
    const nowMs = this.clock.monotonicMs()
    const costMs = 1000 * Math.max(bytes / bytesPerSecond, 1 / operationsPerSecond)
    this.freeAtMs = Math.max(this.freeAtMs, nowMs - BURST_MS) + costMs
    return Math.max(0, this.freeAtMs - nowMs)
  }

  /** Adds a range to the page cache, and returns the number of pages that were missing. */
  private cache(inode: Inode, position: number, length: number): number {
    if (this.cached === null) return 0
    const pages = this.cached.get(inode) ?? new Set()
    this.cached.set(inode, pages)
    const before = pages.size
    const end = position + length
    for (let page = Math.floor(position / PAGE_SIZE); page * PAGE_SIZE < end; page++)
      pages.add(page)
    return pages.size - before
  }
}
