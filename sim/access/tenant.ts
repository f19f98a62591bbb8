// A tenant is an application with a user, topics and groups of its own, and with messages in every state.

import {
  heartbeatRequest,
  popFields,
  poppedFrom,
  sendRequest,
  topicRequest,
} from '@apogee/broker/testing'
import {
  formatProperties,
  MessageSysFlag,
  parseOffsetMsgId,
  RequestCode,
  retryTopicNamesOf,
} from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import type { Peer, RawRequest, Reply } from './peer.ts'
import { BROKER_NAME, jsonOf, LATE_LEVEL, LATE_MS, type Scene } from './scene.ts'

export interface Names {
  /** The name of the user, which is also its producer group and its client id. */
  readonly user: string
  readonly topic: string
  readonly pullGroup: string
  readonly popGroup: string
  /** A topic with lite topics, and the group that is bound to it. */
  readonly liteParent: string
  readonly liteGroup: string
  /** Begins the body of each message, and is the value of one of its properties. */
  readonly mark: string
}

export const OWN: Names = {
  user: 'shop',
  topic: 'paidAa',
  pullGroup: 'shop',
  popGroup: 'shop',
  liteParent: 'carts',
  liteGroup: 'shop-lite',
  mark: 'own',
}

/**
 * The names of the two topics have the same hash, so their keys share the slots of the key index. The retry topic of the
 * group that pulls has the name that the retries by POP of the other tenant would have.
 */
export const FOREIGN: Names = {
  user: 'payroll',
  topic: 'paidBB',
  pullGroup: 'shop_paidAa',
  popGroup: 'payroll',
  liteParent: 'wages',
  liteGroup: 'payroll-lite',
  mark: 'CONFIDENTIAL',
}

/** Both tenants use this key and this lite topic. */
export const KEY = 'key'
export const LITE_TOPIC = 'eu'

export function groupsOf({ liteGroup, popGroup, pullGroup }: Names): string[] {
  return [...new Set([pullGroup, popGroup, liteGroup])]
}

/** Returns the topics for which the tenant's user has a rule. */
export function topicsOf(names: Names): string[] {
  return [names.topic, names.liteParent, ...groupsOf(names).map((group) => `%DLQ%${group}`)]
}

/** Returns all names that the retry topics of a tenant can have. */
export function retryTopicsOf(names: Names): string[] {
  return groupsOf(names).flatMap((group) =>
    [null, ...topicsOf(names)].flatMap((topic) => retryTopicNamesOf({ group, topic })),
  )
}

export function requestOf(code: number, fields: object, body?: object): RawRequest {
  const texts = Object.entries(fields).map(([name, value]) => [name, String(value)] as const)
  return { code, fields: texts, body: body === undefined ? null : jsonOf(body) }
}

export class Tenant {
  readonly names: Names
  readonly peer: Peer
  /** The receipt of the message that is in flight, and the handle of the message with a timer. */
  receipt = ''
  recallHandle = ''
  private readonly scene: Scene
  private half!: Reply

  constructor(scene: Scene, names: Names) {
    this.scene = scene
    this.names = names
    this.peer = scene.peer(names.user, scene.master.address)
  }

  /** Creates the user, the topics and the groups, registers the client, and stores a message in every state. */
  async moveIn(actions: string): Promise<this> {
    const { names, scene } = this
    const topics = topicsOf(names).map((name) => `Topic:${name}`)
    const groups = groupsOf(names).map((name) => `Group:${name}`)
    scene.addUser(names.user, ...[...topics, ...groups].map((it) => `${it}=${actions}`))
    await this.fill()
    return this
  }

  /** Does all that again, because the user's own requests use up its receipts and can delete its topics. */
  async refill(): Promise<void> {
    // The user may also have forbidden its group to read, and the run goes on with the messages that it has.
    await this.fill().catch((error: Error) => error)
  }

  private async fill(): Promise<void> {
    const { names } = this
    await this.createResources()
    await this.register()
    await this.send('plain')
    await this.send('lite', { __LITE_TOPIC: LITE_TOPIC }, { topic: names.liteParent })
    await this.send('delayed', { DELAY: `${LATE_LEVEL}` })
    const timer = await this.send('timer', { TIMER_DELAY_MS: `${LATE_MS}` })
    this.recallHandle = timer.fields.get('recallHandle')!
    const prepared = { sysFlag: MessageSysFlag.TRANSACTION_PREPARED }
    this.half = await this.send('half', { TRAN_MSG: 'true', PGROUP: names.user }, prepared)
    // The broker asks a gRPC client about this message, which is never committed.
    await this.send('undecided', { TRAN_MSG: 'true', PGROUP: names.topic }, prepared)
    await this.fail('retried', 1)
    await this.fail('retried-late', LATE_LEVEL)
    await this.fail('dead', -1, { RETRY_TOPIC: FOREIGN.topic })
    await this.receive('revived', 1, 1000)
    this.receipt = await this.receive('in-flight', 2, LATE_MS)
    const offset = { consumerGroup: names.pullGroup, topic: names.topic, queueId: 0 }
    await this.ask(requestOf(RequestCode.UPDATE_CONSUMER_OFFSET, { ...offset, commitOffset: 1 }))
  }

