import {
  type BodyCodec,
  bool,
  double,
  list,
  long,
  nullable,
  optional,
  record,
  text,
} from './codec.ts'

/** `lastMinute` counts from the epoch. `topic` narrows `sent`; `group` narrows `delivered` and `lag`. */
export const SamplesHeader = { lastMinute: 'int', topic: 'string?', group: 'string?' } as const

/** One value per minute, oldest first; null where unknown. `sent` and `delivered` count the messages of that minute. */
export interface BrokerSamples {
  sent: (number | null)[]
  delivered: (number | null)[]
  lag: (number | null)[]
  /** Whether values of the topic or group are missing because only the largest ones are recorded. */
  isLeftOut: boolean
}
export const BrokerSamples: BodyCodec<BrokerSamples> = record<BrokerSamples>({
  sent: list(nullable(double())),
  delivered: list(nullable(double())),
  lag: list(nullable(double())),
  isLeftOut: bool(),
})

/** An entry in the event list of a server. */
export interface ServerEvent {
  timeMs: number
  /** A stable name, such as `server_started` or `raft_role`. */
  event: string
  /** The log sentence, followed by its fields as `name=value`. */
  message: string
  /** A sentence that names the server, such as "broker-a/n2 became leader in term 2." Older entries have none. */
  summary?: string | undefined
}
export const ServerEvent: BodyCodec<ServerEvent> = record<ServerEvent>({
  timeMs: long(),
  event: text(),
  message: text(),
  summary: optional(text()),
})
export type ServerEvents = ServerEvent[]
export const ServerEvents: BodyCodec<ServerEvents> = list(ServerEvent)
