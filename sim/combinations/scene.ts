import { Breach } from '@apogee/base/testing/breach'
import {
  BROKER_PORT,
  NAMESRV_PORT,
  nameServerHost,
  sendRequest,
  topicRequest,
} from '@apogee/broker/testing'
import { sleep } from '@apogee/env'
import {
  defaultGroup,
  encodeBody,
  RequestCode,
  ResponseCode,
  SetMessageRequestModeRequestBody,
  SubscriptionGroupConfig,
} from '@apogee/protocol'
import { createProxy, type GrpcProxy } from '@apogee/proxy/testing'
import type { ClientRequest } from '@apogee/remoting'
import { Cluster } from '../cluster.ts'
import { ClientProcess, type Servers } from './client-process.ts'
import { DELAY_MS, DIMENSIONS, type Interruption, QUEUES } from './dimensions.ts'
import { Link } from './link.ts'
import type { Group } from './model.ts'
import type { Plan } from './plan.ts'

/** Delay of every retry, except those of Java's POP consumer, which has its own table. */
export const RETRY_MS = 6000
/** `transactionTimeOut` and `transactionCheckInterval` of the cluster. */
export const CHECK_BACK_MS = 7000
/** No group reads this topic. Its name is as long as that of a case's first topic. */
export const SCRATCH_TOPIC = 'unused'

const NAME_SERVER = `${nameServerHost(1)}:${NAMESRV_PORT}`
/** Outlasts the interruption, but not the patience of the clients. */
const OVERLOAD_MS = 30_000
const WAIT_MAX_MS = 60_000
/** Time in which the NameServers, the proxy and the clients learn of a new topic or master. */
const SPREAD_MS = 1000

/** The servers that the cases of a plan share, and their operator. */
export class Scene implements Servers {
  readonly plan: Plan
  readonly cluster: Cluster
  readonly proxy: GrpcProxy
  isInterrupted = false
  readonly onRecovered: (() => void)[] = []
  private readonly event: Interruption['event']
  private readonly fileSize: number
  private readonly operator: Link

  constructor(plan: Plan) {
    const { messageMax, seed } = plan
    this.plan = plan
    this.event = DIMENSIONS.interruption[plan.interruption]!.event
    this.fileSize = Math.max(1024 * 1024, 2 * messageMax)
    const servers =
      this.event === 'failover'
        ? ({ shape: 'dledger', brokers: 3 } as const)
        : ({ shape: 'multi-master', brokers: 1 } as const)
    const cluster = new Cluster(
      { ...servers, fileSize: this.fileSize, messageMax, seed, hasNames: false, faults: [] },
      {
        messageDelayLevel: `1s ${DELAY_MS / 1000}s${` ${RETRY_MS / 1000}s`.repeat(16)}`,
        enableMixedMessageType: true,
        enablePropertyFilter: true,
        // Each new topic is registered, which takes much of a run's time.
        namesrvAddr: NAME_SERVER,
      },
    )
    this.cluster = cluster
    this.proxy = createProxy(
      { nameServers: () => [NAME_SERVER], bodySizeMax: messageMax, invisibleMinMs: RETRY_MS },
      { env: cluster.world.host('10.0.2.1').boot(), log: cluster.trace.logger('proxy') },
    )
    this.operator = new Link(new ClientProcess(this, '10.0.2.2', null), 'java', null)
  }

  get nowMs(): number {
    return this.cluster.world.clock.wallMs()
  }

