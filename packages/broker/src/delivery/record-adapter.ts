import { assert, type Malformed, readInt32, type Steps } from '@apogee/base'
import {
  type ClientTraits,
  inspectRecord,
  isDlqTopic,
  MessageSysFlag,
  RECORD_OK,
  RecordView,
} from '@apogee/protocol'
import { type BodyVerdict, checkBody, hasCodec, withoutCompression } from './body-check.ts'
import { isPlain, needsRewrite, type RecordReader, rewriteRecord } from './record-layout.ts'

/** A response ends early once so many bytes were decompressed for it, or conversions have added so many. */
const PLAIN_BYTES_ENOUGH = 16 * 1024 * 1024
const GROWTH_BYTES_ENOUGH = 1024 * 1024
/** The work that a failed decompression is assumed to have cost. */
const FAILED_CHECK_BYTES = PLAIN_BYTES_ENOUGH / 8
/** The size of the cache of intact bodies; a prime, so that records of equal size use all slots. */
const INTACT_SLOTS = 65_521
const NEEDS_NO_CHECK: BodyVerdict = { kind: 'intact', plainBytes: 0 }

export interface SkippedRecord {
  readonly record: Buffer
  readonly problem: Malformed
}

export interface AdaptedRecords {
  readonly records: Buffer[]
  readonly skipped: SkippedRecord[]
  /** The queue offsets of the records whose bodies could not be checked. */
  readonly unchecked: number[]
  /** The queue offset of the first record that was left for the next read; null if none was. */
  readonly nextOffset: number | null
  /** Whether the response must take no more records, even from another queue. */
  readonly isFull: boolean
}

/** Converts the records of a read to a form that their consumer can decode. Performs no I/O. */
export class RecordAdapter {
  private readonly view = new RecordView()
  /** Pairs of log offset and fingerprint, so that the groups of a topic share one check of each body. */
  private intact: Float64Array | null = null

  /** Whether the reader can take the first `size` bytes unchanged. Allocates nothing. */
  isReadable(bytes: Buffer, size: number, reader: RecordReader): boolean {
    const { view } = this
    for (let at = 0; at < size; at += readInt32(bytes, at)) {
      if (!reader.isPop && isPlain(bytes, at)) continue
      // The store has checked the records.
      assert(inspectRecord(bytes, at, size, view) === RECORD_OK, 'a read returns whole records', at)
      if (needsRewrite(bytes, view, reader) || this.needsCheck(bytes, view, reader.traits))
        return false
    }
    return true
  }

  *adapt(bytes: Buffer, topic: string, reader: RecordReader): Steps<AdaptedRecords> {
    const { traits } = reader
    const view = new RecordView()
    const records: Buffer[] = []
    const skipped: SkippedRecord[] = []
    const unchecked: number[] = []
    let plainBytes = 0
    let growth = 0
    const isFull = (): boolean => plainBytes >= PLAIN_BYTES_ENOUGH || growth >= GROWTH_BYTES_ENOUGH
    for (let at = 0; at < bytes.length; at += view.totalSize) {
      assert(
        inspectRecord(bytes, at, bytes.length, view) === RECORD_OK,
        'a read returns whole records',
        at,
      )
      if (isFull())
        return {
          records,
          skipped,
          unchecked,
          nextOffset: view.queueOffset,
          isFull: records.length > 0,
        }
      const needsCheck = this.needsCheck(bytes, view, traits)
      const verdict = needsCheck ? yield* checkBody(bytes, view, traits) : NEEDS_NO_CHECK
      if (needsCheck && verdict.kind === 'intact') this.markIntact(view)
      if (verdict.kind === 'unchecked') unchecked.push(view.queueOffset)
      plainBytes += workOf(verdict)

      const stored = { sysFlag: view.sysFlag, body: bytes.subarray(view.bodyStart, view.bodyEnd) }
      let content = verdict.kind === 'converted' ? verdict.content : stored
      const isFatal = verdict.kind === 'undecodable' && traits.dropsAfterCorruptBody
      const isSkipped = isFatal && !isDlqTopic(topic)
      // A dead letter has nowhere else to go, so its consumer gets the stored bytes.
      if (isFatal && !isSkipped) content = { ...stored, sysFlag: withoutCompression(view.sysFlag) }

      const isChanged = content !== stored || needsRewrite(bytes, view, reader)
      const original = bytes.subarray(at, at + view.totalSize)
      if (isSkipped) skipped.push({ record: original, problem: verdict.problem })
      else records.push(isChanged ? rewriteRecord(bytes, view, reader, content) : original)
      growth += content.body.length - stored.body.length
      yield
    }
    return { records, skipped, unchecked, nextOffset: null, isFull: isFull() && records.length > 0 }
  }

  private needsCheck(bytes: Buffer, view: RecordView, traits: ClientTraits): boolean {
    if ((view.sysFlag & MessageSysFlag.COMPRESSED) === 0 || view.bodyStart === view.bodyEnd)
      return false
    if (!hasCodec(bytes, view, traits)) return true
    return traits.dropsAfterCorruptBody && !this.isIntact(view)
  }

  private isIntact(view: RecordView): boolean {
    const slot = slotOf(view)
    return (
      this.intact?.[slot] === view.physicalOffset && this.intact[slot + 1] === fingerprintOf(view)
    )
  }

  private markIntact(view: RecordView): void {
    this.intact ??= new Float64Array(2 * INTACT_SLOTS).fill(-1)
    const slot = slotOf(view)
    this.intact[slot] = view.physicalOffset
    this.intact[slot + 1] = fingerprintOf(view)
  }
}

function workOf(verdict: BodyVerdict): number {
  // An unchecked body ends the response, so that the client drops nothing else if it is corrupt.
  if (verdict.kind === 'unchecked') return PLAIN_BYTES_ENOUGH
  return verdict.kind === 'undecodable' ? FAILED_CHECK_BYTES : verdict.plainBytes
}

function slotOf(view: RecordView): number {
  return 2 * (view.physicalOffset % INTACT_SLOTS)
}

/** After a truncation of the log, another record can have the same offset. */
function fingerprintOf(view: RecordView): number {
  return view.bodyCrc ^ view.sysFlag
}
