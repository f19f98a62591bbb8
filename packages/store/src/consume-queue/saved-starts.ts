import type { QueueSums, SumsOwner } from './queue-sums.ts'

interface QueueName {
  readonly topic: string
  readonly queueId: number
}

export interface SavedStart extends QueueName {
  /** Retention has deleted all messages below this offset, and perhaps some above it. */
  readonly start: number
  /** The log offset of the message at queue offset 0, if the checksums still cover it. */
  readonly firstPlace?: number
}

export function savedStartOf(owner: SumsOwner, sums: QueueSums, logMin: number): number {
  const inBlock = sums.firstBlockReaching(owner, logMin)
  return inBlock > sums.checkedFrom ? inBlock : sums.start
}

/**
 * Tells recovery where a queue starts whose first records may be in a damaged range of the log. If the queue started after
 * them, readers would take them for expired and skip them, instead of waiting for the repair.
 */
export class SavedStarts {
  /** The number of records that fit into the ranges that this recovery has skipped so far. */
  skippedRecords = 0
  private readonly starts: readonly SavedStart[]
  private byQueue: Map<string, SavedStart> | null = null

  constructor(starts: readonly SavedStart[]) {
    this.starts = starts
  }

  /** Returns the offset at which a queue starts that has no intact record below `offset`. */
  startOf(queue: QueueName, offset: number): number {
    if (this.skippedRecords === 0) return offset
    const saved = this.savedOf(queue)?.start ?? offset
    return Math.min(offset, Math.max(saved, offset - this.skippedRecords))
  }

  /** Whether the queue started at `offset` in the last run. */
  startedAt(queue: QueueName, offset: number): boolean {
    return this.savedOf(queue)?.start === offset
  }

  /** Whether, in the last run, the queue's message at offset 0 lay between the log offsets `from` and `to`, exclusive. */
  beganBetween(queue: QueueName, from: number, to: number): boolean {
    const place = this.savedOf(queue)?.firstPlace
    return place !== undefined && from < place && place < to
  }

  private savedOf(queue: QueueName): SavedStart | undefined {
    this.byQueue ??= new Map(this.starts.map((one) => [keyOf(one), one]))
    return this.byQueue.get(keyOf(queue))
  }
}

function keyOf({ queueId, topic }: QueueName): string {
  return `${topic}/${queueId}`
}
