import {
  close,
  closeSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  ftruncateSync,
  read,
  readSync,
  write,
  writeSync,
  writev,
} from 'node:fs'
import { DiskFailure, errorField } from '../failures.ts'
import type { DiskError, DiskFile, Done, ReadLane } from '../ports.ts'
import { boundedReads } from './bounded-reads.ts'
import type { BatchRead } from './read-batch.ts'
import { readThreads, type ThreadRead } from './read-threads.ts'
import { systemFailure } from './system-failure.ts'
import { WritePolling } from './write-polling.ts'

/**
 * Zeros that are written ahead of the end of a file with synced appends. To sync a block that was never written, the file
 * system must first commit the block's allocation in its journal. That takes several writes of the device, one after the
 * other, for which all programs on the file system queue up. A block that holds zeros only has to be written.
 */
const ZEROS = Buffer.alloc(256 * 1024)
/** Zeros double the bytes that the device writes. Above this mean write size, that costs more than the allocations. */
const ZEROED_SIZE_MAX = 56 * 1024

type ReadDone = (error: DiskError | null, bytesRead: number, costMs?: number) => void

/**
 * One open file. Asynchronous calls run on other threads, with one system call each unless the kernel does only a part
 * of the work. The descriptor stays open until the last of them has returned: the kernel would otherwise give its number
 * to the next opened file, and a late write would end up in that file.
 */
export class NodeDiskFile implements DiskFile {
  readonly path: string
  private readonly fd: number
  private inFlight = 0
  private closed = false
  /** Zeros are written ahead up to this position; 0: never. */
  private readonly zerosMax: number
  /** Everything before this position has been written, with data or with zeros. */
  private zeroedTo = 0
  private meanWriteSize = 0
  private readonly polling = new WritePolling()

  constructor(path: string, fd: number, zerosMax = 0) {
    this.path = path
    this.fd = fd
    this.zerosMax = zerosMax
  }

  size(): number {
    return this.now('fstat', () => fstatSync(this.fd).size)
  }

  readNow(
    into: Uint8Array,
    offset: number,
    length: number,
    position: number,
    onLateReturn?: () => void,
  ): number {
    return this.now('read', () => {
      let total = 0
      while (total < length) {
        const [at, rest, from] = [offset + total, length - total, position + total]
        const count =
          onLateReturn === undefined
            ? readSync(this.fd, into, at, rest, from)
            : this.readBounded({ into, offset: at, length: rest, position: from }, onLateReturn)
        if (count === 0) break
        total += count
      }
      return total
    })
  }

  read(
    into: Uint8Array,
    offset: number,
    length: number,
    position: number,
    done: ReadDone,
    lane?: ReadLane,
  ): void {
    if (this.closed) {
      setImmediate(done, this.badDescriptor('read'), 0)
      return
    }
    this.inFlight++
    this.readRest(into, offset, length, position, 0, done, lane)
  }

  write(chunks: readonly Uint8Array[], position: number, done: Done): void {
    if (this.closed) {
      setImmediate(done, this.badDescriptor('write'))
      return
    }
    let total = 0
    for (const chunk of chunks) total += chunk.length
    if (total === 0) {
      setImmediate(done, null)
      return
    }
    this.inFlight++
    const first = chunks[0]
    const end = position + total
    this.meanWriteSize += (total - this.meanWriteSize) / 8
    const needsZeros = end > this.zeroedTo && this.meanWriteSize <= ZEROED_SIZE_MAX
    const zeros = needsZeros ? Math.min(ZEROS.length, this.zerosMax - end) : 0
    if (zeros > 0) {
      this.zeroedTo = end + zeros
      this.writeRest([...chunks, ZEROS.subarray(0, zeros)], total, position, done)
    } else if (chunks.length === 1 && first !== undefined) this.writeOne(first, 0, position, done)
    else this.writeRest(chunks, total, position, done)
    this.polling.started(total, performance.now())
  }

  writeNow(bytes: Uint8Array, position: number): void {
    this.now('write', () => {
      let total = 0
      while (total < bytes.length) {
        const count = writeSync(this.fd, bytes, total, bytes.length - total, position + total)
        if (count === 0) throw new DiskFailure('EIO', 'write', this.path)
        total += count
      }
    })
  }

