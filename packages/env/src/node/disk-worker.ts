// The worker thread behind `Disk.writeMany`. It receives a batch of pieces (a trip), writes them with synchronous calls
// and sends back the result. It also syncs long lists of folders for `Disk.apply`. Other instances perform the reads
// of ReadThreads.

import { parentPort, workerData } from 'node:worker_threads'
import { DiskFailure } from '../failures.ts'
import type { DiskPiece } from '../ports.ts'
import { ReadBatch, type ReadTargets } from './read-batch.ts'
import { syncFolderNow, writePiecesNow } from './write-pieces.ts'

/** One message to the worker. It has few parts, and they are flat or transferable, so that sending it is cheap. */
export interface Trip {
  sync: boolean
  paths: string[]
  /** Size, position and length of each piece, one after the other. */
  numbers: Float64Array
  /** The bytes of all pieces, one after the other. */
  bytes: Uint8Array
}

export interface FolderTrip {
  folders: string[]
}

/** `null` on success, otherwise the error of the call that failed. */
export type TripResult = { code: string; call: string; path: string } | null

if (workerData instanceof SharedArrayBuffer) serveReads(new ReadBatch(workerData))
else {
  parentPort?.on('message', (trip: Trip | FolderTrip) => {
    parentPort?.postMessage(runTrip(trip))
  })
}

/** Sends a message whenever it is ready for the next batch. */
function serveReads(batch: ReadBatch): void {
  parentPort?.on('message', (targets: ReadTargets) => {
    batch.perform(targets)
    parentPort?.postMessage(null)
  })
  parentPort?.postMessage(null)
}

function runTrip(trip: Trip | FolderTrip): TripResult {
  try {
    if ('folders' in trip) for (const folder of trip.folders) syncFolderNow(folder)
    else writePiecesNow(unpack(trip), trip.sync)
    return null
  } catch (error) {
    if (!(error instanceof DiskFailure)) throw error
    return { code: error.code, call: error.call, path: error.path }
  }
}

function unpack(trip: Trip): DiskPiece[] {
  let at = 0
  return trip.paths.map((path, index) => {
    const size = trip.numbers[index * 3]!
    const position = trip.numbers[index * 3 + 1]!
    const length = trip.numbers[index * 3 + 2]!
    const bytes = trip.bytes.subarray(at, at + length)
    at += length
    return { path, size, position, bytes }
  })
}
