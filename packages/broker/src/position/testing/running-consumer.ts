import { silentLogger } from '@apogee/base'
import { type Env, sleep } from '@apogee/env'
import { PullSysFlag, RequestCode, ResponseCode } from '@apogee/protocol'
import { type ClientRequest, HandlerRegistry, RemotingClient } from '@apogee/remoting'
import type { BrokerNode, ClusterWorld } from '../../replication/slave/testing/cluster-world.ts'
import { runningInfoHandler } from '../../testing/java-consumer.ts'
import { heartbeatRequest, pullRequest, textsOf } from '../../testing/requests.ts'

const RETRY_MS = 1000
const COMMIT_MS = 5000
const SUSPEND_MS = 15_000
const { PULL_NOT_FOUND, PULL_OFFSET_MOVED, PULL_RETRY_IMMEDIATELY, SUCCESS } = ResponseCode
const PULLED = new Set<number>([SUCCESS, PULL_NOT_FOUND, PULL_RETRY_IMMEDIATELY, PULL_OFFSET_MOVED])

/** A push consumer of queue 0 of `orders`. It keeps its position in memory, and pulls and commits in the background. */
export class RunningConsumer {
  readonly received: Set<string> = new Set()
  /** Stops the pulls but not the commits, as flow control does. */
  isThrottled = false
  private readonly env: Env
  private readonly client: RemotingClient
  /** Returns the broker that the consumer's route names. */
  private readonly route: () => BrokerNode | undefined
  private offset = 0

  constructor(cluster: ClusterWorld, route: () => BrokerNode | undefined) {
    this.env = cluster.world.host('10.0.6.1').boot()
    const registry = new HandlerRegistry().add(runningInfoHandler({ clientId: 'running@1' }))
    this.client = new RemotingClient({}, { env: this.env, log: silentLogger, registry })
    this.route = route
    void this.pullAlways()
    void this.commitAlways()
  }

  private async pullAlways(): Promise<never> {
    for (;;) if (this.isThrottled || !(await this.pull())) await sleep(this.env.clock, RETRY_MS)
  }

  private async pull(): Promise<boolean> {
    const node = this.route()
    if (node === undefined) return false
    const { offset } = this
    const commits = offset > 0 && node.services.config.values.brokerRole !== 'SLAVE'
    const sysFlag = PullSysFlag.SUSPEND | (commits ? PullSysFlag.COMMIT_OFFSET : 0)
    const how = { sysFlag, subscription: null, subVersion: 1, suspendMs: SUSPEND_MS }
    const request = pullRequest({ ...how, queueOffset: offset, commitOffset: offset })
    const response = await this.client.invoke(node.address, request, 20_000).catch(() => null)
    // A heartbeat ends the wait on a broker that cannot ask for the subscription.
    if (response?.code === ResponseCode.SUBSCRIPTION_NOT_EXIST)
      await this.client.oneway(node.address, heartbeatRequest({})).catch(() => {})
    if (response === null || !PULLED.has(response.code)) return false
    this.offset = Number(response.fields.get('nextBeginOffset'))
    if (response.code === SUCCESS) for (const text of textsOf(response)) this.received.add(text)
    // A replica that sends the consumer to an absent master must not make it spin.
    await sleep(this.env.clock, 10)
    return true
  }

  private async commitAlways(): Promise<never> {
    for (;;) {
      await sleep(this.env.clock, COMMIT_MS)
      const node = this.route()
      // A commit to a broker that is down is lost.
      if (node !== undefined) await this.client.oneway(node.address, this.commit()).catch(() => {})
    }
  }

  private commit(): ClientRequest {
    const header = { consumerGroup: 'g', topic: 'orders', queueId: '0' }
    const fields = new Map(Object.entries(header)).set('commitOffset', String(this.offset))
    return { code: RequestCode.UPDATE_CONSUMER_OFFSET, fields }
  }
}
