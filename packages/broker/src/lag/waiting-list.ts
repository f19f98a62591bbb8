import { SystemTopic } from '@apogee/protocol'
import {
  undecidedNow,
  type WaitingMessagesDeps,
  waitingOf,
  waitingRecord,
} from './waiting-messages.ts'

/** Limits of one answer: records that are read, bytes that are read, and messages that are found. */
const READS_MAX = 1024
const BYTES_MAX = 8 * 1024 * 1024
const FOUND_MAX = 64

/**
 * Lists the messages that wait for a topic and lie below an offset of the log, newest first. The tables of timers and delay
 * levels do not know topics, so their records are read. `restBelowOffset` is 0 when no further record can follow.
 */
export async function listWaiting(
  deps: WaitingMessagesDeps,
  topic: string,
  belowOffset: number,
): Promise<{ records: Buffer[]; restBelowOffset: number }> {
  const highest = new HighestPositions(belowOffset)
  const undecided = await undecidedNow(deps, topic)
  for (const position of undecided) highest.add(position)
  deps.timers.forEachPosition((position) => highest.add(position))
  for (const { from, queueId } of deps.schedule.waiting()) addLevel(deps, queueId, from, highest)
  const positions = highest.sorted()
  const records: Buffer[] = []
  let bytes = 0
  for (const [index, position] of positions.entries()) {
    const record = await deps.store.readRecord(position)
    const waiting = record && (await waitingOf(deps, record, topic, undecided))
    if (waiting !== null) records.push(waitingRecord(deps.store, waiting))
    bytes += record?.length ?? 0
    const isFull = records.length === FOUND_MAX || bytes >= BYTES_MAX || index + 1 === READS_MAX
    if (isFull) return { records, restBelowOffset: position }
  }
  return { records, restBelowOffset: 0 }
}

/** Adds the records of a delay level from the newest down to the offset `from`, while they can be among the highest. */
function addLevel(
  { store }: WaitingMessagesDeps,
  queueId: number,
  from: number,
  highest: HighestPositions,
): void {
  const positionAt = (offset: number): number =>
    store.positionOf(SystemTopic.SCHEDULE, queueId, offset)
  const first = Math.max(from, store.minOffset(SystemTopic.SCHEDULE, queueId))
  let end = first
  for (let above = store.maxOffset(SystemTopic.SCHEDULE, queueId); end < above; ) {
    const middle = Math.floor((end + above) / 2)
    if (positionAt(middle) < highest.below) end = middle + 1
    else above = middle
  }
  for (let offset = end - 1; offset >= Math.max(first, end - READS_MAX); offset--) {
    if (!highest.add(positionAt(offset))) return
  }
}

/** Selects the READS_MAX highest positions below a limit from any number of them. */
class HighestPositions {
  readonly below: number
  private positions: number[] = []
  private floor = 0

  constructor(below: number) {
    this.below = below
  }

  /** Returns false when the position cannot be among the highest. */
  add(position: number): boolean {
    if (position >= this.below || position < this.floor) return false
    if (this.positions.push(position) === 2 * READS_MAX) this.floor = this.sorted().at(-1)!
    return true
  }

  /** Returns the highest positions, the highest first. */
  sorted(): readonly number[] {
    this.positions = this.positions.sort((a, b) => b - a).slice(0, READS_MAX)
    return this.positions
  }
}
