import {
  heartbeatRequest,
  messagesOf,
  pullRequest,
  runningInfoHandler,
} from '@apogee/broker/testing'
import { type Env, sleep } from '@apogee/env'
import { PullSysFlag, RequestCode, ResponseCode } from '@apogee/protocol'
import { type ClientRequest, handler, success } from '@apogee/remoting'
import { nameOf, TOPIC } from '../names.ts'
import { type EntryPoint, JavaClient, type Queue } from './java-client.ts'
import { type Ledger, queueName } from './ledger.ts'

const GROUP = 'java'
const CLIENT_ID = 'java@consumer'
const COMMIT_MS = 5000
const REBALANCE_MS = 20_000
const RETRY_MS = 1000
/** Java's real pause after a failed pull. Plans without a proxy keep RETRY_MS, and with it their histories. */
const PULL_RETRY_MS = 3000
const SUSPEND_MS = 15_000
const { PULL_NOT_FOUND, PULL_OFFSET_MOVED, PULL_RETRY_IMMEDIATELY, SUCCESS } = ResponseCode
const PULLED = new Set<number>([SUCCESS, PULL_NOT_FOUND, PULL_RETRY_IMMEDIATELY, PULL_OFFSET_MOVED])

interface Position extends Queue {
  offset: number
}

/** Models Java's push consumer with CONSUME_FROM_LAST_OFFSET, as the only member of its group. */
export class JavaConsumer {
  private readonly client: JavaClient
  private readonly ledger: Ledger
  private readonly assigned = new Map<string, Position>()
  private readonly subVersion: number
  private readonly pullRetryMs: number
  private isRebalanceDue = true

  constructor(env: Env, entryPoint: EntryPoint, ledger: Ledger) {
    this.pullRetryMs = entryPoint.isProxy ? PULL_RETRY_MS : RETRY_MS
    this.subVersion = env.clock.wallMs()
    const beat = { group: GROUP, clientId: CLIENT_ID, subVersion: this.subVersion }
    const consumer = { ...beat, consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET' } as const
    this.client = new JavaClient(env, entryPoint, heartbeatRequest(consumer))
    this.client.registry.add(runningInfoHandler(consumer))
    this.ledger = ledger
  }

  async run(): Promise<never> {
    const { client } = this
    const wake = (): void => {
      this.isRebalanceDue = true
    }
    const code = RequestCode.NOTIFY_CONSUMER_IDS_CHANGED
    client.registry.add(
      handler({
        code,
        lane: 'heartbeat',
        header: {},
        handle: () => {
          wake()
          return success()
        },
      }),
    )
    client.onConnected = wake
    void client.every(REBALANCE_MS, wake)
    void client.every(COMMIT_MS, () => {
      for (const position of this.assigned.values()) this.commit(position)
    })
    await client.refresh(TOPIC)
    await client.sendHeartbeats()
    for (;;) {
      if (this.isRebalanceDue) await this.rebalance()
      await sleep(client.env.clock, RETRY_MS)
    }
  }

  private async rebalance(): Promise<void> {
    const { assigned, client } = this
    this.isRebalanceDue = false
    if (!client.routes.get(TOPIC)) await client.refresh(TOPIC)
    const all = client.routes.get(TOPIC)?.read ?? []
    if (all.length === 0) return
    const asked = client.replicaOf(all[client.env.random.below(all.length)]!)
    const members = await client.ask(asked, request(RequestCode.GET_CONSUMER_LIST_BY_GROUP, {}))
    if (members?.code !== SUCCESS) return
    const queues = members.body.includes(CLIENT_ID) ? all : []
    for (const [name, position] of assigned)
      if (!queues.some((queue) => queueName(queue) === name)) this.drop(position)
    for (const queue of queues.filter((one) => !assigned.has(queueName(one)))) {
      const offset = await this.startOffset(queue)
      if (offset === null) this.isRebalanceDue = true
      else void this.pull({ ...queue, offset })
    }
  }

  /** Returns the committed offset, or the end of the queue when there is none. Null when a request fails. */
  private async startOffset(queue: Queue): Promise<number | null> {
    const { client } = this
    if (client.masterOf(queue) === undefined) await client.refresh(TOPIC)
    const query = client.named(queue, request(RequestCode.QUERY_CONSUMER_OFFSET, queue))
    let response = await client.ask(client.replicaOf(queue), query)
    if (response?.code === ResponseCode.QUERY_NOT_FOUND)
      response = await client.ask(
        client.masterOf(queue),
        client.named(queue, request(RequestCode.GET_MAX_OFFSET, queue)),
      )
    return response?.code === SUCCESS ? Number(response.fields.get('offset')) : null
  }

  private async pull(position: Position): Promise<void> {
    const { assigned, client, ledger, subVersion } = this
    const name = queueName(position)
    assigned.set(name, position)
    ledger.trace.add(GROUP, `starts ${name} at ${position.offset}`)
    for (let brokerId = 0; assigned.get(name) === position; ) {
      const { offset, queueId } = position
      const address = client.replicaOf(position, brokerId)
      const commits = offset > 0 && address === client.masterOf(position)
      const sysFlag = PullSysFlag.SUSPEND | (commits ? PullSysFlag.COMMIT_OFFSET : 0)
      const from = { consumerGroup: GROUP, queueId, queueOffset: offset, commitOffset: offset }
      const how = { sysFlag, subscription: null, subVersion, suspendMs: SUSPEND_MS }
      const pull = client.named(position, pullRequest({ ...from, ...how }))
      const response = await client.ask(address, pull, 2 * SUSPEND_MS)
      if (assigned.get(name) !== position) return
      if (response === null || !PULLED.has(response.code)) {
        ledger.trace.add(GROUP, `cannot pull ${name} from ${address}: ${response?.remark}`)
        await sleep(client.env.clock, this.pullRetryMs)
        continue
      }
      brokerId = Number(response.fields.get('suggestWhichBrokerId'))
      position.offset = Number(response.fields.get('nextBeginOffset'))
      const messages = response.code === SUCCESS ? messagesOf(response) : []
      ledger.moved(name, offset, messages[0]?.queueOffset ?? position.offset)
      for (const { body, queueOffset } of messages) ledger.pulled(name, queueOffset, nameOf(body))
      if (response.code === PULL_OFFSET_MOVED) this.drop(position)
    }
  }

  /** Commits and forgets a position. The next rebalance queries the broker for it. */
  private drop(position: Position): void {
    this.commit(position)
    this.assigned.delete(queueName(position))
    this.isRebalanceDue = true
  }

  private commit({ offset: commitOffset, ...queue }: Position): void {
    const update = request(RequestCode.UPDATE_CONSUMER_OFFSET, { ...queue, commitOffset })
    this.client.remoting
      .oneway(this.client.replicaOf(queue)!, this.client.named(queue, update))
      .catch((error: Error) => this.ledger.trace.add(GROUP, `cannot commit: ${error.message}`))
  }
}

/** Returns a request about the consumer's group and topic, unless `header` names others. */
export function request(code: number, header: object): ClientRequest {
  const fields = Object.entries({ consumerGroup: GROUP, topic: TOPIC, ...header })
  return { code, fields: new Map(fields.map(([name, value]) => [name, String(value)])) }
}
