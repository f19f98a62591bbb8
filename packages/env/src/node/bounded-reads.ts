import { readSync } from 'node:fs'
import { getSystemErrorName } from 'node:util'
import type { Worker } from 'node:worker_threads'
import { DiskFailure } from '../failures.ts'
import { type BatchRead, ReadBatch } from './read-batch.ts'
import { startDiskWorker } from './start-disk-worker.ts'

/** Shorter than the clients' default timeout for a send. */
const WAIT_MS = 2000
/** The time that a new worker gets to start. */
const BEGIN_MS = 10_000
const STUCK_MAX = 4
/** Longer than the interval of periodic checks, because starting the worker blocks for tens of milliseconds. */
const IDLE_MS = 600_000

interface Reader {
  readonly worker: Worker
  readonly batch: ReadBatch
  readonly idleTimer: NodeJS.Timeout
}

/**
 * Performs synchronous reads on a worker thread while the caller waits, because only then can the caller stop waiting.
 * A process that cannot start the worker reads directly.
 */
export class BoundedReads {
  /** The number of workers that are stuck in a read. */
  stuck = 0
  private readonly start: typeof startDiskWorker
  private readonly waitMs: number
  private reader: Reader | null = null
  private hasFailed = false

  constructor(start: typeof startDiskWorker = startDiskWorker, waitMs: number = WAIT_MS) {
    this.start = start
    this.waitMs = waitMs
  }

  /** Returns the number of bytes read. See DiskFile.readNow for `onLateReturn`. */
  read(one: BatchRead, path: string, onLateReturn: () => void): number {
    if (this.stuck >= STUCK_MAX) throw new DiskFailure('EAGAIN', 'read', path)
    const { fd, into, length, offset, position } = one
    const reader = this.hasFailed ? null : (this.reader ?? this.addReader())
    if (reader === null) return readSync(fd, into, offset, length, position)
    const { batch, worker } = reader
    reader.idleTimer.refresh()
    batch.clear()
    batch.add(one)
    worker.postMessage(batch.targets)
    if (batch.waitUntilDone(BEGIN_MS, this.waitMs)) {
      const result = batch.copyResult(0, into, offset)
      if (result < 0) throw new DiskFailure(getSystemErrorName(result), 'read', path)
      return result
    }
    // The worker has not begun the read, so this timeout says nothing about the disk.
    if (batch.stopAt(0)) {
      this.hasFailed = true
      return readSync(fd, into, offset, length, position)
    }
    this.abandon(reader, onLateReturn)
    throw new DiskFailure('EINPROGRESS', 'read', path)
  }

  private abandon({ batch, idleTimer, worker }: Reader, onLateReturn: () => void): void {
    clearTimeout(idleTimer)
    this.reader = null
    this.stuck++
    worker.on('message', () => batch.isDone && void worker.terminate())
    worker.once('exit', () => {
      this.stuck--
      onLateReturn()
    })
    worker.unref()
  }

  private addReader(): Reader | null {
    const batch = new ReadBatch()
    let worker: Worker
    try {
      worker = this.start(batch.memory)
    } catch {
      // The permission model or a lack of threads forbids workers.
      this.hasFailed = true
      return null
    }
    const end = (): void => {
      if (this.reader?.worker === worker) this.reader = null
      void worker.terminate()
    }
    // Unread messages would accumulate.
    worker.on('message', () => {}).on('error', end)
    worker.unref()
    this.reader = { worker, batch, idleTimer: setTimeout(end, IDLE_MS).unref() }
    return this.reader
  }
}

export const boundedReads: BoundedReads = new BoundedReads()