  /** Asks for the lock of a queue in the name of a client. */
  lock(clientId: string): RawRequest {
    const mqSet = [{ topic: this.names.topic, brokerName: BROKER_NAME, queueId: 0 }]
    const body = { consumerGroup: this.names.pullGroup, clientId, mqSet }
    return requestOf(RequestCode.LOCK_BATCH_MQ, {}, body)
  }

  async commitHalf(): Promise<void> {
    const header = {
      producerGroup: this.names.user,
      tranStateTableOffset: this.half.fields.get('queueOffset'),
      commitLogOffset: placeOf(this.half),
      commitOrRollback: MessageSysFlag.TRANSACTION_COMMIT,
      msgId: `${this.names.user}-half`,
    }
    await this.ask(requestOf(RequestCode.END_TRANSACTION, header))
  }

  /** Asks for the messages of the lite topics that the client has subscribed to. */
  popLite(): RawRequest {
    const { liteGroup: consumerGroup, liteParent: topic, user: clientId } = this.names
    const sizes = { maxMsgNum: 32, invisibleTime: 60_000, pollTime: 0 }
    return requestOf(RequestCode.POP_LITE_MESSAGE, { clientId, consumerGroup, topic, ...sizes })
  }

  private async createResources(): Promise<void> {
    const { names, scene } = this
    await scene.served(scene.admin, topicRequest(names.topic))
    const lite = topicRequest(names.liteParent)
    lite.fields!.set('attributes', '+message.type=LITE')
    await scene.served(scene.admin, lite)
    for (const groupName of groupsOf(names)) {
      const attributes =
        groupName === names.liteGroup ? { '+lite.bind.topic': names.liteParent } : {}
      const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
      await scene.served(scene.admin, requestOf(code, {}, { groupName, attributes }))
    }
    const mode = { topic: names.topic, consumerGroup: names.popGroup, mode: 'POP' }
    await scene.served(scene.admin, requestOf(RequestCode.SET_MESSAGE_REQUEST_MODE, {}, mode))
  }

  private async register(): Promise<void> {
    const { liteGroup, liteParent, pullGroup, topic, user } = this.names
    await this.ask(
      heartbeatRequest({ clientId: user, group: pullGroup, topic, producerGroup: user }),
    )
    await this.ask(this.lock(user))
    const subscription = {
      action: 'PARTIAL_ADD',
      clientId: user,
      group: liteGroup,
      topic: liteParent,
      liteTopicSet: [LITE_TOPIC],
      offsetOption: { type: 'OFFSET', value: 0 },
    }
    const body = { subscriptionSet: [subscription] }
    await this.ask(requestOf(RequestCode.LITE_SUBSCRIPTION_CTL, {}, body))
  }

  private ask(request: RawRequest): Promise<Reply> {
    return this.scene.served(this.peer, request)
  }

  private send(
    state: string,
    more: Record<string, string> = {},
    changes: Parameters<typeof sendRequest>[0] = {},
  ): Promise<Reply> {
    const { mark, topic, user } = this.names
    const all = { KEYS: KEY, UNIQ_KEY: `${user}-${state}`, note: mark, ...more }
    const properties = formatProperties(Object.entries(all))
    const bornTimestamp = this.scene.world.clock.wallMs()
    const header = { topic, producerGroup: user, properties, bornTimestamp, ...changes }
    return this.ask(sendRequest(header, `${mark} ${state}`))
  }

  private async fail(
    state: string,
    delayLevel: number,
    more: Record<string, string> = {},
  ): Promise<void> {
    const offset = placeOf(await this.send(state, more))
    const header = { offset, group: this.names.pullGroup, delayLevel }
    await this.ask(requestOf(RequestCode.CONSUMER_SEND_MSG_BACK, header))
  }

  /** Sends a message and receives it by POP. Returns its receipt. */
  private async receive(state: string, queueId: number, invisibleTime: number): Promise<string> {
    const { popGroup: consumerGroup, topic } = this.names
    await this.send(state, {}, { queueId })
    const fields = popFields({ consumerGroup, topic, queueId, invisibleTime })
    const reply = await this.ask({ code: RequestCode.POP_MESSAGE, fields })
    return poppedFrom(reply as Response, topic, BROKER_NAME)[0]!.extraInfo
  }
}

function placeOf(sent: Reply): number {
  const place = parseOffsetMsgId(sent.fields.get('msgId')!)
  if ('physicalOffset' in place) return place.physicalOffset
  throw new Error(place.detail)
}
