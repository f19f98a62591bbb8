import type { Clock } from '@apogee/env'
import {
  GroupList,
  KVTable,
  MEMBER_ROUTE,
  RequestCode,
  ResponseCode,
  TopicRouteData,
} from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { PeerClient } from '../peers/peer-client.ts'
import { bodyOf } from '../peers/queries.ts'

/**
 * In QUERY_TOPIC_CONSUME_BY_WHO and its response: the body is a KVTable of the milliseconds since each group's first
 * start, `Infinity` when that is unknown. Apache's broker and earlier versions ignore the field.
 */
export const START_AGES_FIELD = 'startAges'
const TIMEOUT_MS = 3000
const UNROUTED_RETRIES = 2
const BROKERS_MAX = 256

export interface StartSurveyDeps {
  config: BrokerConfig
  clock: Clock
  client: Pick<RemotingClient, 'invoke'>
  peers: Pick<PeerClient, 'to'>
}

type BrokerData = Pick<
  TopicRouteData['brokerDatas'][number],
  'brokerAddrs' | 'brokerName' | 'cluster'
>

/** Asks the other brokers of a topic which groups consume it, and since when. */
export class StartSurvey {
  /** Monotonic time of the earliest reported start of each group; −Infinity when it is unknown. */
  readonly startsMs: Map<string, number> = new Map()
  /** Whether this broker has just created the topic, so that every group of another broker is older than its queues. */
  readonly isCreated: boolean
  attempts = 0
  /** Whether the last run found no route. A NameServer names the brokers that are down only in a route. */
  isUnrouted = false
  /** Brokers that have not answered. They stay here when the NameServers drop them from the route. */
  private readonly silent = new Map<string, BrokerData>()
  private readonly topic: string
  private readonly deps: StartSurveyDeps

  constructor(topic: string, isCreated: boolean, deps: StartSurveyDeps) {
    this.topic = topic
    this.isCreated = isCreated
    this.deps = deps
  }

  /** Resolves to whether a NameServer and all brokers have answered. */
  async run(): Promise<boolean> {
    const { hasNameServers, nameServers, values } = this.deps.config
    const { brokerName } = values
    const routes = nameServers.map((address) => this.route(address))
    const brokers = hasNameServers ? await Promise.any(routes).catch(() => null) : []
    this.isUnrouted = routes.length > 0 && brokers?.length === 0 && this.silent.size === 0
    for (const one of brokers?.slice(0, BROKERS_MAX) ?? []) {
      if (one.brokerName !== brokerName) this.silent.set(one.brokerName, one)
    }
    await Promise.all([...this.silent.values()].map((one) => this.ask(one)))
    // This broker's registration of the topic may still be under way.
    if (this.isCreated && this.isUnrouted && this.attempts < UNROUTED_RETRIES) return false
    return brokers !== null && this.silent.size === 0
  }

  private async route(address: string): Promise<readonly BrokerData[]> {
    const request = {
      code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
      fields: new Map([['topic', this.topic]])
        .set(MEMBER_ROUTE, 'true')
        .set('withKeyQueues', 'true'),
    }
    const response = await this.deps.client.invoke(address, request, TIMEOUT_MS)
    const route = bodyOf(response, TopicRouteData)
    const brokers: BrokerData[] = route?.brokerDatas ?? []
    const down = [...(route?.keyQueues ?? [])]
      .filter(([name, queues]) => queues > 0 && !this.silent.has(name))
      .filter(([name]) => !brokers.some((one) => one.brokerName === name))
      .map(([brokerName]) => ({ brokerName, cluster: '', brokerAddrs: new Map<number, string>() }))
    return [...brokers, ...down]
  }

  /** Asks the master, or else a slave. A created topic waits for the master, because a slave may lack groups. */
  private async ask({ brokerAddrs, brokerName, cluster }: BrokerData): Promise<void> {
    if (brokerAddrs.size === 0 || (this.isCreated && !brokerAddrs.has(0))) return
    const address = brokerAddrs.get(Math.min(...brokerAddrs.keys())) ?? ''
    const fields = new Map([['topic', this.topic]]).set(START_AGES_FIELD, 'true')
    const askedMs = this.deps.clock.monotonicMs()
    const response = await this.deps.peers
      .to(() => ({ clusterName: cluster, brokerName }))
      .invoke(address, { code: RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, fields }, TIMEOUT_MS)
      .catch(() => null)
    if (response?.code !== ResponseCode.SUCCESS) return
    this.silent.delete(brokerName)
    if (response.fields.has(START_AGES_FIELD)) {
      for (const [group, ageMs] of bodyOf(response, KVTable)?.table ?? []) {
        const startMs = askedMs - Number(ageMs)
        if (startMs <= (this.startsMs.get(group) ?? askedMs)) this.startsMs.set(group, startMs)
      }
    } else if (this.isCreated) {
      for (const group of bodyOf(response, GroupList)?.groupList ?? []) {
        this.startsMs.set(group, Number.NEGATIVE_INFINITY)
      }
    }
  }
}
