// Decides for every reader whether the bytes at a log offset are an intact record. Callers choose only which checksums to
// verify. RecordCheck is the fast form for pulls.
import {
  inspectRecord,
  RECORD_BLANK,
  RECORD_OK,
  RECORD_SHORT,
  type RecordView,
  recordCrcHolds,
} from '@apogee/protocol'
import { hasPlace, RECORD_SIZE_MAX } from './plausible-record.ts'

export type RecordVerdict =
  | 'intact'
  /** The end-of-file marker, with the right size. */
  | 'padding'
  /** More bytes are needed: `view.totalSize`, or at least eight. */
  | 'short'
  /** The body fails its checksum. Every broker notices that, so the record may be copied as it is. */
  | 'damaged_body'
  /** Another field is damaged, which the receiver of a copy may not notice. */
  | 'damaged_field'
  | 'no_record'

/** Whether the checksums of a well-formed record match. */
type ChecksumRule = (view: RecordView, buffer: Uint8Array) => boolean

export interface RecordRules {
  readonly fileSize: number
  readonly holds: ChecksumRule
}

/** The rule for a caller that ignores the checksums, or has verified them. */
export const ANY_CHECKSUM: ChecksumRule = () => true

/** Judges `bytes` from `at` up to `limit` as the content of the log at `offset`. Fills `view`. */
export function judgeRecord(
  rules: RecordRules,
  offset: number,
  view: RecordView,
  bytes: Uint8Array,
  at = 0,
  limit: number = bytes.length,
): RecordVerdict {
  const status = inspectRecord(bytes, at, limit, view)
  if (status !== RECORD_OK) {
    const left = rules.fileSize - (offset % rules.fileSize)
    if (status === RECORD_BLANK && view.totalSize === left) return 'padding'
    const fits = view.totalSize <= Math.min(left, RECORD_SIZE_MAX)
    return status === RECORD_SHORT && fits ? 'short' : 'no_record'
  }
  return judgeInspected(rules.holds, offset, view, bytes)
}

/** The second half of `judgeRecord`, for a caller that already has the `view` of a well-formed record. */
export function judgeInspected(
  holds: ChecksumRule,
  offset: number,
  view: RecordView,
  bytes: Uint8Array,
): RecordVerdict {
  if (view.physicalOffset !== offset) return 'no_record'
  if (!hasPlace(bytes, view)) return 'damaged_field'
  if (holds(view, bytes)) return 'intact'
  return recordCrcHolds(view, bytes) ? 'damaged_field' : 'damaged_body'
}
