export interface QueuePosition {
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
}

/** A reader's facts about a record that it cannot use. */
export interface FailedRead {
  /** The CRC-32 of the rejected bytes. Without a trailer, they may pass their checksum but contradict their queue. */
  readonly rejected?: number
  readonly message?: QueuePosition
  /** The offset is from a client, and may point into a body that looks like a record. Only a repair proves the damage. */
  readonly isDoubtful?: boolean
  /** Further fields for the log. */
  readonly details?: object
}

/** The part of the RepairQueue that readers use. */
export interface DamageSink {
  report(from: number, to: number, cause: FailedRead): Promise<void> | null
  endsSoon(repairing: Promise<void>): Promise<boolean>
  reportUnit(about: QueuePosition): void
}
