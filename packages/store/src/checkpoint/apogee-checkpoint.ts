import { assert } from '@apogee/base'
import type { Disk, Done } from '@apogee/env'
import { decodeJsonLine, encodeJsonLine } from '../json-line.ts'
import { Checkpoint } from './checkpoint.ts'
import { coarsened } from './log-ranges.ts'
import { SmallFile } from './small-file.ts'

// apogee.checkpoint, 8192 bytes: two slots of 4096 bytes that are written in turn. Whatever a crash does to one slot, the
// other is whole, and no rename with its sync of the folder on the event loop is needed. A slot is a line of JSON, a line
// with its CRC-32 in hexadecimal, and zeros.
//
//   {"sequence":7,"dispatchedThrough":…,"flushedThrough":…,"indexedThrough":…,"logEnd":null,"apache":[…,…,…]}
//   0f3c81aa
//
// After `logEnd`, `"missing":[[from,to],…]` follows while there are such parts of the log, and `"queueSums":n` once
// a queue has checksums.
// Earlier versions do not keep `"files":{"start":…,"size":…}`, so it is absent after one of them has used the store.
//
// Apache's broker does not know this file. `apache` repeats the three times of Apache's checkpoint: if they differ from
// those in the file `checkpoint`, an Apache broker has used the store since, and the slot is void.

const SLOT_SIZE = 4096
/** Parts of the log in `missing`: as many as surely fit into a slot. More are joined with their neighbors. */
const MISSING_MAX = 64

/** Log offsets at which a part of the log begins and ends. */
export type LogRange = readonly [from: number, to: number]

/** The values that Apogee's recovery needs besides those of Apache's checkpoint. All of them are log offsets. */
export interface ApogeeCheckpointValues {
  /** The consume queues have the units of all records below this offset, synced. */
  dispatchedThrough: number
  /** The log is synced up to this offset. */
  flushedThrough: number
  /** The index has the keys of all records below this offset, synced. */
  indexedThrough: number
  /** End of the log after a clean stop, otherwise `null`. */
  logEnd: number | null
  /** Damaged parts of the log below `dispatchedThrough`. Their messages are in no queue; see RepairQueue. */
  missing: readonly LogRange[]
  /** The queues were built without their checksums, and `missing` is not repaired yet; see RecoveryReport. */
  lacksQueueBounds?: true
  /** The sequence number that apogee.queues must have reached; see SumsFile. Absent when that file is not valid. */
  queueSums?: number
  /**
   * The offset at which the log starts, saved before retention deletes a file, and the size of its files. Files below the
   * start have returned, unless `isExpiring` says that their deletion was under way. For `expiredBelow`, see LogFiles.
   */
  files?: {
    readonly start: number
    readonly size: number
    readonly isExpiring?: true
    readonly expiredBelow?: number
    /** See DamageReport. */
    readonly emptiedBelow?: number
  }
}

interface Slot extends Omit<ApogeeCheckpointValues, 'missing'> {
  missing?: readonly LogRange[]
  sequence: number
  apache: readonly [number, number, number]
}

/** Whether files have returned before the recorded start of the log. */
export function hasEarlierFiles(own: ApogeeCheckpointValues | null, logStart: number): boolean {
  return own?.files !== undefined && logStart < own.files.start && own.files.isExpiring !== true
}

/** Reads both checkpoints of a stopped store. Throws a DiskError. */
export function readCheckpoints(
  disk: Disk,
  root: string,
): { checkpoint: Checkpoint; sidecar: ApogeeCheckpoint; own: ApogeeCheckpointValues | null } {
  const checkpoint = new Checkpoint(`${root}/checkpoint`, disk)
  const sidecar = new ApogeeCheckpoint(`${root}/apogee.checkpoint`, disk)
  checkpoint.load()
  return { checkpoint, sidecar, own: sidecar.load(checkpoint) }
}

export class ApogeeCheckpoint {
  private readonly file: SmallFile
  private sequence = 0
  private saving = false

  constructor(path: string, disk: Disk) {
    this.file = new SmallFile(path, 2 * SLOT_SIZE, disk)
  }

