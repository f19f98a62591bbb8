import { isMalformed } from '@apogee/base'
import type { BrokerServices } from '@apogee/broker'
import { asPromise, DiskFailure } from '@apogee/env'
import {
  decodeRecord,
  formatHost,
  MessageConst,
  offsetMsgIdOf,
  shownBody,
  splitKeys,
} from '@apogee/protocol'
import { QueueUnits } from '@apogee/store'

/** A message in the store of a broker. */
export interface StoredMessage {
  /** The brokerName, which a master shares with its slaves, for example `broker-a`. */
  readonly broker: string
  /** Name of the node that the message was read from: `broker-a`, or `broker-a-1` for a slave. */
  readonly node: string
  /** Topic in which the message is stored. */
  readonly topic: string
  /** Zero-based id of the queue on its broker. */
  readonly queueId: number
  /** Position of the message in its queue. */
  readonly queueOffset: number
  /** The bytes that the producer sent, decompressed if necessary. */
  readonly body: Buffer
  /** Tag of the message (property TAGS), by which consumers can filter. Undefined when it has none. */
  readonly tags: string | undefined
  /** Keys of the message (property KEYS), by which it can be found. Empty when it has none. */
  readonly keys: readonly string[]
  /** All properties of the message, its tag and keys included. */
  readonly properties: Readonly<Record<string, string>>
  /** Id assigned by the producer (UNIQ_KEY), as in the send result. Undefined if there is none. */
  readonly messageId: string | undefined
  /** Id assigned by the broker, which encodes its address and the commit log offset (Java: offsetMsgId). */
  readonly offsetMessageId: string
  /** Address of the sender as `host:port`. */
  readonly bornHost: string
  /** Time when the producer sent the message, in epoch ms. */
  readonly bornTimestamp: number
  /** Time when the broker stored the message, in epoch ms. */
  readonly storeTimestamp: number
  /** Retry count; 0 on the first delivery. */
  readonly reconsumeTimes: number
  /** System flags for compression, transaction state and address format (Java: MessageSysFlag). */
  readonly sysFlag: number
  /** An application-defined 32-bit integer, passed unchanged to consumers. */
  readonly flag: number
}

/** Selects the messages that `cluster.messages` returns. */
export interface MessagesQuery {
  /** Returns only messages of this node, a master (`'broker-a'`) or a slave (`'broker-a-1'`). */
  broker?: string
  /** Without `broker`: reads from all masters, or from all slaves. Default `'master'`. */
  role?: 'master' | 'slave'
  /** Returns only messages of the queue with this number. */
  queueId?: number
  /** Returns at most this many messages. Default 10,000. */
  limit?: number
}

/** Default of `limit` in a MessagesQuery. */
export const MESSAGES_MAX = 10_000
const UNITS = 256

/** Reads the messages of a topic that one broker still stores, in the order of queues and offsets. */
export async function storedMessages(
  node: { readonly name: string; readonly brokerName: string },
  { store }: BrokerServices,
  {
    limit,
    queueId,
    topic,
  }: { readonly topic: string; readonly queueId: number | undefined; readonly limit: number },
): Promise<StoredMessage[]> {
  const messages: StoredMessage[] = []
  for (const id of store.queuesOf(topic).toSorted((a, b) => a - b)) {
    if (queueId !== undefined && id !== queueId) continue
    const queue = store.consumeQueue(topic, id)
    const units = new QueueUnits(UNITS)
    let next = store.minOffset(topic, id)
    while (messages.length < limit) {
      const count = Math.min(UNITS, limit - messages.length)
      await asPromise((done) => queue.read(next, count, units, done))
      if (units.count === 0) break
      next += units.count
      for (let i = 0; i < units.count; i++) {
        const record = await store.readRecord(units.physicalOffset[i]!)
        if (record !== null) messages.push(decoded(node, record))
      }
    }
  }
  return messages
}

function decoded(
  { brokerName, name }: { readonly name: string; readonly brokerName: string },
  record: Buffer,
): StoredMessage {
  const message = decodeRecord(record, 0)
  if (isMalformed(message)) throw new DiskFailure('EIO', 'decode', name)
  const { bornHost, bornTimestamp, flag, properties, queueId, queueOffset, topic } = message
  const { reconsumeTimes, storeTimestamp, sysFlag } = message
  const body = shownBody(sysFlag, message.body)
  return {
    broker: brokerName,
    node: name,
    topic,
    queueId,
    queueOffset,
    body: Buffer.from(body.buffer, body.byteOffset, body.length),
    tags: properties.get(MessageConst.TAGS),
    keys: splitKeys(properties.get(MessageConst.KEYS)),
    properties: Object.fromEntries(properties),
    messageId: properties.get(MessageConst.UNIQ_KEY),
    offsetMessageId: offsetMsgIdOf(message),
    bornHost: formatHost(bornHost),
    bornTimestamp,
    storeTimestamp,
    reconsumeTimes,
    sysFlag,
    flag,
  }
}
