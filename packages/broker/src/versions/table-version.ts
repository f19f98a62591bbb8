import { ResponseCode } from '@apogee/protocol'
import type { Answer } from '@apogee/remoting'
import type { DataVersionFields } from './data-version.ts'

// Between two Apogee brokers, request codes 21, 43, 45, 60 and 201 carry versions. The slave names the version of the table
// that it holds, in a field that Apache ignores. The master names its own version, and sends no body when both are the
// same.

/** Request: the version that the slave holds, or any other text if it has none. */
export const KNOWN_VERSION_FIELD = 'knownDataVersion'
/** Response: the version of the master's table. Only Apogee masters send it. */
export const TABLE_VERSION_FIELD = 'tableVersion'
/**
 * Response: the end of the master's log at that moment. When the table lacks a topic, all messages of that topic below this
 * end are deleted. Offsets and progress refer to no message above it.
 */
export const LOG_END_FIELD = 'logEnd'

/** Response to request code 60: the progress of timer messages, which says more than Apache's checkpoint. */
export const TIMER_PROGRESS_FIELD = 'timerProgress'

/**
 * Request code 15 from a slave: the master ignores offsets that are not higher than its own. Apache ignores the field. In a
 * Raft group it marks the codes 14 and 15 of a follower, which only the leader serves.
 */
export const FORWARD_ONLY_FIELD = 'forwardOnly'

export interface VersionedTable {
  /** Changes whenever the table changes. */
  readonly version: string
  readonly logEnd: number
  /** Returns the whole table, for a slave that names no version or holds another one. */
  fullTable(): Answer
}

/** Whether the slave holds this version already, and so needs no body. */
export function isKnown(
  fields: { get(name: string): string | undefined },
  version: string,
): boolean {
  return fields.get(KNOWN_VERSION_FIELD) === version
}

/** Returns the response to one of these requests. A slave that names no version gets the same response as from Apache. */
export function answerTable(
  fields: { get(name: string): string | undefined },
  table: VersionedTable,
): Answer {
  if (fields.get(KNOWN_VERSION_FIELD) === undefined) return table.fullTable()
  const { logEnd, version } = table
  const answer = isKnown(fields, version) ? { code: ResponseCode.SUCCESS } : table.fullTable()
  const versioned = new Map(answer.fields)
  versioned.set(TABLE_VERSION_FIELD, version)
  versioned.set(LOG_END_FIELD, String(logEnd))
  return { ...answer, fields: versioned }
}

export function versionText({ counter, stateVersion, timestamp }: DataVersionFields): string {
  return `${stateVersion}.${timestamp}.${counter}`
}
