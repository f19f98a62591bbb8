import { read } from 'node:fs'
import { getSystemErrorName } from 'node:util'
import type { Worker } from 'node:worker_threads'
import { MovingMedian, RingQueue } from '@apogee/base'
import type { ReadLane } from '../ports.ts'
import { boundedReads } from './bounded-reads.ts'
import { type BatchRead, ReadBatch } from './read-batch.ts'
import { startDiskWorker } from './start-disk-worker.ts'
import { StuckReads } from './stuck-reads.ts'

/** Two background threads keep a volume busy while the event loop handles the results of one. */
const WORKERS_MAX: Readonly<Record<ReadLane, number>> = { urgent: 1, background: 2 }
/** Reads that wait for the device get more threads, and are spread over them. */
const SLOW_WORKERS_MAX: Readonly<Record<ReadLane, number>> = { urgent: 1, background: 4 }
/** A read has waited for the device if it takes this much longer than a copy from the page cache would. */
const SLOW_READ_MS = 0.06
const COPY_BYTES_PER_MS = 1e6
const DURATION_SAMPLES = 15
/** The number of workers that a lane may start to replace stuck ones. */
const SPARE_WORKERS = 6
/** A read is stuck if two successive checks find it in progress. */
const CHECK_MS = 250
const IDLE_MS = 30_000
/** After a worker has failed, no other is started for this long. */
const RESTART_MS = 60_000

/** One `pread`. It may return fewer bytes than asked for. */
export interface ThreadRead extends BatchRead {
  readonly path: string
  /** See DiskFile.read for `costMs`. */
  readonly done: (
    error: { code?: string | undefined } | null,
    bytesRead: number,
    costMs?: number,
  ) => void
}

interface Reader {
  readonly worker: Worker
  readonly batch: ReadBatch
  readonly idleTimer: NodeJS.Timeout
  isReady: boolean
  reads: ThreadRead[]
  /** The index of `reads[0]` in the batch. */
  firstIndex: number
  /** The progress of the batch at the last check. */
  seenBegun: number
  isStuck: boolean
}

interface Lane {
  readonly name: ReadLane
  readonly waiting: RingQueue<ThreadRead>
  readonly readers: Set<Reader>
  readonly waitedMs: MovingMedian
  isSlow: boolean
}

/**
 * Runs the reads of a whole process with at most one thread of libuv's pool, which commit logs need for their writes.
 * Further reads go to worker threads in batches, so that a busy event loop does not limit them to one per turn. Workers
 * start on demand and end when idle. Without a worker, all reads take turns on the one pool thread.
 *
 * A worker that is stuck in a read gives back the rest of its batch, and another one takes its place.
 */
export class ReadThreads {
  private readonly lanes: Readonly<Record<ReadLane, Lane>> = {
    urgent: laneOf('urgent'),
    background: laneOf('background'),
  }
  private readonly start: typeof startDiskWorker
  private readonly stuck = new StuckReads(SPARE_WORKERS)
  private inPool: ThreadRead | null = null
  private seenInPool: ThreadRead | null = null
  private checkTimer: NodeJS.Timeout | null = null
  private isScheduled = false
  private failedMs = Number.NEGATIVE_INFINITY

  constructor(start: typeof startDiskWorker = startDiskWorker) {
    this.start = start
  }

  /** Whether a thread is stuck in a read. The process cannot exit by itself before that read returns. */
  get isStuck(): boolean {
    return this.stuck.size > 0 || boundedReads.stuck > 0
  }

  submit(lane: ReadLane, one: ThreadRead): void {
    this.lanes[lane].waiting.push(one)
    this.schedule()
  }

  /** Collects the reads of one event into a batch. */
  private schedule(): void {
    if (this.isScheduled) return
    this.isScheduled = true
    process.nextTick(this.dispatch)
  }

  private readonly dispatch = (): void => {
    this.isScheduled = false
    this.serve(this.lanes.urgent)
    this.serve(this.lanes.background)
    this.checkTimer ??= setTimeout(this.check, CHECK_MS).unref()
  }

  private readonly check = (): void => {
    const { inPool, lanes } = this
    let isBusy = inPool !== null
    this.checkTimer = null
    if (inPool !== null && inPool === this.seenInPool) this.stuck.add(inPool)
    this.seenInPool = inPool
    for (const lane of [lanes.urgent, lanes.background]) {
      for (const reader of lane.readers) {
        if (reader.reads.length === 0 || reader.isStuck) continue
        isBusy = true
        this.checkProgress(reader, lane)
      }
    }
    if (isBusy) this.schedule()
  }

  private checkProgress(reader: Reader, lane: Lane): void {
    const { batch, reads, seenBegun } = reader
    reader.seenBegun = batch.begun
    if (seenBegun === 0 || seenBegun > reads.length || !batch.stopAt(seenBegun)) return
    reader.isStuck = true
    reader.firstIndex = seenBegun - 1
    reader.reads = [reads[reader.firstIndex]!]
    this.stuck.add(reader.reads[0]!)
    for (const one of reads.slice(seenBegun)) lane.waiting.push(one)
    finish(lane, batch, reads.slice(0, reader.firstIndex), 0)
  }

  /** Returns the first queued read that needs a thread. Reads ahead of it are set to wait for a stuck read. */
  private next({ name, waiting }: Lane): ThreadRead | undefined {
    while (this.stuck.size > 0 && waiting.size > 0) {
      const one = waiting.peek()!
      if (!this.stuck.join(one, () => this.submit(name, one))) break
      waiting.shift()
    }
    return waiting.peek()
  }

