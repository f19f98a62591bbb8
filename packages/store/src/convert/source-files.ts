import { ApogeeError } from '@apogee/base'
import type { Disk, DiskError, DiskFile } from '@apogee/env'
import { isFileName } from '../consume-queue/layout.ts'
import { closing } from '../file-access.ts'
import { type Conversion, OVERTAKEN, StartOver } from './conversion.ts'

export type SourceFile = Readonly<{ path: string; start: number; isDLedger: boolean }>

export function damage(text: string): ApogeeError {
  return new ApogeeError('CONVERT_SOURCE_DAMAGED', `${text}: convert another member's store`)
}

export function lackOfMessages(topic: string, queueId: number): ApogeeError {
  return damage(`the log lacks messages that consumequeue/${topic}/${queueId} refers to`)
}

/** Opens a file read-only. Returns null if it is missing, because a running broker can delete it at any time. */
export function withFile<T>(disk: Disk, path: string, read: (file: DiskFile) => T): T | null {
  try {
    return closing(disk.open(path, { readOnly: true }), read)
  } catch (error) {
    if ((error as DiskError).code === 'ENOENT') return null
    throw error
  }
}

export function readIfPresent(disk: Disk, path: string): Buffer | null {
  return withFile(disk, path, (file) => {
    const bytes = Buffer.alloc(file.size())
    return bytes.subarray(0, file.readNow(bytes, 0, bytes.length, 0))
  })
}

/** Fills `into`. Bytes beyond the end of the file are zeros. */
export function readInto(disk: Disk, path: string, position: number, into: Buffer): Buffer {
  const size = withFile(disk, path, (file) => file.readNow(into, 0, into.length, position))
  if (size === null) throw new StartOver(OVERTAKEN)
  return into.fill(0, size)
}

/** Lists the used log files in order. Files that begin below `knownEnd` are known to be used, and are not read. */
export function listLogFiles({ disk, source, target }: Conversion, knownEnd: number): SourceFile[] {
  const folders = source.logFolders
  const fileSize = target.commitLogFileSize
  const all = folders.flatMap((folder, i) => {
    const names = disk.list(folder).filter(isFileName)
    return names.map((it) => ({ path: `${folder}/${it}`, start: Number(it), isDLedger: i > 0 }))
  })
  const isUsed = ({ path, start }: SourceFile): boolean =>
    start < knownEnd || readInto(disk, path, 0, Buffer.alloc(8192)).some(Boolean)
  const files = all.filter(isUsed)
  if (files.length === 0 || !all.some((file) => file.isDLedger)) {
    const text = `no DLedger messages in ${folders[1]}: check storePathRootDir and dLegerSelfId`
    throw new ApogeeError('CONVERT_SOURCE_NOT_FOUND', text)
  }
  if (!files.some(({ path }) => disk.stat(path)?.size === fileSize)) {
    const text = `the size of ${files[0]!.path} differs from mappedFileSizeCommitLog=${fileSize}`
    throw new ApogeeError('STORE_CONFIG_MISMATCH', text)
  }
  files.sort((a, b) => a.start - b.start)
  const min = all.reduce((lowest, { start }) => Math.min(lowest, start), files[0]!.start)
  const stray = files.find(({ start }, i) => start !== min + i * fileSize)
  if (stray !== undefined) throw damage(`the log file before ${stray.path} is missing or empty`)
  return files
}
