import type { Worker } from 'node:worker_threads'
import { RingQueue } from '@apogee/base'
import { DiskFailure } from '../failures.ts'
import type { DiskPiece, Done } from '../ports.ts'
import { inBackground, writeWhole } from './background-writes.ts'
import type { FolderTrip, Trip, TripResult } from './disk-worker.ts'
import { openOrCreate } from './open-file.ts'
import { startDiskWorker } from './start-disk-worker.ts'
import { systemFailure } from './system-failure.ts'

export interface WriteManyOptions {
  /** Calls with at most this many pieces do not use the worker thread. Default 16. */
  smallCallPiecesMax?: number
  /** Bytes copied to the worker in one message; a larger call sends several. Default 16 MiB. */
  tripBytesMax?: number
  /** Calls that may wait behind the running one. Further calls fail with EAGAIN. Default 1,024. */
  waitingCallsMax?: number
}

interface Call {
  pieces: readonly DiskPiece[]
  sync: boolean
  done: Done
}

interface FolderCall extends FolderTrip {
  done: Done
}

/**
 * Runs `Disk.writeMany` calls one after the other. Large calls go to a worker thread, which the first of them starts:
 * with thousands of files, the callbacks of asynchronous open, write and close calls would keep the event loop busy.
 */
export class ManyWriter {
  readonly smallCallPiecesMax: number
  private readonly tripBytesMax: number
  private readonly waitingCallsMax: number
  private readonly waiting = new RingQueue<Call | FolderCall>()
  private running = false
  private worker: Worker | null = null
  /** Receives the worker's answer to the current message. */
  private answer: ((result: TripResult) => void) | null = null

  constructor(options: WriteManyOptions = {}) {
    this.smallCallPiecesMax = options.smallCallPiecesMax ?? 16
    this.tripBytesMax = options.tripBytesMax ?? 16 * 1024 * 1024
    this.waitingCallsMax = options.waitingCallsMax ?? 1024
  }

  submit(call: Call | FolderCall): void {
    if (this.waiting.size >= this.waitingCallsMax) {
      const path = 'folders' in call ? call.folders[0] : call.pieces[0]?.path
      setImmediate(call.done, new DiskFailure('EAGAIN', 'writeMany', path ?? ''))
      return
    }
    this.waiting.push(call)
    if (!this.running) {
      this.running = true
      setImmediate(() => this.next())
    }
  }

  /** Ends the worker thread. Call it only when no call is under way. */
  async close(): Promise<void> {
    await this.worker?.terminate()
  }

  private next(): void {
    const call = this.waiting.shift()
    if (call === undefined) {
      this.running = false
      return
    }
    const finish = (error: DiskFailure | null): void => {
      // Start the next call even when `done` throws.
      setImmediate(() => this.next())
      call.done(error)
    }
    if ('folders' in call) this.send({ folders: call.folders }, [], finish)
    else if (call.pieces.length > this.smallCallPiecesMax) this.runTrips(call, 0, finish)
    else writeFew(call.pieces, call.sync, finish)
  }

  private runTrips(call: Call, start: number, finish: (error: DiskFailure | null) => void): void {
    const end = tripEnd(call.pieces, start, this.tripBytesMax)
    const trip = pack(call.pieces, start, end, call.sync)
    const transferred = [trip.numbers.buffer as ArrayBuffer, trip.bytes.buffer as ArrayBuffer]
    this.send(trip, transferred, (error) => {
      if (error !== null || end === call.pieces.length) finish(error)
      else this.runTrips(call, end, finish)
    })
  }

  private send(
    trip: Trip | FolderTrip,
    transferred: ArrayBuffer[],
    done: (error: DiskFailure | null) => void,
  ): void {
    this.answer = (result) => {
      this.answer = null
      this.worker?.unref()
      done(result === null ? null : new DiskFailure(result.code, result.call, result.path))
    }
    this.worker ??= this.start()
    this.worker.ref()
    this.worker.postMessage(trip, transferred)
  }

  private start(): Worker {
    const worker = startDiskWorker()
    let failure: unknown = null
    worker.on('message', (result: TripResult) => this.answer?.(result))
    worker.on('error', (error) => {
      failure = error
    })
    worker.on('exit', () => {
      this.worker = null
      this.answer?.({ code: 'EIO', call: `writeMany (worker ended: ${String(failure)})`, path: '' })
    })
    return worker
  }
}

/**
 * Returns the end of the message that begins with the piece at `start`: at least one piece, and as many as fit in
 * `bytesMax`.
 */
function tripEnd(pieces: readonly DiskPiece[], start: number, bytesMax: number): number {
  let bytes = pieces[start]!.bytes.length
  let end = start + 1
  while (end < pieces.length && bytes + pieces[end]!.bytes.length <= bytesMax) {
    bytes += pieces[end]!.bytes.length
    end++
  }
  return end
}

function pack(pieces: readonly DiskPiece[], start: number, end: number, sync: boolean): Trip {
  let length = 0
  for (let i = start; i < end; i++) length += pieces[i]!.bytes.length
  const paths: string[] = []
  const numbers = new Float64Array((end - start) * 3)
  const bytes = new Uint8Array(length)
  let at = 0
  for (let i = start; i < end; i++) {
    const piece = pieces[i]!
    paths.push(piece.path)
    numbers[(i - start) * 3] = piece.size
    numbers[(i - start) * 3 + 1] = piece.position
    numbers[(i - start) * 3 + 2] = piece.bytes.length
    bytes.set(piece.bytes, at)
    at += piece.bytes.length
  }
  return { sync, paths, numbers, bytes }
}

function writeFew(
  pieces: readonly DiskPiece[],
  sync: boolean,
  finish: (error: DiskFailure | null) => void,
): void {
  const all = async (): Promise<DiskFailure | null> => {
    for (const piece of pieces) {
      try {
        await inBackground(() => writePiece(piece, sync))
      } catch (error) {
        return systemFailure(error, 'writeMany', piece.path)
      }
    }
    return null
  }
  // Leave the promise before calling `finish`: an error thrown by the caller's `done` must not become an unhandled
  // rejection.
  void all().then((error) => setImmediate(finish, error))
}

async function writePiece(piece: DiskPiece, sync: boolean): Promise<void> {
  const file = await openOrCreate(piece.path)
  try {
    if ((await file.stat()).size < piece.size) await file.truncate(piece.size)
    await writeWhole(file, piece.path, piece.bytes, piece.position)
    if (sync) await file.datasync()
  } finally {
    await file.close()
  }
}
