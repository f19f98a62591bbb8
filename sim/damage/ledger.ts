// The record of everything that clients were told. It is plain data, so that each copy of a store can have its own.
import { crc32 } from 'node:zlib'
import type { MessageExt } from '@apogee/protocol'

export const STREAM_KINDS = [
  'plain',
  'recreated',
  'delayed',
  'timer',
  'transaction',
  'retried',
  'pop',
] as const
export type StreamKind = (typeof STREAM_KINDS)[number]

/** A topic with one queue and one kind of message. */
export interface Stream {
  readonly topic: string
  readonly kind: StreamKind
}

export interface Sent {
  /** The topic of the message's stream. */
  readonly topic: string
  /** The UNIQ_KEY, which also begins the body. */
  readonly name: string
  readonly tag: string
  /** The result of `contentOf`. */
  readonly content: string
  /** `never` is for a message that was rolled back, deleted or acknowledged by its consumer, or is due in a day. */
  delivery: 'required' | 'possible' | 'never'
  /** The position of the acknowledged record. For a waiting message, the queue offset is that of a system queue. */
  readonly queueOffset: number
  readonly logOffset: number
}

export interface Ledger {
  readonly streams: readonly Stream[]
  readonly sent: Sent[]
  /** All fields of each message that was read, by `TOPIC@OFFSET`. */
  readonly seen: Map<string, string>
  /** The result of `readTables` before the damage. */
  tables: Map<string, string>
}

/** A contradiction between an observation and the ledger. */
export interface Finding {
  /**
   * - `changed`: a message has other fields or another offset.
   * - `missing`: a message is not delivered or not found.
   * - `state`: a table is wrong, or a message is delivered that should not be.
   * - `stuck`: a step fails or does not end.
   * - `unrepaired`: damage remains after a scrub.
   * - `alarm`: a broker reports damage or a loss that does not exist.
   */
  readonly kind: 'changed' | 'missing' | 'state' | 'stuck' | 'unrepaired' | 'alarm'
  /** The name of the member that was asked. */
  readonly member: string
  /** The stream that it concerns, if there is one. */
  readonly topic?: string | undefined
  readonly message?: Sent
  readonly text: string
}

type Content = Pick<MessageExt, 'body' | 'bornTimestamp' | 'flag' | 'properties'>

/** Returns the fields that a producer sets, and that every copy of its message keeps. */
export function contentOf({ body, bornTimestamp, flag, properties }: Content): string {
  const own = ['UNIQ_KEY', 'TAGS', 'KEYS', 'amount'].map((name) => properties.get(name))
  return [...own, flag, bornTimestamp, body.length, crc32(body)].join(' ')
}

export function fieldsOf(message: MessageExt): string {
  return JSON.stringify({
    ...message,
    body: crc32(message.body),
    properties: [...message.properties],
  })
}

/** Whether consumers read a stream's messages at the offsets that their sends returned. */
export function isDirect({ kind }: Stream): boolean {
  return kind === 'plain' || kind === 'recreated'
}

/** Returns the group that fails or pops the messages of a stream. */
export function groupOf({ topic }: Stream): string {
  return `of-${topic}`
}

/** Returns the topic from which a stream's messages are pulled. */
export function destinationOf(stream: Stream): string {
  return stream.kind === 'retried' ? `%RETRY%${groupOf(stream)}` : stream.topic
}
