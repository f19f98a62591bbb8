// Short reads, writes and copies of files. All functions fail with a DiskError.
import { asPromise, type Disk, type DiskFile, type OpenOptions } from '@apogee/env'

export const COPY_BYTES: number = 1 << 20

/** Closes the file when `use` has returned. */
export function closing<T>(file: DiskFile, use: (file: DiskFile) => T): T {
  try {
    return use(file)
  } finally {
    file.close()
  }
}

/** The result is shorter at the end of the file. Without `length`, it reaches to that end. */
export function readAt(disk: Disk, path: string, position: number, length?: number): Buffer {
  return closing(disk.open(path, { readOnly: true }), (file) => {
    const bytes = Buffer.alloc(length ?? file.size() - position)
    return bytes.subarray(0, file.readNow(bytes, 0, bytes.length, position))
  })
}

/** Writes and syncs `bytes` before it returns. */
export function writeAt(
  disk: Disk,
  path: string,
  position: number,
  bytes: Uint8Array,
  options?: OpenOptions,
): void {
  closing(disk.open(path, options), (file) => {
    file.writeNow(bytes, position)
    file.syncNow()
  })
}

/** Copies the positions [from, to) to `from + shift`. Bytes behind the end of the source count as zeros. */
export async function copyRange(
  source: DiskFile,
  target: DiskFile,
  { from, shift = 0, to }: { from: number; to: number; shift?: number },
): Promise<void> {
  const buffer = Buffer.allocUnsafeSlow(Math.min(COPY_BYTES, to - from))
  for (let at = from; at < to; at += buffer.length) {
    const bytes = buffer.subarray(0, to - at)
    const read = await asPromise<number>((done) =>
      source.read(bytes, 0, bytes.length, at, done, 'background'),
    )
    await asPromise((done) => target.write([bytes.fill(0, read)], at + shift, done))
  }
}

/** Copies the positions [from, to) into a new file, which stays sparse, and syncs it before it returns. */
export function copyRangeNow(source: DiskFile, target: DiskFile, from: number, to: number): void {
  const [buffer, zeros] = [Buffer.alloc(COPY_BYTES), Buffer.alloc(COPY_BYTES)]
  for (let at = from; at < to; at += COPY_BYTES) {
    const read = source.readNow(buffer, 0, Math.min(COPY_BYTES, to - at), at)
    const bytes = buffer.subarray(0, read)
    if (bytes.compare(zeros, 0, read) !== 0) target.writeNow(bytes, at)
  }
  target.syncNow()
}
