// Lists every property that RocketMQ or Apogee gives a meaning to, with who sets it and which steps of a message's way
// remove it. Sends, delays, commits, retries, dead letters and resends all derive their properties from this table.
import { MessageConst } from './message-const.ts'
import { PROPERTIES_MAX_SIZE } from './record.ts'

/** Properties of Apogee's waiting records. Applications may use these names, so they are not in MessageConst. */
export const WaitingRecordProperty = {
  /** The first TIMER_OUT_MS and position of a renewed timer record, separated by a space. */
  TIMER_FIRST: 'TIMER_FIRST',
  /** The position of the timer record that this one replaces. */
  TIMER_ROLLED_FROM: 'TIMER_ROLLED_FROM',
  /** In a half message that repeats a send: the queue offset of the first attempt's half message. */
  FIRST_ATTEMPT: '__FIRST_ATTEMPT',
} as const

/** A step that stores a message or a copy of it. It removes the properties that do not survive it, then adds its own. */
export type Hop =
  /** Every send. */
  | 'send'
  /** A send of a message that an application has received. */
  | 'forward'
  /** A send to a retry or dead-letter topic, which clients use when CONSUMER_SEND_MSG_BACK fails. */
  | 'send-back'
  /** A send-back that becomes a retry, not a dead letter. */
  | 'client-retry'
  /** A send that waits for a delay or a commit. */
  | 'wait'
  /** The delivery of a timer message. */
  | 'timer-due'
  | 'commit'
  /** The retry or dead letter of a message that failed in an application's topic. */
  | 'first-failure'
  /** The retry or dead letter of a retry or a dead letter. */
  | 'later-failure'
  /** An operator's resend of a stored message. */
  | 'resend'

/** The order in which a copy gives up properties if they exceed the size limit. The application's data is never lost. */
export const Expendable = {
  /** Nothing depends on these. */
  NOTES: 1,
  /** These are needed while a message waits, but not in a retry or dead letter. */
  HISTORY: 2,
  /** Without these, a retry ages anew. */
  PLACE: 3,
  /** Without these, a retry is not delayed. */
  DELAY: 4,
  /** Without these, a copy names only the topic from which its group received it. */
  SOURCES: 5,
  /** Without this, a copy does not name its topic. */
  ORIGIN: 6,
  NEVER: 7,
} as const
export type Expendable = (typeof Expendable)[keyof typeof Expendable]

export interface PropertyRule {
  /** `client` is a client library or a proxy. */
  readonly setBy: 'application' | 'client' | 'broker'
  readonly removedBy: readonly Hop[]
  readonly expendable: Expendable
}

const { DELAY, HISTORY, NEVER, NOTES, ORIGIN, PLACE, SOURCES } = Expendable

function rule(
  setBy: PropertyRule['setBy'],
  expendable: Expendable,
  ...removedBy: Hop[]
): PropertyRule {
  return { setBy, expendable, removedBy }
}

/** A property that describes one delivery. A message that is sent again starts without it. */
function ofDelivery(...[setBy, expendable, ...removedBy]: Parameters<typeof rule>): PropertyRule {
  return rule(setBy, expendable, 'forward', 'resend', ...removedBy)
}

const APPLICATION = rule('application', NEVER)
const CLIENT = rule('client', NEVER)
const OF_THE_BROKER = rule('broker', NOTES, 'send')
const OF_A_READ = ofDelivery('client', NOTES, 'send-back')
const OF_A_WAIT = ofDelivery('broker', HISTORY, 'wait')
const OF_A_RENEWAL = ofDelivery('broker', HISTORY, 'wait', 'timer-due')

type Names = typeof MessageConst & typeof WaitingRecordProperty
type Key = Exclude<keyof Names, 'TRANSIENT_PREFIX'>

