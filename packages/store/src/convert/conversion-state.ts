import { ApogeeError } from '@apogee/base'
import { applyNow } from '@apogee/env'
import { readWhole } from '../config-file/read-config.ts'
import { folderSync } from '../folders.ts'
import { decodeJsonLine, encodeJsonLine } from '../json-line.ts'
import { RESTORE_FOLDER } from '../recovery/unfinished-restore.ts'
import type { Conversion } from './conversion.ts'
import type { SourceCursor } from './source-log.ts'

// restoring/conversion: a line of JSON, and a line with its CRC-32.

const FORMAT = 1
/** More than any log retains, so that the old offsets which clients still hold lie below the new log. */
const SHIFT_BYTES = 2 ** 46
const MEMBERS_MAX = 32

export interface QueueState {
  readonly topic: string
  readonly queueId: number
  /** The next queue offset. */
  end: number
  /** The old log offset, the new log offset and the store time of the last message. */
  last: number
  position: number
  lastMs: number
  /** The old log offset up to which the target lacks this queue's units, or −1. */
  lostThrough: number
}

/** The records of a topic that are in no queue. */
export interface SkippedRecords {
  readonly topic: string
  records: number
  /** New log offsets above the last of them, and above the last that belongs to a deleted topic. */
  end: number
  deletedEnd: number
}

/** The progress of a conversion. The saved state describes only committed entries, and files that are synced. */
export interface ConversionState {
  readonly settings: Record<string, string>
  /** Whether the conversion began on a store that may have been in use. Only then is the state saved. */
  readonly isResumable: boolean
  /**
   * Normally the log depends only on the entries, so it is the same on all members. A member-specific log follows this
   * member's consume queues instead. It has its own `shift`, so that no Raft group accepts it together with another log.
   */
  readonly isMemberSpecific: boolean
  /** The distance from each old log file to the new file with the same records. */
  readonly shift: number
  /** Whether the target has nothing beyond this state. */
  isClean: boolean
  cursor: SourceCursor
  /** The last converted record, which identifies the source. */
  anchor: { offset: number; bytes: string } | null
  min: number
  end: number
  /** The new log offset of the last record in the key index. */
  lastIndexed: number
  /** The last store time in the log, and in each full file by its start offset. */
  lastMs: number
  fileTimes: [start: number, lastMs: number][]
  readonly queues: QueueState[]
  skipped: SkippedRecords[]
}

/** Returns the state before the first entry of a log that begins at `start`. */
export function newState(
  work: Conversion,
  start: number,
  { isMemberSpecific, isResumable }: Pick<ConversionState, 'isMemberSpecific' | 'isResumable'>,
): ConversionState {
  const size = work.target.commitLogFileSize
  const member = Number(/\d*$/.exec(work.source.selfId)![0]) % MEMBERS_MAX
  const shift = Math.ceil(SHIFT_BYTES / size) * size * (isMemberSpecific ? 2 + member : 1)
  return {
    settings: settingsOf(work),
    isResumable,
    isMemberSpecific,
    shift,
    isClean: true,
    cursor: { offset: start, term: 0, index: -1 },
    anchor: null,
    min: shift + start,
    end: shift + start,
    lastIndexed: 0,
    lastMs: 0,
    fileTimes: [],
    queues: [],
    skipped: [],
  }
}

/** Returns null if the target has no intact state. Throws CONVERT_TARGET_MISMATCH. */
export function loadState(work: Conversion): ConversionState | null {
  const path = statePath(work)
  const bytes = readWhole(work.disk, path, { readOnly: true })
  const state = decodeJsonLine(bytes, 'decimal') as ConversionState | null
  if (state === null) return null
  for (const [name, value] of Object.entries(settingsOf(work))) {
    const before = state.settings[name]
    if (before !== value) throw mismatch(work, `was begun with ${name}=${before}, not ${value}`)
  }
  return state
}

export function saveState(work: Conversion, state: ConversionState): void {
  const to = statePath(work)
  const path = `${to}.tmp`
  applyNow(work.disk, [
    { kind: 'remove', path },
    { kind: 'replace', path, chunks: [encodeJsonLine(state, 'decimal')] },
    { kind: 'rename', path, to },
    folderSync(`${work.target.root}/${RESTORE_FOLDER}`),
  ])
}

export function statePath({ target }: Conversion): string {
  return `${target.root}/${RESTORE_FOLDER}/conversion`
}

export function mismatch({ target }: Conversion, text: string): ApogeeError {
  const message = `the conversion in ${target.root} ${text}: use its original source and settings, or an empty directory`
  return new ApogeeError('CONVERT_TARGET_MISMATCH', message)
}

function settingsOf({ rehearsal, source, target }: Conversion): Record<string, string> {
  return {
    format: String(FORMAT),
    '--rehearsal': String(rehearsal !== undefined),
    brokerName: source.brokerName,
    mappedFileSizeCommitLog: String(target.commitLogFileSize),
    mappedFileSizeConsumeQueue: String(target.consumeQueueFileSize),
    messageDelayLevel: target.delayMs.map((ms) => `${ms / 1000}s`).join(' '),
    messageIndexEnable: String(target.indexEnabled),
    maxHashSlotNum: String(target.indexSlots),
    maxIndexNum: String(target.indexEntries),
  }
}
