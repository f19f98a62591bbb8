import {
  closeSync,
  constants,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  writeSync,
} from 'node:fs'
import { DiskFailure } from '../failures.ts'
import type { DiskPiece } from '../ports.ts'
import { openFile } from './open-file.ts'
import { systemFailure } from './system-failure.ts'

/**
 * Writes the pieces in order, in this thread. Consecutive pieces of the same file share one open and one sync. Throws the
 * DiskFailure of the first piece that fails.
 */
export function writePiecesNow(pieces: readonly DiskPiece[], sync: boolean): void {
  let index = 0
  while (index < pieces.length) index = writeRun(pieces, index, sync)
}

/** Syncs a folder in this thread. Throws a DiskFailure. */
export function syncFolderNow(folder: string): void {
  // Windows cannot sync a folder: the call fails with EPERM.
  if (process.platform === 'win32') return
  let fd = -1
  try {
    fd = openSync(folder, constants.O_RDONLY | (constants.O_DIRECTORY ?? 0))
    fsyncSync(fd)
  } catch (error) {
    throw systemFailure(error, 'fsync', folder)
  } finally {
    if (fd !== -1) closeSync(fd)
  }
}

/**
 * Writes the consecutive pieces of one file that begin at `start`; returns the index of the first piece of the next file.
 */
function writeRun(pieces: readonly DiskPiece[], start: number, sync: boolean): number {
  const path = pieces[start]!.path
  let call = 'open'
  let fd = -1
  let index = start
  try {
    fd = openFile(path, true)
    let size = fstatSync(fd).size
    for (; index < pieces.length && pieces[index]!.path === path; index++) {
      const piece = pieces[index]!
      call = 'ftruncate'
      if (size < piece.size) ftruncateSync(fd, piece.size)
      size = Math.max(size, piece.size, piece.position + piece.bytes.length)
      call = 'write'
      writeWhole(fd, piece)
    }
    call = 'fdatasync'
    if (sync) fdatasyncSync(fd)
    return index
  } catch (error) {
    throw systemFailure(error, call, path)
  } finally {
    if (fd !== -1) closeSync(fd)
  }
}

function writeWhole(fd: number, piece: DiskPiece): void {
  const bytes = piece.bytes
  let total = 0
  while (total < bytes.length) {
    const count = writeSync(fd, bytes, total, bytes.length - total, piece.position + total)
    if (count === 0) throw new DiskFailure('EIO', 'write', piece.path)
    total += count
  }
}
