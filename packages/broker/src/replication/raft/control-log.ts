import { batches, isMalformed, type Steps } from '@apogee/base'
import { type BodyCodec, decodeBody, encodeBody } from '@apogee/protocol'

/** The log of a Raft group, as the tables of its master are written to it. */
export interface ControlLog {
  /** Whether a change of a table must be written: this broker is the master, and the change does not come from the log. */
  isRecording(): boolean
  /** Appends a control record. False: this is not possible at the moment. */
  write(kind: string, json: string): boolean
  /** Appends a change that is answered only when the group has it. If that fails, the master writes a snapshot. */
  writeChange(kind: string, json: string): void
  /** Whether a member of the group runs a version that needs a LegacyRecord. */
  hasLegacyMember(): boolean
  /** Like `writeChange`, for a LegacyRecord. A record that is too large for the log is logged instead. */
  writeLegacy(kind: string, json: string): void
  /** The size that the JSON of a record should not exceed, bytes. */
  bytesMax(): number
  /** The log offset at which the last record ends. */
  end(): number
  /** Whether the group has committed the record that ends there. */
  isCommitted(end: number): boolean
  /** Calls back when `isCommitted` is true, or with false when this broker has lost its role before that. */
  whenCommitted(end: number, done: (isCommitted: boolean) => void): void
}

/** A committed control record. */
export interface ControlRecord {
  readonly json: Buffer
  /** The log offset at which the record ends. */
  readonly end: number
  /** False for a record found at the start: the queues already contain the messages behind it. */
  readonly isLive: boolean
}

/** The actions of a node when a record of one kind is committed. */
export interface RecordKind {
  /** Changes the table of a node that is not the master. */
  readonly apply: (record: ControlRecord) => void
  /** Runs on the master in place of `apply`. Most kinds need none: the master has made the change before it wrote it. */
  readonly confirm?: (record: ControlRecord) => void
}

/** A kind that the master applies like all others, so that every node makes the change at the same place of the log. */
export function forAll(apply: RecordKind['apply']): RecordKind {
  return { apply, confirm: apply }
}

/** A table that a Raft group replicates through its log. RaftTables lists all of them. */
export interface ReplicatedTable {
  /** The kinds of its control records, by name. */
  readonly kinds: Readonly<Record<string, RecordKind>>
  /** On the master: writes the whole table. The table may change at each `yield`, where the master's other work runs. */
  snapshot(): Iterable<void>
  /** On the master, once a second and before a handover: writes the changes that are not written at once. */
  flush?(): void
  /** Runs right before `lead`. All earlier records are applied by then, and no new ones are written. */
  prepareLead?(): Steps
  /** Called when this broker becomes the master, and when it is not the master any more. */
  lead?(): void
  follow?(): void
  /** Applies one record that had to wait for all others that were found at the start. False: none is left. */
  applyDeferred?(): boolean
  /** On the other nodes: a snapshot begins. `keeps` names those optional kinds that its master writes. */
  snapshotBegan?(keeps: readonly string[]): void
  /**
   * On the other nodes: the snapshot is complete, so an entry that it has not named does not exist. Later records are
   * applied between the steps, and their entries count as named.
   */
  snapshotEnded?(): Steps
}

/** Entries of a table in one control record, at most. */
export const ROWS_MAX = 500

/** Yields the JSON of one record after the other, with its rows. Only a single row can exceed `log.bytesMax`. */
export function* recordsOf<T>(
  log: Pick<ControlLog, 'bytesMax'>,
  rows: Iterable<T>,
  encode: (rows: readonly T[]) => string,
): Generator<{ json: string; rows: readonly T[] }> {
  for (const batch of batches(rows, ROWS_MAX)) {
    const json = encode(batch)
    const count = Math.ceil(Buffer.byteLength(json) / log.bytesMax())
    if (count <= 1 || batch.length === 1) yield { json, rows: batch }
    else {
      const step = Math.ceil(batch.length / (count + 1))
      for (let i = 0; i < batch.length; i += step) {
        yield* recordsOf(log, batch.slice(i, i + step), encode)
      }
    }
  }
}

/** Writes changed rows in as many records as they need: see ControlLog.writeChange. */
export function writeChanges<T>(
  log: ControlLog,
  kind: string,
  rows: Iterable<T>,
  encode: (rows: readonly T[]) => string = JSON.stringify,
): void {
  for (const { json } of recordsOf(log, rows, encode)) log.writeChange(kind, json)
}

export function textOf<T>(codec: BodyCodec<T>, value: T): string {
  return encodeBody(codec, value).toString()
}

/** Throws when the record is damaged. */
export function decode<T>(codec: BodyCodec<T>, json: Buffer): T {
  const value = decodeBody(codec, json)
  if (isMalformed(value)) throw new Error(`${value.code}: ${value.detail}`)
  return value
}

export function namesOf(json: Buffer): string[] {
  return JSON.parse(json.toString())
}
