import { isMalformed, silentLogger } from '@apogee/base'
import { sendRequest } from '@apogee/broker/testing'
import { type Env, sleep } from '@apogee/env'
import {
  decodeBody,
  isReadable,
  isWriteable,
  RequestCode,
  ResponseCode,
  TopicRouteData,
} from '@apogee/protocol'
import {
  type ClientRequest,
  HandlerRegistry,
  RemotingClient,
  RemotingError,
  type Response,
} from '@apogee/remoting'

export const ROUTE_CACHE_MS = 30_000
const HEARTBEAT_MS = 30_000
const TIMEOUT_MS = 3000
const SEND_ATTEMPTS = 3
const DEFAULT_QUEUES = 4
const { FLUSH_DISK_TIMEOUT, FLUSH_SLAVE_TIMEOUT, SLAVE_NOT_AVAILABLE, SUCCESS } = ResponseCode
const STORED = new Set<number>([
  SUCCESS,
  FLUSH_DISK_TIMEOUT,
  FLUSH_SLAVE_TIMEOUT,
  SLAVE_NOT_AVAILABLE,
])
const RETRIED = new Set<number>([
  ResponseCode.TOPIC_NOT_EXIST,
  ResponseCode.SERVICE_NOT_AVAILABLE,
  ResponseCode.SYSTEM_ERROR,
  ResponseCode.SYSTEM_BUSY,
  ResponseCode.NO_PERMISSION,
])

export interface Queue {
  readonly brokerName: string
  readonly queueId: number
}

export interface EntryPoint {
  /** The value of namesrvAddr. */
  readonly address: string
  /**
   * Java always names the broker in its requests, and closes a connection after a timeout. The model does so only for a
   * proxy, where it matters, so that the recorded seeds without one keep their histories.
   */
  readonly isProxy: boolean
}

/** Models the routes, heartbeats and synchronous sends of Apache's Java client 5 on its default settings. */
export class JavaClient {
  readonly env: Env
  readonly registry: HandlerRegistry = new HandlerRegistry()
  readonly remoting: RemotingClient
  /** The last route of each topic in use, or null before the first. A failed lookup keeps the cached route. */
  readonly routes: Map<string, { read: Queue[]; write: Queue[] } | null> = new Map()
  /** Called after the heartbeat on a new connection to a broker. */
  onConnected: () => void = () => {}
  /** Addresses by broker name and id. All topics share this table. */
  private readonly brokers = new Map<string, Map<number, string>>()
  private readonly nameServer: string
  private readonly isProxied: boolean
  private readonly heartbeat: ClientRequest
  private turn = 0

  constructor(env: Env, { address, isProxy }: EntryPoint, heartbeat: ClientRequest) {
    this.env = env
    this.nameServer = address
    this.isProxied = isProxy
    this.heartbeat = heartbeat
    const opened = ({ name }: { name: string }): void => {
      // Java compares the route's address with the connection's IP address, so a host name never matches.
      const isBroker = isProxy ? name === address && this.brokers.size > 0 : name !== address
      if (!isBroker || !/^[\d.]+:/.test(name)) return
      // The request that opened the connection precedes this heartbeat.
      env.clock.soon(() => void this.ask(name, heartbeat).then((ok) => ok && this.onConnected()))
    }
    this.remoting = new RemotingClient(
      {},
      { env, log: silentLogger, registry: this.registry, opened },
    )
    void this.every(ROUTE_CACHE_MS, async () => {
      for (const topic of this.routes.keys()) await this.refresh(topic)
    })
    void this.every(HEARTBEAT_MS, () => this.sendHeartbeats())
  }

  async sendHeartbeats(): Promise<void> {
    for (const addresses of this.brokers.values())
      for (const address of addresses.values()) await this.ask(address, this.heartbeat)
  }

  /** Repeats a task with a random phase, until the process is killed. */
  async every(periodMs: number, task: () => Promise<void> | void): Promise<never> {
    for (let ms = this.env.random.below(periodMs); ; ms = periodMs) {
      await sleep(this.env.clock, ms)
      void task()
    }
  }

