import {
  type BrokerData,
  isReadable,
  isWriteable,
  keyQueuesAfter,
  type QueueData,
  STANDBY_ID_BASE,
  type TopicRouteData,
} from '@apogee/protocol'
import { parseAddress } from '@apogee/remoting'
import { MessageType, Permission } from '../proto/mod.ts'

/** A queue that takes messages, with the address of its master. */
export interface WriteQueue {
  readonly brokerName: string
  readonly address: string
  readonly queueId: number
}

/** A topic as the proxy sees it: where its queues are, and which messages it takes. */
export interface TopicRoute {
  readonly topic: string
  readonly queueDatas: readonly QueueData[]
  /** Addresses by broker name: of the master, or of the slave with the lowest id when there is no master. */
  readonly addresses: ReadonlyMap<string, string>
  /** The addresses of the masters only. */
  readonly masters: ReadonlyMap<string, string>
  /** Whether only standbys have the topic. */
  readonly isStandbySite: boolean
  /** Sorted by broker name and queue, so that every proxy finds the same queue for a message group. */
  readonly writeQueues: readonly WriteQueue[]
  /** The number of queues that own message groups, by broker name and sorted by it. It includes brokers that are down. */
  readonly keyQueues: ReadonlyMap<string, number>
  /** Brokers from which the topic can be read. */
  readonly readBrokers: readonly string[]
  /** The value of the topic's attribute `message.type`. */
  readonly messageType: string
  /** The permission in the topic's configuration. */
  readonly perm: number | null
}

/** The message types that a topic takes, by its attribute `message.type`. */
const ACCEPTED = new Map<string, readonly MessageType[]>([
  ['NORMAL', [MessageType.NORMAL]],
  ['FIFO', [MessageType.FIFO]],
  ['DELAY', [MessageType.DELAY]],
  ['TRANSACTION', [MessageType.TRANSACTION]],
  ['LITE', [MessageType.LITE]],
  ['PRIORITY', [MessageType.PRIORITY]],
  ['MIXED', [MessageType.NORMAL, MessageType.FIFO, MessageType.DELAY, MessageType.TRANSACTION]],
])

/** Returns the message type of a topic with this value of `message.type`. */
export function topicTypeOf(attribute: string | undefined): string {
  return attribute === undefined || attribute === 'UNSPECIFIED' ? 'NORMAL' : attribute
}

export function acceptedTypes(messageType: string): readonly MessageType[] {
  return ACCEPTED.get(messageType) ?? [MessageType.MESSAGE_TYPE_UNSPECIFIED]
}

/**
 * Returns the master's address, or that of the slave with the lowest id. Skips texts that are no address, which brokers
 * can register.
 */
export function addressOf({ brokerAddrs }: BrokerData): string | null {
  const known = [...brokerAddrs].filter(([, address]) => parseAddress(address) !== null)
  return known.toSorted(([a], [b]) => a - b)[0]?.[1] ?? null
}

/**
 * Slaves tell the NameServer that nobody can write to their topics. Clients keep a route for half a minute, and some for
 * ever. So a broker without a master, which is about to get one, has the topic's own permission `perm` here.
 */
export function topicRouteOf(
  topic: string,
  data: TopicRouteData,
  messageType: string,
  perm: number | null = null,
  knownKeyQueues: ReadonlyMap<string, number> = new Map(),
): TopicRoute {
  const addresses = new Map<string, string>()
  const masters = new Map<string, string>()
  for (const broker of data.brokerDatas) {
    const address = addressOf(broker)
    if (address !== null) addresses.set(broker.brokerName, address)
    if (address !== null && address === broker.brokerAddrs.get(0)) {
      masters.set(broker.brokerName, address)
    }
  }
  const queueDatas = data.queueDatas
    .map((it) => (perm === null || masters.has(it.brokerName) ? it : { ...it, perm }))
    .sort((a, b) => (a.brokerName < b.brokerName ? -1 : 1))
  const writeQueues = queueDatas.flatMap(({ brokerName, perm, writeQueueNums }) => {
    const address = masters.get(brokerName)
    if (address === undefined || !isWriteable(perm)) return []
    return Array.from({ length: writeQueueNums }, (_, queueId) => ({
      brokerName,
      address,
      queueId,
    }))
  })
  const readBrokers = queueDatas
    .filter((it) => isReadable(it.perm) && it.readQueueNums > 0 && addresses.has(it.brokerName))
    .map((it) => it.brokerName)
  const keyQueues = keyQueuesAfter(knownKeyQueues, data)
  const ids = data.brokerDatas.flatMap(({ brokerAddrs }) => [...brokerAddrs.keys()])
  return {
    topic,
    isStandbySite: ids.length > 0 && ids.every((id) => id >= STANDBY_ID_BASE),
    queueDatas,
    addresses,
    masters,
    writeQueues,
    keyQueues,
    readBrokers,
    messageType,
    perm,
  }
}

export function permissionOf(perm: number): Permission {
  if (isReadable(perm)) return isWriteable(perm) ? Permission.READ_WRITE : Permission.READ
  return isWriteable(perm) ? Permission.WRITE : Permission.NONE
}

/**
 * Returns the permission of each queue of a broker, by queue id. A topic can have more queues to read than to write, or the
 * reverse: the common ones come first, as on the broker.
 */
export function queuePermissions(queues: QueueData): Permission[] {
  const reads = isReadable(queues.perm) ? queues.readQueueNums : 0
  const writes = isWriteable(queues.perm) ? queues.writeQueueNums : 0
  const count = Math.max(reads, writes)
  if (count === 0) return [Permission.NONE]
  return Array.from({ length: count }, (_, id) => {
    if (id >= writes) return Permission.READ
    return id >= reads ? Permission.WRITE : Permission.READ_WRITE
  })
}
