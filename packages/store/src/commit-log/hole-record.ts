import { MessageSysFlag, RECORD_BLANK_MIN_SIZE, type RecordView } from '@apogee/protocol'
import { draftSize, encodeBlank, encodeDraft, RecordDraft } from './record-draft.ts'

// A broker cannot send a part of its log that is no sequence of records any more. It sends hole records of the same length
// in its place, so that everything behind keeps its offset. A hole record is a valid record that belongs to no queue, in
// Apache's broker too: it has the flag of half messages, the topic `-`, a body of zeros, and in `queueOffset` the end of
// the part that it stands for.
//
//   inside of a file       │ hole record │ hole record │ next record …
//   up to its end          │ hole record │ blank record                  │

/** The topic has one character, so that a hole record is no longer than the shortest record. */
const TOPIC = Uint8Array.of(0x2d)
const PIECE_BYTES_MAX = 1 << 20
const NO_HOST = new Uint8Array(8)

/** A part of one file of the log in which no record can be found. `storeMs` is the store time of the record before it. */
export interface Hole {
  readonly from: number
  readonly to: number
  readonly storeMs: number
}

/** Returns the end of the part that a hole record stands for; −1 for every other record. */
export function holeEndOf(buffer: Uint8Array, view: RecordView): number {
  const isHole =
    view.topicEnd - view.topicStart === 1 &&
    buffer[view.topicStart] === TOPIC[0] &&
    (view.sysFlag & MessageSysFlag.TRANSACTION_MASK) === MessageSysFlag.TRANSACTION_PREPARED
  return isHole ? view.queueOffset : -1
}

/** Fills `into` with the bytes that stand for `hole` from `offset` on. `into` must not reach beyond the hole. */
export function fillWithHole(hole: Hole, fileSize: number, offset: number, into: Buffer): void {
  into.fill(0)
  for (const { bytes, from } of piecesOf(hole, fileSize, offset, offset + into.length)) {
    if (from + bytes.length > offset) {
      bytes.copy(into, Math.max(0, from - offset), Math.max(0, offset - from))
    }
  }
}

/** Yields the records of a hole that begin below `end`, and at least all those that end above `start`. */
function* piecesOf(
  { from, storeMs, to }: Hole,
  fileSize: number,
  start: number,
  end: number,
): Generator<{ from: number; bytes: Buffer }> {
  const length = to - from
  if (to % fileSize === 0) {
    const size = length >= HEAD_BYTES + RECORD_BLANK_MIN_SIZE ? HEAD_BYTES : 0
    const bytes = Buffer.alloc(size + RECORD_BLANK_MIN_SIZE)
    if (size > 0) encodeHole({ from, to, storeMs }, size).copy(bytes)
    encodeBlank(length - size, bytes, size)
    yield { from, bytes }
    return
  }
  const count = Math.ceil(length / PIECE_BYTES_MAX)
  const placeOf = (piece: number): number => from + Math.floor((length * piece) / count)
  for (let piece = 0; piece < count && placeOf(piece) < end; piece++) {
    const part = { from: placeOf(piece), to: placeOf(piece + 1), storeMs }
    if (part.to > start) yield { from: part.from, bytes: encodeHole(part, part.to - part.from) }
  }
}

function holeDraft(): RecordDraft {
  const draft = new RecordDraft()
  draft.topicBytes = TOPIC
  draft.sysFlag = MessageSysFlag.TRANSACTION_PREPARED
  draft.bornHost = NO_HOST.subarray(0, 4)
  return draft
}

/** The size of a hole record without a body. */
export const HEAD_BYTES: number = draftSize(holeDraft(), NO_HOST.length)

function encodeHole({ from, storeMs, to }: Hole, size: number): Buffer {
  const draft = holeDraft()
  draft.setBody(new Uint8Array(size - HEAD_BYTES))
  draft.physicalOffset = from
  draft.queueOffset = to
  draft.bornTimestamp = draft.storeTimestamp = storeMs
  const bytes = Buffer.alloc(size)
  encodeDraft(draft, NO_HOST, size, bytes, 0)
  return bytes
}