  sync(done: Done): void {
    if (this.closed) {
      setImmediate(done, this.badDescriptor('fdatasync'))
      return
    }
    this.inFlight++
    fdatasync(this.fd, (error) => {
      if (this.zerosMax > 0) this.polling.ended(performance.now())
      this.returned()
      done(error === null ? null : systemFailure(error, 'fdatasync', this.path))
    })
  }

  syncNow(): void {
    this.now('fdatasync', () => fdatasyncSync(this.fd))
  }

  truncate(size: number): void {
    this.zeroedTo = Math.min(this.zeroedTo, size)
    this.now('ftruncate', () => ftruncateSync(this.fd, size))
  }

  close(): void {
    if (this.closed) return
    this.closed = true
    if (this.inFlight === 0) closeSync(this.fd)
  }

  private readBounded(one: Omit<BatchRead, 'fd'>, onLateReturn: () => void): number {
    try {
      return boundedReads.read({ ...one, fd: this.fd }, this.path, () => {
        this.returned()
        onLateReturn()
      })
    } catch (error) {
      if (errorField(error, 'code') === 'EINPROGRESS') this.inFlight++
      throw error
    }
  }

  private readRest(
    into: Uint8Array,
    offset: number,
    length: number,
    position: number,
    total: number,
    done: ReadDone,
    lane: ReadLane | undefined,
  ): void {
    const ended: ThreadRead['done'] = (error, count, costMs) => {
      if (error !== null) {
        this.returned()
        done(systemFailure(error, 'read', this.path), total)
      } else if (count === 0 || total + count === length) {
        this.returned()
        done(null, total + count, costMs)
      } else {
        this.readRest(into, offset, length, position, total + count, done, lane)
      }
    }
    const { fd, path } = this
    const [at, rest, from] = [offset + total, length - total, position + total]
    if (lane === undefined) read(fd, into, at, rest, from, (error, count) => ended(error, count))
    else
      readThreads.submit(lane, {
        fd,
        path,
        into,
        offset: at,
        length: rest,
        position: from,
        done: ended,
      })
  }

  private writeOne(bytes: Uint8Array, offset: number, position: number, done: Done): void {
    write(this.fd, bytes, offset, bytes.length - offset, position, (error, count) => {
      if (error === null && count > 0 && offset + count < bytes.length) {
        this.writeOne(bytes, offset + count, position + count, done)
      } else {
        this.written(error, count, done)
      }
    })
  }

  /** Writes the first `total` bytes of `chunks`. Zeros may follow them: a full device may refuse these. */
  private writeRest(
    chunks: readonly Uint8Array[],
    total: number,
    position: number,
    done: Done,
  ): void {
    writev(this.fd, chunks, position, (error, count) => {
      if (error === null && count > 0 && count < total) {
        this.writeRest(skip(chunks, count), total - count, position + count, done)
      } else {
        this.written(error, count, done)
      }
    })
  }

  private written(error: NodeJS.ErrnoException | null, count: number, done: Done): void {
    this.polling.ended(performance.now())
    this.returned()
    if (error !== null) done(systemFailure(error, 'write', this.path))
    else if (count === 0) done(new DiskFailure('EIO', 'write', this.path))
    else done(null)
  }

  /**
   * Closes the descriptor after the last call under way. Errors of close are ignored: data that must be durable was
   * synced before, and sync has reported its errors.
   */
  private returned(): void {
    this.inFlight--
    if (this.closed && this.inFlight === 0) close(this.fd, () => {})
  }

  private now<T>(call: string, run: () => T): T {
    if (this.closed) throw this.badDescriptor(call)
    try {
      return run()
    } catch (error) {
      throw systemFailure(error, call, this.path)
    }
  }

  private badDescriptor(call: string): DiskFailure {
    return new DiskFailure('EBADF', call, this.path)
  }
}

/** Returns the part of `chunks` that is left after the first `count` bytes. */
function skip(chunks: readonly Uint8Array[], count: number): Uint8Array[] {
  const rest: Uint8Array[] = []
  let left = count
  for (const chunk of chunks) {
    if (left >= chunk.length) {
      left -= chunk.length
    } else {
      rest.push(left === 0 ? chunk : chunk.subarray(left))
      left = 0
    }
  }
  return rest
}