  get masterAddress(): string | null {
    const [master] = this.cluster.masters
    return master === undefined ? null : `${master.address}:${BROKER_PORT}`
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.cluster.world.clock, Math.max(0, ms))
  }

  async start(): Promise<void> {
    this.cluster.start()
    await this.serving()
    await this.setTopic(SCRATCH_TOPIC, {})
  }

  /** Creates a topic, or adds attributes to it. */
  setTopic(topic: string, attributes: Readonly<Record<string, string>>): Promise<void> {
    const isDeadLetters = topic.startsWith('%DLQ%')
    const { code, fields } = topicRequest(topic, isDeadLetters ? 1 : QUEUES)
    const all = isDeadLetters ? [] : Object.entries({ 'message.type': 'MIXED', ...attributes })
    const changes = all.map(([name, value]) => `+${name}=${value}`).join()
    return this.administer({ code, fields: new Map(fields).set('attributes', changes) })
  }

  /** The gRPC SDKs take their retry policy and their order from the group. */
  createGroup(name: string, { consumer, retriesMax }: Group): Promise<void> {
    const body = encodeBody(SubscriptionGroupConfig, {
      ...defaultGroup(name),
      consumeMessageOrderly: consumer === 'ordered',
      retryMaxTimes: retriesMax,
      groupRetryPolicy: {
        type: 'CUSTOMIZED',
        exponentialRetryPolicy: null,
        customizedRetryPolicy: { next: [RETRY_MS] },
      },
    })
    return this.administer({ code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
  }

  usePop(consumerGroup: string, topic: string): Promise<void> {
    const mode = { consumerGroup, topic, mode: 'POP', popShareQueueNum: 0 } as const
    const body = encodeBody(SetMessageRequestModeRequestBody, mode)
    return this.administer({ code: RequestCode.SET_MESSAGE_REQUEST_MODE, body })
  }

  /** Stores a message in each queue of the topics, and lets retention delete it on all brokers. */
  async ageQueues(topics: readonly string[]): Promise<void> {
    await this.sleep(SPREAD_MS)
    if (topics.length === 0) return
    for (const topic of topics) {
      for (let queueId = 0; queueId < QUEUES; queueId++)
        await this.administer(sendRequest({ topic, queueId }, 'deleted'))
    }
    const filler = sendRequest({ topic: SCRATCH_TOPIC }, Buffer.alloc(this.plan.messageMax))
    for (let bytes = 0; bytes < this.fileSize; bytes += this.plan.messageMax)
      await this.administer(filler)
    // A leader keeps the files that it has not yet seen its followers store.
    await this.sleep(SPREAD_MS)
    const deleting = this.cluster.brokers.map(async ({ broker }) => {
      const { store } = broker!.services!
      const { retention } = store.options
      Object.assign(store.options, { retention: { ...retention, reservedMs: 0 } })
      store.deleteExpiredNow()
      const isAged = (): boolean => store.minOffset(topics.at(-1)!, QUEUES - 1) > 0
      await this.until(isAged, 'retention deletes no file')
      Object.assign(store.options, { retention })
    })
    await Promise.all(deleting)
  }

  /** Slows the brokers for OVERLOAD_MS, if the plan says so. */
  overload(): void {
    if (this.plan.overload === undefined) return
    const { bytesPerSecond, stallMs } = this.plan.overload
    const { clock, network } = this.cluster.world
    const endMs = this.nowMs + OVERLOAD_MS
    for (const { address, host } of this.cluster.brokers) {
      host.disk.faults.failWhen(() => this.nowMs < endMs, { stallMs })
      network.limit(address, { bytesPerSecond })
      clock.after(OVERLOAD_MS, () => network.limit(address, null))
    }
  }

  /** Stops or kills the master at this time, if the plan says so. Resolves when all brokers are running again. */
  async interrupt(atMs: number): Promise<void> {
    if (this.event === undefined) return
    // A request that is sent now can still be in transit at `atMs`.
    await this.sleep(atMs - 50 - this.nowMs)
    this.isInterrupted = true
    await this.sleep(50)
    const { cluster } = this
    if (cluster.masters.length === 0) await this.serving()
    const master = cluster.masters[0]!
    const { broker } = master
    cluster.trace.add('scene', `${this.event} of ${master.name}`)
    if (this.event === 'restart') {
      master.stop(5000)
      await this.until(() => master.broker !== broker, 'the broker does not stop')
    } else {
      master.hold('kill')
      await this.until(() => cluster.masters.length > 0, 'no broker takes over')
      master.release()
    }
    await this.serving()
    this.isInterrupted = false
    for (const listener of this.onRecovered) listener()
  }

  private async serving(): Promise<void> {
    const { cluster } = this
    const isUp = (): boolean =>
      cluster.brokers.every(({ isSteady }) => isSteady) && cluster.masters.length === 1
    await this.until(isUp, 'a broker does not start')
    await this.sleep(SPREAD_MS)
  }

  private async administer(request: ClientRequest): Promise<void> {
    const { code, remark } = await this.operator.ask(request)
    if (code !== ResponseCode.SUCCESS)
      throw new Breach(`refused: request ${request.code} of the operator: ${remark}`)
  }

  private async until(isSo: () => boolean, problem: string): Promise<void> {
    for (const endMs = this.nowMs + WAIT_MAX_MS; !isSo(); await this.sleep(50))
      if (this.nowMs > endMs) throw new Breach(`down: ${problem}`)
  }
}
