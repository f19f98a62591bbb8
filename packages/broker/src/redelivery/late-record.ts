import { type Clock, sleep } from '@apogee/env'
import { inspectRecord, RECORD_OK, RecordView, TRAILER_SIZE } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'

/** How often to look whether a late record is stored by now. */
const POLL_MS = 100
/** A late record that cannot be read for this long counts as not stored. */
const READ_RETRY_MAX_MS = 60_000

/** A record that was appended. If the log loses it, another record can get its position, but has another store time. */
export interface AppendedRecord {
  readonly physicalOffset: number
  readonly size: number
  readonly storeTimestamp: number
}

/** Returns the record that was appended last. */
export function appendedTo({ draft }: Pick<MessageStore, 'draft'>): AppendedRecord {
  const { physicalOffset, size, storeTimestamp } = draft
  return { physicalOffset, size, storeTimestamp }
}

/**
 * Waits until it is known whether the log has a record that was not confirmed in time. The record must not be written
 * again before that, because consumers could then get its message twice. Returns false when `isOver()`.
 */
export async function awaitAppendOutcome(
  { clock, store }: { clock: Clock; store: Pick<MessageStore, 'readRecord' | 'watermarks'> },
  appended: AppendedRecord,
  isOver: () => boolean,
): Promise<boolean> {
  const end = appended.physicalOffset + appended.size
  let unreadMs = 0
  while (!isOver() && unreadMs < READ_RETRY_MAX_MS) {
    const { appended: logEnd, confirmed } = store.watermarks
    // The disk was full, and the store has removed the end of the log.
    if (logEnd < end) return false
    if (confirmed >= end) {
      try {
        // The size is left out, because another record at this position would otherwise count as damage.
        const record = await store.readRecord(appended.physicalOffset)
        return record !== null && isSame(record, appended)
      } catch {
        // The disk cannot be read at the moment.
        unreadMs += POLL_MS
      }
    }
    await sleep(clock, POLL_MS)
  }
  return false
}

function isSame(record: Buffer, { size, storeTimestamp }: AppendedRecord): boolean {
  const view = new RecordView()
  const isRecord = inspectRecord(record, 0, record.length, view) === RECORD_OK
  const isSameSize = record.length === size || record.length + TRAILER_SIZE === size
  return isRecord && isSameSize && view.storeTimestamp === storeTimestamp
}
