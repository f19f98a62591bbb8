import type { DiskError } from '@apogee/env'
import type { RecordView } from '@apogee/protocol'
import type { Hole } from '../commit-log/hole-record.ts'

/**
 * A store's log as replication sees it, on masters and slaves. Offsets are physical offsets of the log. While the store
 * is open, they move back only when a Raft group cuts the log, or, for `appended`, when a full device refuses records.
 */
export interface LogReplication {
  /** mappedFileSizeCommitLog, bytes. Master and slave must have the same. */
  readonly fileSize: number
  /** Oldest offset that is stored, the start of a file. For an empty log, the offset at which it begins. */
  readonly minOffset: number
  /** End of what is in memory (`appended`), in the files (`written`), and synced (`flushed`). */
  readonly appended: number
  readonly written: number
  readonly flushed: number
  /**
   * End of what this node has stored as durably as its flush mode asks for: `written`, or `flushed` with SYNC_FLUSH. A
   * slave acknowledges this offset to its master.
   */
  readonly stored: number
  /**
   * Calls `listener` after `written`, `flushed` or `minOffset` has moved, and when a writer that was `full` can take
   * bytes again. It is called in the same turn of the loop; one call may stand for several moves. Returns a function that
   * removes the listener.
   */
  onProgress(listener: () => void): () => void
  /**
   * Reads up to `length` bytes at `offset` into `into` at `at`, but never across the end of a file or beyond `written`.
   * `done` gets the number of bytes read; it is called at once when they are in memory. If the log does not have `offset`
   * (any more), `done` gets ENOENT.
   *
   * A blank record fills the end of a file. What follows its first 8 bytes reads as zeros, so a reader that has these 8
   * bytes may continue at the next file.
   */
  read(
    offset: number,
    into: Buffer,
    at: number,
    length: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void
  /**
   * Like `read`, for bytes that another copy of the log will keep. It ends before a damaged record, and tries to repair it.
   * Until that has succeeded, or hole records stand for it, `done` gets EIO there. Only a record with a damaged body is
   * given as it is, because every reader notices that. Unlike `read`, it is background work, and may wait for the disk.
   * It may also end before a record that does not fit.
   */
  readVerified?(
    offset: number,
    into: Buffer,
    at: number,
    length: number,
    done: (error: DiskError | null, bytesRead: number) => void,
    purpose?: CopyPurpose,
  ): void
  /** Whether the checksums of a record of this log hold; see CheckedRanges. */
  holds?(view: RecordView, buffer: Uint8Array): boolean
  /** Returns the highest record boundary at or below `offset`: the log can be cut there. Reads the file from its start. */
  boundaryAtOrBelow(offset: number): Promise<number>

  /** Whether a part of [from, to) is known to be damaged. */
  isDamaged?(from: number, to: number): boolean
  /**
   * Whether a part of [from, to) is damaged, and a replica may still repair it. A comparison of logs must wait for that,
   * because it would take the damage for a divergence.
   */
  awaitsRepair?(from: number, to: number): boolean
  /** Bytes of damaged ranges that were repaired since the start. */
  readonly repairedBytes?: number
  /** The damaged ranges for which `read` returns hole records, oldest first. */
  readonly holes?: readonly Hole[]
  /**
   * Takes the master's holes. Where this log lacks the same range, `read` then returns the same hole records as on the
   * master, so that a comparison of the two logs finds no divergence.
   */
  adoptHoles?(holes: readonly Hole[]): void

  // For the master:
  /**
   * Makes acknowledgements and visibility wait for replicas (SYNC_MASTER with inSyncReplicas above 1). A sender that
   * waits longer than `timeoutMs` gets STORED_SLAVE_TIMEOUT, and its record becomes visible.
   */
  requireReplicas(timeoutMs: number): void
  /**
   * Tells the log that enough replicas have it up to `offset`. `available` tells whether enough replicas are in sync at
   * all. If not, all records, waiting and new, are acknowledged as STORED_NO_SLAVE once this node has stored them.
   */
  setReplicated(offset: number, available: boolean): void
  /**
   * Keeps retention from deleting the log from `offset` on, unless the disk is nearly full. Infinity: no replica needs
   * it.
   */
  retainFrom(offset: number): void
  /**
   * Tells that a replica begins to copy at `offset`, or asks for it again. When the log is damaged there and no other copy
   * can repair it, `read` gives hole records for the damaged part a few seconds later.
   */
  resumeAt?(offset: number): void

  // For the slave:
  readonly replica: ReplicaWriter
}

export type CopyPurpose = 'replica' | 'backup'

/** Reads with `readVerified` if the log has it. */
export function readForCopy(
  log: Pick<LogReplication, 'read' | 'readVerified'>,
  offset: number,
  into: Buffer,
  at: number,
  length: number,
  done: (error: DiskError | null, bytesRead: number) => void,
  purpose: CopyPurpose = 'replica',
): void {
  if (log.readVerified === undefined) log.read(offset, into, at, length, done)
  else log.readVerified(offset, into, at, length, done, purpose)
}

export const REPLICA_OK = 0
/** The bytes do not continue what is there: the slave must connect to its master again. */
export const REPLICA_GAP = 1
/** The bytes are not the expected record: wrong magic, size, offset or body CRC. Nothing of the bad record was taken. */
export const REPLICA_MALFORMED = 2
/** The log is closed, has failed, or its device is full. Nothing was taken. */
export const REPLICA_UNAVAILABLE = 3
export type ReplicaStatus = 0 | 1 | 2 | 3

/**
 * Takes a master's log as raw bytes, in pieces of any size, and appends its records unchanged. Only for a slave's store.
 */
export interface ReplicaWriter {
  /**
   * Offset of the next byte: the end of the log, plus what has arrived of an incomplete record.
   *
   * A blank record fills the end of a file, and its first 8 bytes are enough. Once they have arrived, `appended` is the
   * end of the file, and so is `stored` as soon as the blank is written. The master may send the filler behind them
   * whole, in part or not at all; the next piece then begins at the next file. A slave can therefore acknowledge an
   * offset beyond what its master has sent, and the master must not take that for a forged one.
   */
  readonly received: number
  /** Too much waits for the disk: stop reading from the master until `onProgress` reports and `full` is false. */
  readonly full: boolean
  /**
   * Appends the bytes of the master's log at `offset`. They may be reused when this returns. With `verify` the CRC of
   * each body is checked: for masters whose frames carry no checksum.
   */
  append(offset: number, bytes: Buffer, verify: boolean): ReplicaStatus
  /** Drops an incomplete record after the connection was lost: `received` equals `appended` again. */
  reset(): void
  /**
   * Lets an empty log begin at `offset`, the start of a file. If that is not possible at this moment, `append` answers
   * with REPLICA_GAP, and the slave tries again with its next connection.
   */
  startAt(offset: number): void
}
