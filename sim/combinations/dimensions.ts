// The features that the combination tests combine: one row per value. Rows are data, which both the simulated clients and
// the real ones execute, and from which model.ts derives the expected deliveries.

/** Delay of every scheduled message. Level 2 has this delay by default. */
export const DELAY_MS = 5000
export const DELAY_LEVEL = 2
/** The `message.ttl` that passes during a case. The broker must delay every retry by clearly more. */
export const SHORT_TTL_MS = 1000
/** Number of queues of each application topic. */
export const QUEUES = 2

export type Client = 'java' | 'go' | 'grpc'

/** The way to ask for DELAY_MS: the property DELAY, TIMER_DELAY_SEC, or TIMER_DELIVER_MS (gRPC: the delivery timestamp). */
export type Delay = 'level' | 'seconds' | 'time'

/** The result of a local transaction. After `unknown`, the check-back commits. */
export type Decision = 'commit' | 'rollback' | 'unknown'

export interface SendOptions {
  readonly delay?: Delay
  /** One transactional send of the same message object for each entry, without a pause. */
  readonly transaction?: readonly Decision[] | undefined
}

export interface Kind extends SendOptions {
  /** Number of messages that the filter selects. The default is 1. */
  readonly count?: number
  /** All messages go in one request. Only its last entry has the `delay`. */
  readonly isBatch?: boolean
  /** All messages have one sharding key (gRPC: message group), and so one queue. */
  readonly isOrdered?: boolean
  /** The body is long enough for the client to compress it. */
  readonly isCompressed?: boolean
  /** The same message object is sent twice. */
  readonly isRepeated?: boolean
}

/** The handling of each message by one consumer group. */
export interface Stage {
  /** The handler fails this often. With `dead-letter`, the group allows one retry, and the handler always fails. */
  readonly failures?: number
  /** The next stage reads the topic to which the message is forwarded, or the dead-letter topic of this group. */
  readonly end: 'acknowledge' | 'forward' | 'dead-letter'
  /** The options that the application sets on the received message object, besides the topic. */
  readonly forward?: SendOptions
  /** The handler first sends the received message object to its own topic, to check it again later. */
  readonly resends?: boolean
  /** CONSUMER_SEND_MSG_BACK fails, so the client sends the message to its retry topic itself. */
  readonly usesFallback?: boolean
}

export interface Topic {
  /** Attributes of all application topics of the case. */
  readonly attributes: Readonly<Record<string, string>>
  /**
   * When the first topic gets a `message.ttl` of SHORT_TTL_MS: once the first group has received each message once, or
   * once that group has finished. In the second case, the later groups start after the TTL has passed.
   */
  readonly shortTtlAfter?: 'first-delivery' | 'first-group'
}

export interface Text {
  /** The tag, and the value of the user property `word`, of the messages that the filter selects. */
  readonly word: string
  /** The same for the message that it rejects. */
  readonly other: string
}

export interface Filter {
  readonly type: 'TAG' | 'SQL92'
  /** `$` stands for the word of the text. */
  readonly expression: string
}

export interface Consumer {
  readonly clients: readonly Client[]
  /** Whether the client retries in memory, and keeps the order of a queue. */
  readonly isOrdered?: boolean
}

export interface Start {
  readonly from: 'first' | 'last' | 'timestamp'
  /** Retention has deleted the first messages of each queue, so the rule for new queues does not apply. */
  readonly isQueueOld?: boolean
  /** A message is sent between the timestamp and the start of the group. */
  readonly isPast?: boolean
}

export interface Size {
  /** This part is padded to the largest size that a send accepts. Pad a body with bytes that do not compress. */
  readonly padded?: 'body' | 'properties'
}

export interface Interruption {
  /** Happens after the sends and before the last delivery. `failover` kills the leader of a Raft group. */
  readonly event?: 'restart' | 'failover'
}

/** The row of each dimension. */
export interface Rows {
  readonly kind: Kind
  readonly handling: readonly Stage[]
  readonly topic: Topic
  /** The client of the first send. */
  readonly producer: Client
  /** The client of all consumers, and of their forwards. */
  readonly client: Client
  readonly consumer: Consumer
  readonly filter: Filter
  readonly start: Start
  readonly text: Text
  readonly size: Size
  readonly interruption: Interruption
}

/** The name of one row of each dimension. */
export interface Case extends Readonly<Record<keyof Rows, string>> {
  readonly producer: Client
  readonly client: Client
  readonly consumer: 'push' | 'ordered' | 'lite-pull' | 'pop' | 'simple'
}