  private serve(lane: Lane): void {
    const { name, readers, waiting } = lane
    let isAnyReady = false
    let isStarting = false
    let working = 0
    for (const { isReady, isStuck } of readers) {
      isAnyReady ||= isReady && !isStuck
      isStarting ||= !isReady
      if (!isStuck) working++
    }
    const hasWork = (): boolean => this.next(lane) !== undefined
    const prefersPool = !isAnyReady || (name === 'urgent' && waiting.size === 1)
    if (prefersPool && this.inPool === null && hasWork()) this.readInPool(waiting.shift()!, lane)
    for (const reader of readers) {
      if (reader.isReady && reader.reads.length === 0 && hasWork()) this.send(reader, lane)
    }
    const workersMax = (lane.isSlow ? SLOW_WORKERS_MAX : WORKERS_MAX)[name]
    const hasRoom = working < workersMax && readers.size < workersMax + SPARE_WORKERS
    if (hasRoom && !isStarting && hasWork()) this.addReader(lane)
  }

  private readInPool(one: ThreadRead, lane: Lane): void {
    const { done, fd, into, length, offset, position } = one
    const startedMs = performance.now()
    this.inPool = one
    read(fd, into, offset, length, position, (error, bytesRead) => {
      this.inPool = this.seenInPool = null
      this.stuck.release(one)
      this.schedule()
      done(error, bytesRead, (performance.now() - startedMs) / parallelReads(lane))
    })
  }

  private send(reader: Reader, lane: Lane): void {
    const { batch, reads, worker } = reader
    batch.clear()
    reader.firstIndex = reader.seenBegun = 0
    const share = lane.waiting.size / (lane.isSlow ? SLOW_WORKERS_MAX[lane.name] : 1)
    for (let one = this.next(lane); one !== undefined; one = this.next(lane)) {
      if (reads.length >= share || !batch.add(one)) break
      reads.push(lane.waiting.shift()!)
    }
    worker.ref()
    worker.postMessage(batch.targets)
  }

  private received(reader: Reader, lane: Lane): void {
    const { batch, firstIndex, reads } = reader
    if (reader.isStuck) this.stuck.release(reads[0]!)
    reader.isStuck = false
    reader.isReady = true
    reader.reads = []
    reader.worker.unref()
    reader.idleTimer.refresh()
    this.schedule()
    // The next batch is sent only after this event, so the shared memory stays unchanged until then.
    finish(lane, batch, reads, firstIndex)
  }

  private addReader(lane: Lane): void {
    if (performance.now() - this.failedMs < RESTART_MS) return
    const batch = new ReadBatch()
    let worker: Worker
    try {
      worker = this.start(batch.memory)
    } catch {
      // The permission model or a lack of threads forbids workers. The pool thread does all reads.
      this.failedMs = performance.now()
      return
    }
    const endIfIdle = (): void => {
      if (reader.reads.length === 0 && lane.readers.delete(reader)) void worker.terminate()
    }
    const idleTimer = setTimeout(endIfIdle, IDLE_MS).unref()
    const reader: Reader = {
      worker,
      batch,
      idleTimer,
      isReady: false,
      reads: [],
      firstIndex: 0,
      seenBegun: 0,
      isStuck: false,
    }
    lane.readers.add(reader)
    worker.on('message', () => lane.readers.has(reader) && this.received(reader, lane))
    // The exit event follows.
    worker.on('error', () => {})
    worker.on('exit', () => this.exited(reader, lane))
    worker.unref()
  }

  /** Repeats the reads of a failed worker, because an error would be taken for damage. */
  private exited(reader: Reader, lane: Lane): void {
    clearTimeout(reader.idleTimer)
    if (lane.readers.delete(reader)) this.failedMs = performance.now()
    if (reader.isStuck) this.stuck.release(reader.reads[0]!)
    for (const one of reader.reads) lane.waiting.push(one)
    this.schedule()
  }
}

function laneOf(name: ReadLane): Lane {
  const waitedMs = new MovingMedian(DURATION_SAMPLES)
  return { name, waiting: new RingQueue(), readers: new Set(), waitedMs, isSlow: false }
}

function noteDuration(lane: Lane, { length }: ThreadRead, tookMs: number): void {
  lane.waitedMs.add(tookMs - length / COPY_BYTES_PER_MS)
  lane.isSlow = lane.waitedMs.value >= SLOW_READ_MS
}

/** Returns the number of reads that ran at the same time as one that has just ended, including that one. */
function parallelReads({ readers }: Lane): number {
  let count = 1
  for (const { isStuck, reads } of readers) if (reads.length > 0 && !isStuck) count++
  return count
}

function finish(
  lane: Lane,
  batch: ReadBatch,
  reads: readonly ThreadRead[],
  firstIndex: number,
): void {
  const parallel = parallelReads(lane)
  if (reads.length > 0) noteDuration(lane, reads[0]!, batch.tookMs(firstIndex))
  for (const [index, { done, into, offset }] of reads.entries()) {
    const result = batch.copyResult(firstIndex + index, into, offset)
    if (result >= 0) done(null, result, batch.tookMs(firstIndex + index) / parallel)
    else done({ code: getSystemErrorName(result) }, 0)
  }
}

export const readThreads: ReadThreads = new ReadThreads()
