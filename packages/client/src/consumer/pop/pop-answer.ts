import type { PopMessageResponseHeader } from '@apogee/protocol'
import type { MessageQueue } from '../../api/message.ts'

export interface PopAnswer {
  readonly header: PopMessageResponseHeader
  /** First offset of the check point of each queue, by kind of topic and queue id: `0@3`. */
  readonly startOffsets: ReadonlyMap<string, number>
  /** How often messages were delivered before, by queue (`0@3`) or message (`0@qo3%17`). Only in ordered consumption. */
  readonly orderCounts: ReadonlyMap<string, number>
  readonly body: Buffer
}

/**
 * A check point: the messages of one queue that a broker has hidden for this member together. The broker knows them by
 * these values, which it wants back with each acknowledgement (Java: PopCheckPoint).
 */
export interface PopPoint {
  /** The queue that stores the messages. For a message that comes again, this is a queue of a retry topic. */
  readonly queue: MessageQueue
  readonly startOffset: number
  readonly popTime: number
  readonly invisibleTime: number
  readonly reviveQid: number
}

/** A message that was popped, as far as its broker is concerned. */
export interface Popped {
  readonly queueOffset: number
  point: PopPoint
  /** Monotonic time at which the message comes again. */
  hiddenUntilMs: number
  /** For an entry of an inner batch: the batch, which the broker knows in its place. */
  readonly batch: SharedReceipt | null
}

/** The receipt that the entries of an inner batch share; see PoppedBatch. */
export interface SharedReceipt extends Popped {
  /** Resolves to whether all entries are acknowledged, so that the batch must be. May be repeated. */
  acknowledge(entry: Popped): Promise<boolean>
  /** Calls `send` to change the invisible time, unless the same change is under way. */
  change(invisibleMs: number, send: () => Promise<void>): Promise<void>
}
