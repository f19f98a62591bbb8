// The reason for a dead letter is a separate record, so that consumers receive the dead letter unchanged. It is stored in
// a queue of the dead-letter topic that no route has, and found through the key index.
import { type BodyCodec, long, record, text } from '../body/codec.ts'
import { MessageConst } from '../message/message-const.ts'

export const REASON_QUEUE_ID = 1_000_001
const REASON_LENGTH_MAX = 512
const ORIGIN_ID_LENGTH_MAX = 64

export interface ReasonRecord {
  reason: string
  /** The dead letter lies between this log offset and the record. A resent message can have several dead letters. */
  fromOffset: number
}
export const ReasonRecord: BodyCodec<ReasonRecord> = record<ReasonRecord>({
  reason: text(),
  fromOffset: long(),
})

/** Returns the index key of the reason for a dead letter with these properties, or null if it cannot have one. */
export function reasonKeyOf(properties: ReadonlyMap<string, string>): string | null {
  const id = properties.get(MessageConst.ORIGIN_MESSAGE_ID)
  return id === undefined ? null : `__REASON:${id.slice(0, ORIGIN_ID_LENGTH_MAX)}`
}

export function truncateReason(reason: string): string {
  return reason.slice(0, REASON_LENGTH_MAX).toWellFormed()
}
