// Assertions about sent and received messages, which must hold for every client.
import { deepEqual, equal, match } from 'node:assert/strict'
import type { ReceivedMessage, SentMessage } from './client-program.ts'

/** Returns the bodies that the command `send` makes: prefix-0, prefix-1 and so on. */
export function bodies(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`)
}

export function bodiesOf(messages: readonly { body: string }[]): string[] {
  return messages.map((message) => message.body)
}

/** Checks that every message was acknowledged, and that the offsets in each queue have no gaps from `first` on. */
export function assertAcknowledged(sent: readonly SentMessage[], count: number, first = 0): void {
  equal(sent.length, count)
  const byQueue = new Map<number, number[]>()
  for (const message of sent) {
    equal(message.status, 'SEND_OK', message.body)
    const offsets = byQueue.get(message.queueId) ?? []
    offsets.push(message.queueOffset)
    byQueue.set(message.queueId, offsets)
  }
  for (const [queueId, offsets] of byQueue) {
    const sorted = offsets.toSorted((a, b) => a - b)
    const dense = sorted.map((_, index) => first + index)
    deepEqual(sorted, dense, `offsets of queue ${queueId} are dense`)
  }
}

/** Checks that exactly these bodies were received, each of them once, in any order. */
export function assertSameBodies(
  received: readonly { body: string }[],
  wanted: readonly string[],
): void {
  deepEqual(bodiesOf(received).toSorted(), wanted.toSorted())
}

/** Checks that each acknowledged message was received once, with the queue, offset and id that its sender was told. */
export function assertDelivered(
  received: readonly ReceivedMessage[],
  sent: readonly SentMessage[],
): void {
  const place = (message: SentMessage | ReceivedMessage): string =>
    `${message.queueId}/${message.queueOffset} ${message.msgId} ${message.body}`
  deepEqual(received.map(place).toSorted(), sent.map(place).toSorted())
}

/** Reads an offset message id, which contains the address of the broker and the physical offset in hexadecimal digits. */
export function decodeOffsetMessageId(id: string): { host: string; port: number; offset: number } {
  match(id, /^[0-9A-F]{32}$/)
  const bytes = Buffer.from(id, 'hex')
  const host = [...bytes.subarray(0, 4)].join('.')
  return { host, port: bytes.readInt32BE(4), offset: Number(bytes.readBigInt64BE(8)) }
}
