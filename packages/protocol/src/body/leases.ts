import { type BodyCodec, bool, list, long, record, text } from './codec.ts'

/** The `aliveMs` of a client that has terminated. Its messages come again at once. */
export const LEASE_ENDED = -1

/** A consumer behind a proxy. */
export interface LeaseClient {
  clientId: string
  /** The client counts as alive for this long from now on; or LEASE_ENDED. */
  aliveMs: number
}

/** A message that was received by POP. */
export interface LeaseMessage {
  /** The consumer that works on the message. When it is empty, the request only asks whether the message is leased. */
  clientId: string
  consumerGroup: string
  /** The topic in which the message is stored, or the queue of its lite topic. */
  topic: string
  extraInfo: string
}

/** LEASE_MESSAGES. */
export interface LeaseMessagesRequestBody {
  clients: LeaseClient[]
  messages: LeaseMessage[]
  /** The leases of `messages` end this long after the messages were received, even if their consumers are alive. */
  maxMs: number
}
export const LeaseMessagesRequestBody: BodyCodec<LeaseMessagesRequestBody> =
  record<LeaseMessagesRequestBody>({
    clients: list(record<LeaseClient>({ clientId: text(), aliveMs: long() })),
    messages: list(
      record<LeaseMessage>({
        clientId: text(),
        consumerGroup: text(),
        topic: text(),
        extraInfo: text(),
      }),
    ),
    maxMs: long(),
  })

/** Answer to LEASE_MESSAGES. */
export interface LeaseMessagesResponseBody {
  /** For each message of the request: whether it is leased. One that is not in flight any more cannot be leased. */
  leased: boolean[]
}
export const LeaseMessagesResponseBody: BodyCodec<LeaseMessagesResponseBody> =
  record<LeaseMessagesResponseBody>({ leased: list(bool()) })