  /** Adds the name of the queue's broker to a request. */
  named({ brokerName }: Queue, request: ClientRequest): ClientRequest {
    const field = request.code === RequestCode.SEND_MESSAGE_V2 ? 'n' : 'bname'
    if (this.isProxied) request.fields!.set(field, brokerName)
    return request
  }

  /** Resolves to null when there is no address, no connection or no response. */
  async ask(
    address: string | undefined,
    request: ClientRequest,
    ms: number = TIMEOUT_MS,
  ): Promise<Response | null> {
    if (address === undefined) return null
    const invoked = this.remoting.invoke(address, request, ms)
    const connection = this.remoting.peek(address)
    return await invoked.catch(({ code }: { code?: string }) => {
      const isSynchronous = request.code !== RequestCode.PULL_MESSAGE
      if (this.isProxied && isSynchronous && code === RemotingError.TIMEOUT)
        connection?.close('timeout')
      return null
    })
  }

  masterOf({ brokerName }: Queue): string | undefined {
    return this.brokers.get(brokerName)?.get(0)
  }

  /** Returns the broker with this id, or else the one with the lowest id. */
  replicaOf({ brokerName }: Queue, id = 0): string | undefined {
    const addresses = this.brokers.get(brokerName)
    return addresses?.get(id) ?? addresses?.get(Math.min(...addresses.keys()))
  }

  /** Looks up the route of `source`, and caches it for `topic`. */
  async refresh(topic: string, source: string = topic): Promise<void> {
    if (!this.routes.has(topic)) this.routes.set(topic, null)
    const request = {
      code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
      fields: new Map([['topic', source]]),
    }
    const response = await this.ask(this.nameServer, request)
    if (response?.code !== SUCCESS) return
    const route = decodeBody(TopicRouteData, response.body)
    if (isMalformed(route)) throw new Error(route.detail)
    for (const one of route.brokerDatas) this.brokers.set(one.brokerName, one.brokerAddrs)
    const queues = (allows: (perm: number) => boolean): Queue[] =>
      route.queueDatas.flatMap(({ brokerName, perm, readQueueNums }) => {
        const length = source === topic ? readQueueNums : Math.min(readQueueNums, DEFAULT_QUEUES)
        return allows(perm) ? Array.from({ length }, (_, queueId) => ({ brokerName, queueId })) : []
      })
    const write = queues(isWriteable).filter((queue) => this.masterOf(queue) !== undefined)
    this.routes.set(topic, { read: queues(isReadable), write })
  }

  /** Resolves to the queue that stored the message. Attempts follow each other without a pause. */
  async send(topic: string, body: string): Promise<Queue> {
    const { clock } = this.env
    const deadlineMs = clock.monotonicMs() + TIMEOUT_MS
    if (!this.routes.get(topic)?.write.length) await this.refresh(topic)
    // Any cached route disables this fallback, even one without a writable queue.
    if (this.routes.get(topic) === null) await this.refresh(topic, 'TBW102')
    const all = this.routes.get(topic)?.write ?? []
    if (all.length === 0) throw new Error('no route')
    const failures: string[] = []
    for (let queues = all; failures.length < SEND_ATTEMPTS && clock.monotonicMs() < deadlineMs; ) {
      const queue = queues[this.turn++ % queues.length]!
      const request = this.named(queue, sendRequest({ topic, queueId: queue.queueId }, body))
      const address = this.masterOf(queue)
      const response = await this.ask(address, request, deadlineMs - clock.monotonicMs())
      if (response !== null && STORED.has(response.code)) return queue
      failures.push(`${address} ${response?.remark ?? 'did not respond'}`)
      if (response !== null && !RETRIED.has(response.code)) break
      const others = all.filter(({ brokerName }) => brokerName !== queue.brokerName)
      if (others.length > 0) queues = others
    }
    throw new Error(failures.join('; '))
  }
}