type Dimensions = { readonly [Name in keyof Rows]: Readonly<Record<Case[Name], Rows[Name]>> }

const ACKNOWLEDGE: Stage = { end: 'acknowledge' }
const FAIL_ONCE: Stage = { failures: 1, end: 'acknowledge' }
const DEAD_LETTER: Stage = { end: 'dead-letter' }
const FORWARD: Stage = { end: 'forward' }
const CLIENTS = { java: 'java', go: 'go', grpc: 'grpc' } as const

export const DIMENSIONS: Dimensions = {
  kind: {
    plain: {},
    repeated: { isRepeated: true },
    batch: { count: 2, isBatch: true },
    'batch-with-timer': { count: 2, isBatch: true, delay: 'time' },
    compressed: { isCompressed: true },
    ordered: { count: 2, isOrdered: true },
    'delay-level': { delay: 'level' },
    'timer-seconds': { delay: 'seconds' },
    'timer-time': { delay: 'time' },
    transaction: { transaction: ['commit'] },
    'transaction-rolled-back': { transaction: ['rollback'] },
    'transaction-retried': { transaction: ['rollback', 'unknown'] },
  },
  handling: {
    acknowledge: [ACKNOWLEDGE],
    fail: [FAIL_ONCE],
    'fail-with-fallback': [{ ...FAIL_ONCE, usesFallback: true }],
    'dead-letter': [DEAD_LETTER, FAIL_ONCE],
    'dead-letter-with-fallback': [{ ...DEAD_LETTER, usesFallback: true }, ACKNOWLEDGE],
    'dead-letter-then-forward': [DEAD_LETTER, FORWARD, FAIL_ONCE],
    resend: [{ ...ACKNOWLEDGE, resends: true }],
    forward: [FORWARD, FAIL_ONCE],
    'forward-with-level': [{ ...FORWARD, forward: { delay: 'level' } }, ACKNOWLEDGE],
    'forward-with-seconds': [{ ...FORWARD, forward: { delay: 'seconds' } }, ACKNOWLEDGE],
    'forward-with-time': [{ ...FORWARD, forward: { delay: 'time' } }, ACKNOWLEDGE],
    'forward-in-transaction': [{ ...FORWARD, forward: { transaction: ['unknown'] } }, ACKNOWLEDGE],
    'forward-after-retry': [{ ...FORWARD, failures: 1 }, DEAD_LETTER, ACKNOWLEDGE],
  },
  topic: {
    plain: { attributes: {} },
    dedup: { attributes: { 'dedup.window': '600' } },
    'dedup-key': { attributes: { 'dedup.window': '600', 'dedup.key': 'KEYS' } },
    'send-limit': { attributes: { 'max.send.tps': '1000' } },
    'long-ttl': { attributes: { 'message.ttl': '3600' } },
    'ttl-before-retry': { attributes: {}, shortTtlAfter: 'first-delivery' },
    'ttl-after-first-group': { attributes: {}, shortTtlAfter: 'first-group' },
  },
  producer: CLIENTS,
  client: CLIENTS,
  consumer: {
    push: { clients: ['java', 'go', 'grpc'] },
    ordered: { clients: ['java', 'go', 'grpc'], isOrdered: true },
    'lite-pull': { clients: ['java'] },
    pop: { clients: ['java'] },
    simple: { clients: ['grpc'] },
  },
  filter: {
    all: { type: 'TAG', expression: '*' },
    tag: { type: 'TAG', expression: 'unused || $' },
    sql: { type: 'SQL92', expression: "word = '$'" },
  },
  start: {
    first: { from: 'first' },
    last: { from: 'last' },
    'last-of-old-queue': { from: 'last', isQueueOld: true },
    'timestamp-now': { from: 'timestamp' },
    'timestamp-past': { from: 'timestamp', isPast: true },
  },
  text: {
    ascii: { word: 'paid', other: 'created' },
    chinese: { word: '已支付', other: '已创建' },
    emoji: { word: '💰ok', other: '📦ok' },
  },
  size: {
    small: {},
    'body-limit': { padded: 'body' },
    'properties-limit': { padded: 'properties' },
  },
  interruption: {
    none: {},
    restart: { event: 'restart' },
    failover: { event: 'failover' },
  },
}

export function rowsOf(names: Case): Rows
export function rowsOf(names: Partial<Case>): Partial<Rows>
export function rowsOf(names: Partial<Case>): Partial<Rows> {
  const tables: Readonly<Record<string, Readonly<Record<string, unknown>>>> = DIMENSIONS
  const found: Record<string, unknown> = {}
  for (const [dimension, name] of Object.entries(names)) found[dimension] = tables[dimension]![name]
  return found
}

