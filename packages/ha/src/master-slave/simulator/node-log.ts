import type { Env } from '@apogee/env'
import type { LogReplication } from '@apogee/store'

/** The part of a log that a disk holds, from `start` to `end`. */
export interface Held {
  readonly start: number
  readonly end: number
  readonly bytes: (from: number, to: number) => Buffer
}

export interface Appended {
  offset: number
  end: number
}

/** The log of one simulated node, over the life of many processes. It is in memory, or a store on a simulated disk. */
export interface NodeLog {
  /** The replication of the running process. */
  readonly replication: LogReplication
  readonly isOpen: boolean
  /** Whether the log rejects records for lack of space. A store notices freed space only at its next probe. */
  readonly isFull: boolean
  open(env: Env): void
  close(): Promise<void>
  /** Resolves once everything that was appended is on the disk for good. */
  whenDurable(): Promise<void>
  /** Tells a master's log whether it takes replicated records. */
  setReplica(isReplica: boolean): Promise<void>
  /** Appends a master's message. Returns null when the log refuses it. `answer` is called once, later. */
  append(
    id: number,
    size: number,
    waits: boolean,
    answer: (outcome: number) => void,
  ): Appended | null
  /** Cuts the closed log at `at`. */
  cut(cut: { at: number; end: number }): Promise<void>
  /** Empties the closed log, as an operator would. */
  wipe(): void
  /** The process has ended; with `power`, the machine has lost power. Called after the host was told. */
  crashed(power: boolean): void
  /** The part of the log that is sure to survive a kill at this moment; with `power`, a power cut. */
  held(power: boolean): Held
  /** Whether a message is in what is held. */
  has(held: Held, message: Promised): boolean
  /** Fills the device, or gives it space again. */
  setFull(isFull: boolean): void
  /** Makes disk calls take this many times as long. */
  slow(factor: number): void
  /** Deletes the oldest file if retention may. Returns whether it did. */
  retain(): boolean
  /** Opens a copy of the log in a world of its own. Returns what is wrong with the `promised` messages; null: nothing. */
  readBack(promised: readonly Promised[], power: boolean): Promise<string | null>
}

/** A message that was acknowledged as stored by enough nodes. */
export interface Promised extends Appended {
  id: number
}

/** Whether both hold the same bytes up to `end`, from where both begin. */
export function holdsSame(a: Held, b: Held, end: number): boolean {
  if (end > a.end || end > b.end) return false
  const start = Math.max(a.start, b.start)
  return start >= end ? start === end : a.bytes(start, end).equals(b.bytes(start, end))
}

/** Whether `longer` has all of `shorter` that it could have, and more. An empty log is continued by every other. */
export function continues(longer: Held, shorter: Held): boolean {
  if (shorter.start === shorter.end) return longer.start < longer.end
  const isOverlapping = longer.start < shorter.end && shorter.end < longer.end
  return isOverlapping && holdsSame(longer, shorter, shorter.end)
}

/** Returns a copy of what is held at the moment. */
export function copyHeld({ start, end, bytes }: Held): Held {
  const copy = Buffer.from(bytes(start, Math.max(start, end)))
  return { start, end, bytes: (from, to) => copy.subarray(from - start, to - start) }
}
