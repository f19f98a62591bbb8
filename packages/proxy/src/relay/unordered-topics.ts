// A send does not say whether the application chose its queue, so only the operator can allow another master to take it.
import { isMalformed, type Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  type ExtFields,
  isWriteable,
  MessageConst,
  parseProperties,
  type QueueData,
} from '@apogee/protocol'
import { proxyLimitDefaults } from '../options.ts'
import { CachedTable } from '../remote/cached-table.ts'
import type { Remote } from '../remote/remote.ts'
import type { BrokerDirectory } from './broker-directory.ts'
import { lookUpRoute } from './proxy-routes.ts'
import type { ReplicaSet } from './replica-set.ts'
import { readFrame } from './request-targets.ts'

interface UnorderedDeps {
  clock: Clock
  log: Logger
  remote: Remote
  directory: BrokerDirectory
}

interface SendQueue {
  readonly topic: string
  readonly queueId: number
}

/** remotingUnorderedTopics: finds another master for a send whose own master is down. */
export class UnorderedTopics {
  private readonly topics: ReadonlySet<string>
  private readonly directory: BrokerDirectory
  private readonly queues: CachedTable<readonly QueueData[]>
  private turn = 0

  constructor(list: string, { clock, directory, log, remote }: UnorderedDeps) {
    this.topics = new Set(list.split(/[\s,;]+/).filter((topic) => topic !== ''))
    this.directory = directory
    const load = async (topic: string): Promise<readonly QueueData[]> => {
      const route = await lookUpRoute(remote, new Map([['topic', topic]]))
      if ('code' in route) throw new Error(route.remark)
      return route.queueDatas
    }
    const limits = { sizeMax: this.topics.size, refreshMs: proxyLimitDefaults.refreshMs }
    this.queues = new CachedTable(limits, { clock, log, load })
  }

  /** Returns the queue of a send that may go to another master, or null. */
  movableQueue(send: Buffer): SendQueue | null {
    if (this.topics.size === 0) return null
    const fields = readFrame(send)?.fields()
    if (fields === undefined || isMalformed(fields)) return null
    // The short names are those of the compact header.
    const topic = fields.get('b') ?? fields.get('topic') ?? ''
    if (!this.topics.has(topic) || isBoundToBroker(fields)) return null
    return { topic, queueId: Number(fields.get('e') ?? fields.get('queueId')) }
  }

  /** The client has signed the queue ID, so the other master must have that queue too. Rejects without a route. */
  async otherMaster(
    { queueId, topic }: SendQueue,
    failed: ReplicaSet,
  ): Promise<ReplicaSet | undefined> {
    const masters = (await this.queues.latest(topic))
      .filter(({ perm, writeQueueNums }) => isWriteable(perm) && queueId < writeQueueNums)
      .flatMap(({ brokerName }) => this.directory.get(brokerName) ?? [])
      .filter((one) => one !== failed && one.isMaster && !one.isDown)
    return masters.length === 0 ? undefined : masters[this.turn++ % masters.length]
  }
}

/** The client sends a transaction's decision to the broker that it chose, and a sharding key asks for order. */
function isBoundToBroker(fields: ExtFields): boolean {
  const properties = parseProperties(fields.get('i') ?? fields.get('properties') ?? '')
  return (
    properties.has(MessageConst.TRANSACTION_PREPARED) || properties.has(MessageConst.SHARDING_KEY)
  )
}
