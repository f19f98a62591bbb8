// Finds the records in the commit log files of a store.
import { inspectRecord, RECORD_OK, RecordView } from '@apogee/protocol'
import type { Files } from './site.ts'

export const LOG_FOLDER = 'commitlog/'

export interface StoredRecord {
  readonly path: string
  /** The position in the file. */
  readonly position: number
  readonly logOffset: number
  readonly bytes: Buffer
}

export function logFiles(files: Files): string[] {
  return files.list().filter((path) => /^commitlog\/\d{20}$/.test(path))
}

export function logOffsetOf(path: string): number {
  return Number(path.slice(LOG_FOLDER.length))
}

/** Returns the records of each file, up to the first place that has none. */
export function storedRecords(files: Files): StoredRecord[] {
  const records: StoredRecord[] = []
  const view = new RecordView()
  for (const path of logFiles(files)) {
    const file = files.read(path)
    let position = 0
    while (inspectRecord(file, position, file.length, view) === RECORD_OK) {
      const bytes = file.subarray(position, position + view.totalSize)
      records.push({ path, position, logOffset: logOffsetOf(path) + position, bytes })
      position += view.totalSize
    }
  }
  return records
}