const RULES: Record<Key, PropertyRule> = {
  // The message itself.
  KEYS: APPLICATION,
  TAGS: APPLICATION,
  BUYER_ID: APPLICATION,
  SHARDING_KEY: APPLICATION,
  LITE_TOPIC: APPLICATION,
  PRIORITY: APPLICATION,
  UNIQ_KEY: CLIENT,
  EXTEND_UNIQ_INFO: CLIENT,
  INSTANCE_ID: CLIENT,
  TRACE_CONTEXT: CLIENT,
  BORN_HOST: CLIENT,
  BORN_TIMESTAMP: CLIENT,
  // Request and reply.
  CORRELATION_ID: CLIENT,
  MESSAGE_REPLY_TO_CLIENT: CLIENT,
  MESSAGE_TTL: CLIENT,
  MESSAGE_TYPE: CLIENT,
  REPLY_MESSAGE_ARRIVE_TIME: CLIENT,
  PUSH_REPLY_TIME: CLIENT,
  // Features of Apache's servers that Apogee does not have.
  TRANSFER_FLAG: CLIENT,
  CORRECTION_FLAG: CLIENT,
  MQ2_FLAG: CLIENT,
  INNER_NUM: CLIENT,
  INNER_BASE: CLIENT,
  DUP_INFO: CLIENT,
  FORWARD_QUEUE_ID: CLIENT,
  REDIRECT: CLIENT,
  TRANSIENT_TOPIC_CONFIG: CLIENT,
  TRANSIENT_GROUP_CONFIG: CLIENT,
  TIMER_DELAY_LEVEL: OF_A_WAIT,
  // This checksum covers the properties.
  CRC32: ofDelivery('broker', NOTES),
  // The send.
  WAIT_STORE_MSG_OK: rule('application', NOTES, 'first-failure', 'later-failure', 'resend'),
  MSG_REGION: OF_THE_BROKER,
  TRACE_SWITCH: OF_THE_BROKER,
  CLUSTER: OF_THE_BROKER,
  INNER_MULTI_DISPATCH: ofDelivery('broker', HISTORY),
  // This places a record in a lite queue, so no client may set it.
  INNER_MULTI_QUEUE_OFFSET: ofDelivery('broker', HISTORY, 'send'),
  // Delays. A send sets the application's again if they apply, and a delivery marks them as used.
  DELAY_TIME_LEVEL: ofDelivery('application', DELAY, 'wait'),
  TIMER_DELAY_SEC: ofDelivery('application', HISTORY, 'wait', 'timer-due'),
  TIMER_DELAY_MS: ofDelivery('application', HISTORY, 'wait', 'timer-due'),
  TIMER_DELIVER_MS: ofDelivery('application', HISTORY, 'wait'),
  TIMER_DEL_UNIQKEY: rule('application', HISTORY, 'resend'),
  REAL_TOPIC: ofDelivery('broker', DELAY, 'wait'),
  REAL_QUEUE_ID: ofDelivery('broker', DELAY, 'wait'),
  TIMER_OUT_MS: ofDelivery('broker', HISTORY, 'wait', 'timer-due'),
  TIMER_ROLL_TIMES: OF_A_WAIT,
  TIMER_ENQUEUE_MS: ofDelivery('broker', NOTES, 'wait', 'timer-due'),
  TIMER_DEQUEUE_MS: ofDelivery('broker', NOTES, 'wait', 'timer-due'),
  TIMER_FIRST: OF_A_RENEWAL,
  TIMER_ROLLED_FROM: OF_A_RENEWAL,
  // Transactions. The commit marks TRAN_MSG as used.
  TRANSACTION_PREPARED: ofDelivery('client', HISTORY, 'wait'),
  PRODUCER_GROUP: ofDelivery('client', HISTORY, 'wait'),
  CHECK_IMMUNITY_TIME_IN_SECONDS: rule('application', HISTORY, 'resend'),
  TRANSACTION_ID: ofDelivery('broker', NOTES, 'wait'),
  TRANSACTION_CHECK_TIMES: OF_A_WAIT,
  TRANSACTION_PREPARED_QUEUE_OFFSET: OF_A_WAIT,
  FIRST_ATTEMPT: ofDelivery('broker', HISTORY, 'send', 'commit'),
  // Reads.
  MIN_OFFSET: OF_A_READ,
  MAX_OFFSET: OF_A_READ,
  CONSUME_START_TIMESTAMP: OF_A_READ,
  POP_CK: ofDelivery('client', NOTES, 'send'),
  POP_CK_OFFSET: OF_A_READ,
  FIRST_POP_TIME: ofDelivery('client', HISTORY, 'first-failure'),
  // Retries and dead letters. An application that parks a dead letter in another topic reads its origin there.
  RETRY_TOPIC: rule('broker', ORIGIN, 'resend', 'first-failure'),
  RECEIVED_FROM: ofDelivery('broker', ORIGIN, 'first-failure'),
  DEAD_LETTER_REASON: ofDelivery('broker', NOTES, 'send-back', 'first-failure', 'later-failure'),
  DLQ_ORIGIN_TOPIC: ofDelivery('broker', SOURCES, 'first-failure'),
  SOURCE_TOPICS: rule('broker', SOURCES, 'send'),
  ORIGIN_GROUP: ofDelivery('broker', SOURCES, 'first-failure'),
  ORIGIN_MESSAGE_ID: rule('broker', PLACE, 'resend', 'first-failure'),
  DLQ_ORIGIN_MESSAGE_ID: ofDelivery('broker', PLACE, 'first-failure'),
  // A client may send its copy to another broker, where this place holds another message.
  ORIGIN_QUEUE: ofDelivery('broker', PLACE, 'first-failure', 'client-retry'),
  RECONSUME_TIME: ofDelivery('client', NOTES),
  MAX_RECONSUME_TIMES: ofDelivery('client', NOTES),
}

const NAMES: Names = { ...MessageConst, ...WaitingRecordProperty }

/** The rules by the names that the properties have in a message. */
export const SYSTEM_PROPERTY_RULES: ReadonlyMap<string, PropertyRule> = new Map(
  Object.entries(RULES).map(([key, one]) => [NAMES[key as Key], one]),
)

/** Returns the names of the properties that any of these hops removes. */
export function propertiesRemovedBy(...hops: Hop[]): string[] {
  const removed = [...SYSTEM_PROPERTY_RULES].filter(([, { removedBy }]) => {
    return hops.some((hop) => removedBy.includes(hop))
  })
  return removed.map(([name]) => name)
}

/** Returns the properties that survive a hop. */
export function propertiesKeptBy(
  hop: Hop,
  properties: Iterable<readonly [string, string]>,
): Map<string, string> {
  const kept = new Map<string, string>()
  for (const [name, value] of properties) {
    const isRemoved = SYSTEM_PROPERTY_RULES.get(name)?.removedBy.includes(hop) === true
    if (!isRemoved) kept.set(name, value)
  }
  return kept
}

/** Removes expendable properties, up to the rank `last`, until the rest fits in a record. */
export function fitProperties(properties: Map<string, string>, last: Expendable): void {
  for (let rank: number = NOTES; rank <= last && sizeOf(properties) > PROPERTIES_MAX_SIZE; rank++) {
    for (const name of properties.keys()) {
      if (SYSTEM_PROPERTY_RULES.get(name)?.expendable === rank) properties.delete(name)
    }
  }
}

function sizeOf(properties: ReadonlyMap<string, string>): number {
  let size = 0
  for (const [name, value] of properties) {
    size += Buffer.byteLength(name) + Buffer.byteLength(value) + 2
  }
  return size
}