  /** Returns the newest values that match `checkpoint` as it was loaded; `null` when none do. Throws a DiskError. */
  load(checkpoint: Checkpoint): ApogeeCheckpointValues | null {
    const times = timesOf(checkpoint)
    let best: Slot | null = null
    for (const slot of this.readSlots()) {
      this.sequence = Math.max(this.sequence, slot.sequence)
      if (slot.apache.some((time, i) => time !== times[i])) continue
      if (best === null || slot.sequence > best.sequence) best = slot
    }
    // A deleted checkpoint reads as zero times, which would match the slot saved before the first message.
    if (best === null || (best.sequence < this.sequence && !checkpoint.exists)) return null
    const { dispatchedThrough, flushedThrough, indexedThrough, logEnd, missing = [] } = best
    const sums = best.queueSums === undefined ? {} : { queueSums: best.queueSums }
    const files = best.files === undefined ? {} : { files: best.files }
    const bounds = best.lacksQueueBounds === true ? { lacksQueueBounds: true as const } : {}
    const optional = { ...sums, ...files, ...bounds }
    return { dispatchedThrough, flushedThrough, indexedThrough, logEnd, missing, ...optional }
  }

  /**
   * Writes and syncs `values` without blocking the loop; one call at a time. Call this before saving `checkpoint`: after
   * a crash between the two, the older slot still matches the checkpoint on disk.
   */
  save(values: ApogeeCheckpointValues, checkpoint: Checkpoint, done: Done): void {
    assert(!this.saving, 'sidecar saved twice at once')
    this.saving = true
    const { bytes, position } = this.nextSlot(values, checkpoint)
    this.file.write(bytes, position, (error) => {
      this.saving = false
      done(error)
    })
  }

  /** Like `save`, but blocks, for recovery. The file must exist. Throws a DiskError. */
  saveNow(values: ApogeeCheckpointValues, checkpoint: Checkpoint): void {
    const { bytes, position } = this.nextSlot(values, checkpoint)
    this.file.writeNow(bytes, position)
  }

  private nextSlot(
    values: ApogeeCheckpointValues,
    checkpoint: Checkpoint,
  ): { bytes: Buffer; position: number } {
    this.sequence++
    const { missing, ...others } = values
    const slot: Slot = {
      sequence: this.sequence,
      ...others,
      ...(missing.length > 0 ? { missing: coarsened(missing, MISSING_MAX) } : {}),
      apache: timesOf(checkpoint),
    }
    return { bytes: encodeSlot(slot), position: (this.sequence % 2) * SLOT_SIZE }
  }

  private readSlots(): Slot[] {
    const bytes = this.file.read(2 * SLOT_SIZE)
    const slots = [bytes.subarray(0, SLOT_SIZE), bytes.subarray(SLOT_SIZE)].map(decodeSlot)
    return slots.filter((slot) => slot !== null)
  }
}

function timesOf(checkpoint: Checkpoint): [number, number, number] {
  return [
    checkpoint.physicMsgTimestamp,
    checkpoint.logicsMsgTimestamp,
    checkpoint.indexMsgTimestamp,
  ]
}

function encodeSlot(slot: Slot): Buffer {
  const bytes = Buffer.alloc(SLOT_SIZE)
  const length = encodeJsonLine(slot, 'hex').copy(bytes)
  assert(length < SLOT_SIZE, 'sidecar slot too large', length)
  return bytes
}

function decodeSlot(bytes: Buffer): Slot | null {
  const value = decodeJsonLine(bytes, 'hex')
  return isSlot(value) ? value : null
}

function isSlot(value: unknown): value is Slot {
  if (typeof value !== 'object' || value === null) return false
  const slot = value as { [key: string]: unknown }
  const { apache, logEnd, missing = [] } = slot
  return (
    isOffset(slot['sequence']) &&
    isOffset(slot['dispatchedThrough']) &&
    isOffset(slot['flushedThrough']) &&
    isOffset(slot['indexedThrough']) &&
    (logEnd === null || isOffset(logEnd)) &&
    Array.isArray(missing) &&
    missing.every((range) => Array.isArray(range) && range.length === 2 && range.every(isOffset)) &&
    Array.isArray(apache) &&
    apache.length === 3 &&
    apache.every(isOffset)
  )
}

function isOffset(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}
