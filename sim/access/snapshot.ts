// Describes everything in a cluster that does not belong to the tenant OWN, as lines of text that can be compared.

import { isMalformed } from '@apogee/base'
import {
  type BodyCodec,
  ConsumerOffsetSerializeWrapper,
  decodeBody,
  MessageRequestModeSerializeWrapper,
  RequestCode,
  SubscriptionGroupWrapper,
  SystemTopic,
  TopicConfigSerializeWrapper,
  TopicList,
  topicOfLiteQueue,
} from '@apogee/protocol'
import type { Peer } from './peer.ts'
import type { Scene } from './scene.ts'
import {
  FOREIGN,
  groupsOf,
  OWN,
  requestOf,
  retryTopicsOf,
  type Tenant,
  topicsOf,
} from './tenant.ts'

const OWN_RETRY_TOPIC = new RegExp(`^%RETRY%(?:${groupsOf(OWN).join('|')})(?:$|[+_])`)
const FOREIGN_RETRY_TOPICS = retryTopicsOf(FOREIGN)

export function isOwnTopic(topic: string): boolean {
  if (OWN_RETRY_TOPIC.test(topic)) return !FOREIGN_RETRY_TOPICS.includes(topic)
  return topicsOf(OWN).includes(topicOfLiteQueue(topic))
}

/** The broker writes to these topics for all tenants. A change there shows in the messages that are delivered later. */
function isBookkeeping(topic: string): boolean {
  return /^(?:rmq_sys_|RMQ_SYS_(?:TRANS|RAFT)|SCHEDULE_TOPIC|TRANS_CHECK_MAX)/.test(topic)
}

/** The broker creates some of its own topics when the first tenant needs them. */
function isShown(topic: string): boolean {
  const isMadeLater =
    topic === SystemTopic.TRANS_CHECK_MAX_TIME || topic === SystemTopic.GROUP_FENCE
  return !isOwnTopic(topic) && !isMadeLater
}

function isOwnGroup(group: string): boolean {
  return groupsOf(OWN).includes(group)
}

function lineOf(...parts: unknown[]): string {
  const plain = (_key: string, value: unknown): unknown =>
    value instanceof Map ? Object.fromEntries(value) : value
  return parts.map((it) => (typeof it === 'string' ? it : JSON.stringify(it, plain))).join(' ')
}

export class Observer {
  private readonly scene: Scene
  private readonly foreign: Tenant
  private readonly nameServer: Peer

  constructor(scene: Scene, foreign: Tenant) {
    this.scene = scene
    this.foreign = foreign
    this.nameServer = scene.peer('admin', scene.nameservers[0]!)
  }

  async snapshot(): Promise<string[]> {
    const stored = await this.scene.stored((topic) => !isOwnTopic(topic) && !isBookkeeping(topic))
    return [
      ...stored.map(([topic, { body }]) => `message ${topic} ${Buffer.from(body).toString()}`),
      ...(await this.tables()),
      ...(await this.progress()),
      ...(await this.clients()),
      ...(await this.settings()),
    ]
  }

  private async tables(): Promise<string[]> {
    const topics = await this.read(RequestCode.GET_ALL_TOPIC_CONFIG, TopicConfigSerializeWrapper)
    const code = RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG
    const { forbiddenTable, subscriptionGroupTable } = await this.read(
      code,
      SubscriptionGroupWrapper,
    )
    const listCode = RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER
    const { topicList } = await this.read(listCode, TopicList, this.nameServer)
    return [
      ...[...topics.topicConfigTable]
        .filter(([topic]) => isShown(topic))
        .map((entry) => lineOf('topic', ...entry)),
      ...[...subscriptionGroupTable, ...forbiddenTable]
        .filter(([group]) => !isOwnGroup(group))
        .map((entry) => lineOf('group', ...entry)),
      ...topicList.filter(isShown).map((topic) => `route ${topic}`),
    ]
  }

  private async progress(): Promise<string[]> {
    const offsetCode = RequestCode.GET_ALL_CONSUMER_OFFSET
    const { offsetTable } = await this.read(offsetCode, ConsumerOffsetSerializeWrapper)
    const modeCode = RequestCode.GET_ALL_MESSAGE_REQUEST_MODE
    const modes = await this.read(modeCode, MessageRequestModeSerializeWrapper)
    const pairs = [
      ...offsetTable,
      ...[...modes.messageRequestModeMap].flatMap(([topic, byGroup]) =>
        [...byGroup].map(([group, mode]) => [`${topic}@${group}`, mode] as const),
      ),
    ]
    return pairs.flatMap(([key, value]) => {
      const [topic = '', group = ''] = key.split('@')
      const isOwn = isOwnTopic(topic) && isOwnGroup(group)
      return isOwn || isBookkeeping(topic) ? [] : [lineOf('progress', key, value)]
    })
  }

  private async clients(): Promise<string[]> {
    const { foreign, scene } = this
    const { pullGroup: consumerGroup, user: producerGroup } = FOREIGN
    const lines = await this.texts(scene.admin, [
      requestOf(RequestCode.GET_CONSUMER_CONNECTION_LIST, { consumerGroup }),
      foreign.lock('rival'),
    ])
    // Every user may join every producer group, so only the tenant's own entry has to stay.
    const code = RequestCode.GET_PRODUCER_CONNECTION_LIST
    const { body } = await scene.settle(scene.admin.ask(requestOf(code, { producerGroup })))
    const isListed = body.includes(`"${foreign.peer.localAddress}"`)
    return [...lines, `producer is listed: ${isListed}`, `connected: ${foreign.peer.isOpen}`]
  }

  private async settings(): Promise<string[]> {
    const users = [RequestCode.AUTH_LIST_USER, RequestCode.AUTH_LIST_ACL]
    const ofBroker = [RequestCode.GET_BROKER_CONFIG, ...users].map((code) => ({ code }))
    const ofNameServer = [
      { code: RequestCode.GET_NAMESRV_CONFIG },
      { code: RequestCode.GET_BROKER_CLUSTER_INFO },
      requestOf(RequestCode.GET_ROUTEINFO_BY_TOPIC, { topic: FOREIGN.topic }),
      requestOf(RequestCode.GET_KVLIST_BY_NAMESPACE, { namespace: KV_NAMESPACE }),
    ]
    return [
      ...(await this.texts(this.scene.admin, ofBroker)),
      ...(await this.texts(this.nameServer, ofNameServer)),
    ]
  }

  private async texts(peer: Peer, requests: Parameters<Peer['ask']>[0][]): Promise<string[]> {
    const replies = await this.scene.settle(Promise.all(requests.map((one) => peer.ask(one))))
    return replies.flatMap(({ body, code }, i) =>
      `${code} ${body.toString()}`.split('\n').map((line) => `answer ${requests[i]!.code} ${line}`),
    )
  }

  private async read<T>(code: number, codec: BodyCodec<T>, peer = this.scene.admin): Promise<T> {
    const value = decodeBody(codec, (await this.scene.served(peer, { code })).body)
    if (isMalformed(value)) throw new Error(value.detail)
    return value
  }
}

/** The namespace of the KV config that requests name. */
export const KV_NAMESPACE = 'ORDER_TOPIC_CONFIG'

/** Returns the lines that only one of two snapshots has, sorted, with `-` or `+` before each. */
export function changesBetween(before: readonly string[], after: readonly string[]): string[] {
  const added = [...after]
  const removed = before.filter((line) => {
    const at = added.indexOf(line)
    if (at >= 0) added.splice(at, 1)
    return at < 0
  })
  return [...removed.map((line) => `- ${line}`), ...added.map((line) => `+ ${line}`)].sort()
}