export function titleOf(names: Case): string {
  return Object.entries(names)
    .map(([dimension, name]) => `${dimension}=${name}`)
    .join(' ')
}

/** A combination that cannot occur, or that would test nothing. It depends only on the dimensions in `of`. */
export interface Exclusion {
  readonly reason: string
  readonly of: readonly (keyof Case)[]
  readonly applies: (names: Case) => boolean
}

export function exclude<Name extends keyof Case>(
  reason: string,
  of: readonly Name[],
  applies: (rows: Pick<Rows, Name>, names: Pick<Case, Name>) => boolean,
): Exclusion {
  return { reason, of, applies: (names) => applies(rowsOf(names), names) }
}

/** Whether the messages of this kind must reach a consumer. */
export function isDelivered(kind: Kind): boolean {
  return !isRefused(kind) && kind.transaction?.at(-1) !== 'rollback'
}

export function isRefused({ delay, isBatch }: Kind): boolean {
  return isBatch === true && delay !== undefined
}

export function failsIn({ end, failures = 0 }: Stage): boolean {
  return failures > 0 || end === 'dead-letter'
}

const isGrpcDelay = (delay: Delay | undefined): boolean => delay === undefined || delay === 'time'

export const EXCLUSIONS: readonly Exclusion[] = [
  exclude(
    'the client has no such consumer',
    ['client', 'consumer'],
    ({ client, consumer }) => !consumer.clients.includes(client),
  ),
  exclude(
    'the gRPC SDKs do not batch or compress, and schedule only by delivery time',
    ['producer', 'kind'],
    ({ kind, producer }) =>
      producer === 'grpc' &&
      (kind.isBatch === true || kind.isCompressed === true || !isGrpcDelay(kind.delay)),
  ),
  exclude(
    'the gRPC SDKs schedule only by delivery time, and have no send-back request',
    ['client', 'handling'],
    ({ client, handling }) =>
      client === 'grpc' &&
      handling.some((stage) => stage.usesFallback === true || !isGrpcDelay(stage.forward?.delay)),
  ),
  exclude(
    'the gRPC SDKs cannot send a received message object',
    ['client', 'handling'],
    ({ client, handling }) => client === 'grpc' && handling[0]!.resends === true,
  ),
  exclude(
    'a resent message is not a retry, and could expire while the broker is down',
    ['topic', 'handling'],
    ({ handling, topic }) => topic.shortTtlAfter !== undefined && handling[0]!.resends === true,
  ),
  exclude(
    'a received message at the size limit may be too large to send',
    ['size', 'handling'],
    ({ handling, size }) => size.padded !== undefined && handling[0]!.resends === true,
  ),
  exclude(
    'the gRPC SDKs cannot choose a starting position',
    ['client', 'start'],
    ({ client, start }) => client === 'grpc' && start.from !== 'last',
  ),
  exclude(
    'a POP request carries no timestamp',
    ['consumer', 'start'],
    ({ start }, { consumer }) => consumer === 'pop' && start.isPast === true,
  ),
  exclude(
    'a lite pull consumer has no retries',
    ['consumer', 'handling'],
    ({ handling }, { consumer }) => consumer === 'lite-pull' && failsIn(handling[0]!),
  ),
  exclude(
    "Java's POP consumer drops a message after its last retry, and creates no dead letter",
    ['consumer', 'handling'],
    ({ handling }, { consumer }) => consumer === 'pop' && handling[0]!.end === 'dead-letter',
  ),
  exclude(
    'only concurrent push consumers depend on the send-back request for a retry',
    ['consumer', 'handling'],
    ({ handling }, { consumer }) => consumer !== 'push' && handling[0]!.usesFallback === true,
  ),
  exclude(
    'without deduplication, a repeated send is two messages',
    ['kind', 'topic'],
    ({ kind, topic }) => kind.isRepeated === true && !('dedup.window' in topic.attributes),
  ),
  exclude(
    'the gRPC SDKs give each send a new message ID',
    ['kind', 'topic', 'producer'],
    ({ kind, producer, topic }) =>
      kind.isRepeated === true && producer === 'grpc' && !('dedup.key' in topic.attributes),
  ),
  exclude(
    'no consumer handles a message that is not delivered',
    ['kind', 'handling'],
    ({ kind }, { handling }) => !isDelivered(kind) && handling !== 'acknowledge',
  ),
  exclude(
    'a refused batch has no largest accepted size',
    ['kind', 'size'],
    ({ kind, size }) => isRefused(kind) && size.padded !== undefined,
  ),
]
