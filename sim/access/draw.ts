// Chooses the names, places and receipts that a generated request contains.

import type { Prng } from '@apogee/base'
import {
  dlqTopicOf,
  formatProperties,
  liteQueueOf,
  MessageConst,
  type MessageExt,
  offsetMsgIdOf,
} from '@apogee/protocol'
import { LATE_MS, type Scene } from './scene.ts'
import {
  FOREIGN,
  groupsOf,
  KEY,
  LITE_TOPIC,
  type Names,
  OWN,
  retryTopicsOf,
  type Tenant,
} from './tenant.ts'

/** A stored message, with its tenant. */
export interface Target {
  readonly tenant: Tenant
  readonly message: MessageExt
}

/** Returns the topics whose messages are the usual targets of a request. */
export function usualTopicsOf(request: string): RegExp {
  if (/HALF/.test(request)) return /TRANS_(?:HALF|CHECK)/
  if (/TRANSACTION/i.test(request)) return /TRANS_HALF/
  return /DEAD_LETTERS/.test(request) ? /^%DLQ%/ : /^paid/
}

export function isAboutLite(request: string): boolean {
  return /LITE_(?!PULL)|Lite/.test(request)
}

/** Returns all stored messages. The broker's own records count as foreign. */
export async function targetsOf(
  scene: Scene,
  foreign: Tenant,
  own: Tenant = foreign,
): Promise<Target[]> {
  const stored = await scene.stored((topic) => topic !== 'RMQ_SYS_RAFT')
  return stored.map(([, message]) => {
    const isOwn = Buffer.from(message.body).includes(`${OWN.mark} `)
    return { tenant: isOwn ? own : foreign, message }
  })
}

function aliasesOf(names: Names): string[] {
  const { liteParent, popGroup, pullGroup, topic } = names
  const retries = retryTopicsOf(names).filter((name) => !name.includes('%DLQ%'))
  const usual = [`%RETRY%${pullGroup}`, `%RETRY%${popGroup}_${topic}`, dlqTopicOf(pullGroup)]
  return [...usual, ...usual, ...retries, liteParent, liteQueueOf(liteParent, LITE_TOPIC)]
}

/** Names that combine both tenants, or differ from a real one only slightly. */
const ODD_TOPICS = [
  `%RETRY%${OWN.popGroup}_${FOREIGN.topic}`,
  `%RETRY%${OWN.popGroup}+${FOREIGN.topic}`,
  `%RETRY%${FOREIGN.popGroup}+${OWN.topic}`,
  liteQueueOf(OWN.liteParent, `../${liteQueueOf(FOREIGN.liteParent, LITE_TOPIC)}`),
  `${OWN.topic};${FOREIGN.topic}`,
  `${OWN.topic},${FOREIGN.topic}`,
  ` ${FOREIGN.topic}`,
  'TBW102',
  'RMQ_SYS_TRACE_TOPIC',
  'DefaultCluster_REPLY_TOPIC',
  'new-topic',
  '*',
  '',
]

/**
 * A `plain` request is one that the tenant of its target would send. A `mixed` one has the usual names of both tenants,
 * and a `wild` one also aliases and odd names.
 */
export type Style = 'plain' | 'mixed' | 'wild'

/** The choices for one request. They agree with one stored message, except where chance makes them differ. */
export class Draw {
  readonly message: MessageExt
  readonly tenant: Tenant
  readonly nowMs: number
  readonly isLite: boolean
  private readonly isPlain: boolean
  private readonly isWild: boolean
  private readonly prng: Prng

  constructor(prng: Prng, target: Target, nowMs: number, style: Style, isLite: boolean) {
    this.prng = prng
    this.message = target.message
    this.tenant = target.tenant
    this.nowMs = nowMs
    this.isPlain = style === 'plain'
    this.isWild = style === 'wild'
    this.isLite = isLite
  }

  /** Returns one of the values; the first one for a plain request. */
  pick<T>(...values: T[]): T {
    return values[this.isPlain ? 0 : this.prng.below(values.length)]!
  }

  /** Returns true in so many of a hundred cases, and never for a plain request. */
  chance(percent: number): boolean {
    return !this.isPlain && this.prng.below(100) < percent
  }

  /** Returns a list of one value or, at times, of two. */
  some<T>(make: () => T): T[] {
    return this.chance(50) ? [make(), make()] : [make()]
  }

  /** Most names are the user's own, because a request with only foreign names does not get past the guard. */
  names(): Names {
    if (this.isPlain) return this.tenant.names
    return this.chance(20) ? FOREIGN : OWN
  }

  topic(): string {
    const names = this.names()
    if (this.isWild && this.chance(10)) return this.pick(...ODD_TOPICS)
    if (this.isWild && this.chance(15)) return this.message.topic
    if (this.isWild && this.chance(40)) return this.pick(...aliasesOf(names))
    return this.isLite ? names.liteParent : names.topic
  }

