// Finds and damages a record, a queue entry or a file in the store of a stopped member.
import { ok } from 'node:assert/strict'
import { inspectRecord, RecordView } from '@apogee/protocol'
import type { Version } from '../../sim/damage/faults.ts'
import { type StoredRecord, storedRecords } from '../../sim/damage/log-records.ts'
import { type Files, QUEUE_FILE_ENTRIES } from '../../sim/damage/site.ts'

export const ENTRY_BYTES = 20

export interface Located extends StoredRecord {
  readonly view: RecordView
  readonly topic: string
}

export class Target {
  readonly files: Files
  private readonly records: readonly Located[]
  private readonly earlier: Version

  /** Reads the log at once, so that one damage does not hide the place of the next. */
  constructor(files: Files, earlier: Version) {
    this.files = files
    this.earlier = earlier
    this.records = storedRecords(files).map((record) => {
      const { bytes } = record
      const view = new RecordView()
      inspectRecord(bytes, 0, bytes.length, view)
      return { ...record, view, topic: bytes.toString('utf8', view.topicStart, view.topicEnd) }
    })
  }

  /** Returns the last record with this text and property whose topic has the prefix. */
  record(text: string, topicPrefix = '', property = ''): Located {
    const found = this.records.findLast(
      ({ bytes, topic }) =>
        bytes.includes(text) && bytes.includes(property) && topic.startsWith(topicPrefix),
    )
    ok(found !== undefined, `no record has "${text}"`)
    return found
  }

  entryOf({ topic, view }: Located): { path: string; position: number } {
    const index = view.queueOffset % QUEUE_FILE_ENTRIES
    const name = String((view.queueOffset - index) * ENTRY_BYTES).padStart(20, '0')
    return { path: `consumequeue/${topic}/${view.queueId}/${name}`, position: index * ENTRY_BYTES }
  }

  /** Returns the files whose paths have this prefix, in order. */
  list(prefix: string): string[] {
    const paths = this.files.list().filter((path) => path.startsWith(prefix))
    ok(paths.length > 0, `no file begins with ${prefix}`)
    return paths
  }

  flip(path: string, position: number, mask = 1): void {
    const bytes = this.files.read(path)
    ok(position >= 0 && position < bytes.length, `${path} has no byte ${position}`)
    bytes[position]! ^= mask
    this.files.overwrite(path, bytes)
  }

  /** Flips bits of the character that follows the first match. */
  flipAfter(path: string, pattern: RegExp, mask: number): void {
    const match = pattern.exec(this.files.read(path).toString('latin1'))
    ok(match !== null, `${path} does not match ${pattern}`)
    this.flip(path, match.index + match[0].length, mask)
  }

  zero(path: string, from: number, length: number): void {
    this.files.overwrite(path, this.files.read(path).fill(0, from, from + length))
  }

  /** By default, keeps the first half. */
  truncate(path: string, size?: number): void {
    const bytes = this.files.read(path)
    this.files.overwrite(path, bytes.subarray(0, size ?? bytes.length >> 1))
  }

  /** Restores the content that the file had halfway through the workload. */
  revert(path: string): void {
    const bytes = this.earlier.get(path)
    ok(bytes?.equals(this.files.read(path)) === false, `${path} has no different earlier version`)
    this.files.overwrite(path, bytes)
  }
}