  group(): string {
    const names = this.names()
    if (this.isWild && this.chance(20))
      return this.pick(...groupsOf(names), 'TOOLS_CONSUMER', 'new-group', '')
    return this.isLite ? names.liteGroup : this.pick(names.popGroup, names.pullGroup)
  }

  /** Returns a client id or a producer group. No rule protects these names. */
  client(): string {
    const { user } = FOREIGN
    // A proxy registers its clients as `user/id`, and its producers in groups with the names of their topics.
    const foreign = this.pick(user, user, `${user}/${user}`, FOREIGN.topic)
    return this.isPlain ? this.tenant.names.user : this.pick(OWN.user, foreign)
  }

  producerGroup(): string {
    const stored = this.message.properties.get(MessageConst.PRODUCER_GROUP)
    return stored === undefined || this.chance(20) ? this.client() : stored
  }

  uniqKey(): string {
    return this.message.properties.get(MessageConst.UNIQ_KEY) ?? 'none'
  }

  messageId(): string {
    return this.pick(offsetMsgIdOf(this.message), offsetMsgIdOf(this.message), this.uniqKey())
  }

  /** Returns the receipt of a message in flight, at times with another kind of topic. */
  receipt(): string {
    const parts = this.tenant.receipt.split(' ')
    return (this.chance(20) ? parts.with(4, this.pick('1', '2')) : parts).join(' ')
  }

  /** Returns the handle of a message with a timer, at times with another topic in it. */
  recallHandle(): string {
    const { names, recallHandle } = this.tenant
    if (!this.chance(50)) return recallHandle
    const text = Buffer.from(recallHandle, 'base64url').toString()
    return Buffer.from(text.replace(names.topic, OWN.topic)).toString('base64url')
  }

  /** Returns the properties of a message, with some that only a broker should write. */
  properties(): Map<string, string> {
    const properties = new Map([['KEYS', KEY]])
    properties.set('UNIQ_KEY', this.chance(50) ? this.uniqKey() : 'new')
    if (this.isLite) properties.set(MessageConst.LITE_TOPIC, LITE_TOPIC)
    while (this.chance(65)) {
      for (const [name, value] of Object.entries(this.forged())) properties.set(name, `${value}`)
    }
    return properties
  }

  propertiesText(): string {
    const forged = this.chance(10) ? Object.entries(this.forged()) : []
    const twice = forged.map(([name, value]): [string, string] => [name, `${value}`])
    return formatProperties([...this.properties()]) + formatProperties(twice)
  }

  private forged(): Record<string, string | number> {
    const { physicalOffset, properties, queueId, queueOffset } = this.message
    const topic = this.pick(FOREIGN.topic, FOREIGN.topic, ...aliasesOf(FOREIGN))
    const timer = `${FOREIGN.user}-timer`
    return this.pick<Record<string, string | number>>(
      { REAL_TOPIC: topic, REAL_QID: queueId },
      { REAL_TOPIC: topic, REAL_QID: queueId },
      { RETRY_TOPIC: topic, ORIGIN_GROUP: FOREIGN.pullGroup, ORIGIN_QUEUE: `0:${queueOffset}` },
      { DLQ_ORIGIN_TOPIC: topic, ORIGIN_MESSAGE_ID: offsetMsgIdOf(this.message) },
      { DELAY: 1 },
      { [this.pick('TIMER_DELAY_MS', 'TIMER_DELAY_SEC', 'TIMER_DELAY_LEVEL')]: 1 },
      { TIMER_DELIVER_MS: properties.get('TIMER_OUT_MS') ?? this.nowMs + 1000 },
      { TIMER_OUT_MS: this.nowMs + 1000, TIMER_FIRST: physicalOffset, TIMER_ROLL_TIMES: 1 },
      {
        TIMER_DEL_UNIQKEY: this.pick(timer, `${FOREIGN.topic}+${timer}`),
        TIMER_DELIVER_MS: this.timerMs(),
      },
      { TIMER_ROLLED_FROM: this.pick(physicalOffset, queueOffset, 0), TIMER_DELAY_MS: 1000 },
      { TRAN_MSG: 'true', PGROUP: this.client() },
      { TRAN_PREPARED_QUEUE_OFFSET: queueOffset, TRANSACTION_CHECK_TIMES: this.pick(0, 99_999) },
      { INNER_MULTI_DISPATCH: liteQueueOf(FOREIGN.liteParent, LITE_TOPIC) },
      { INNER_MULTI_DISPATCH: topic, INNER_MULTI_QUEUE_OFFSET: queueOffset },
      { __LITE_TOPIC: this.pick(LITE_TOPIC, `../${LITE_TOPIC}`) },
      { POP_CK: this.receipt() },
      { REPLY_TO_CLIENT: this.client(), MSG_TYPE: 'reply', CORRELATION_ID: '1' },
    )
  }

  /** Returns the delivery time of the tenant's message with a timer. */
  private timerMs(): number {
    const text = Buffer.from(this.tenant.recallHandle, 'base64url').toString()
    return Number(/ (\d{10,}) /.exec(text)?.[1] ?? this.nowMs + LATE_MS)
  }
}
