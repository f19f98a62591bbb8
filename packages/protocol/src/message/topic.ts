import { Malformed } from '@apogee/base'

// Names of topics and groups (Java TopicValidator, MixAll, KeyBuilder). The broker uses them as folder names, so a name
// must be checked before a path is made from it. Only the characters [%|a-zA-Z0-9_-] are allowed; without dots and
// slashes a name cannot lead out of the store. Retry topics may also have a `+`, between their group and their topic.

/** Longest name of an ordinary topic, in characters. */
const TOPIC_MAX_LENGTH = 127
/** Longest name of a group. It is shorter, because the names of the group's retry and dead-letter topics have a prefix. */
const GROUP_MAX_LENGTH = 120
/** Longest name of a retry or dead-letter topic. */
const RETRY_OR_DLQ_TOPIC_MAX_LENGTH = 255

export const RETRY_GROUP_TOPIC_PREFIX = '%RETRY%'
export const DLQ_GROUP_TOPIC_PREFIX = '%DLQ%'
const SYSTEM_TOPIC_PREFIX = 'rmq_sys_'
const REPLY_TOPIC_POSTFIX = 'REPLY_TOPIC'
const SYSTEM_GROUP_PREFIX = 'CID_RMQ_SYS_'

/** Topics that RocketMQ itself uses. */
export const SystemTopic = {
  /** The template for new topics: an automatically created topic takes its settings from this one. */
  AUTO_CREATE_TOPIC_KEY: 'TBW102',
  SCHEDULE: 'SCHEDULE_TOPIC_XXXX',
  BENCHMARK: 'BenchmarkTest',
  TRANS_HALF: 'RMQ_SYS_TRANS_HALF_TOPIC',
  TRANS_OP_HALF: 'RMQ_SYS_TRANS_OP_HALF_TOPIC',
  TRANS_CHECK_MAX_TIME: 'TRANS_CHECK_MAX_TIME_TOPIC',
  TRACE: 'RMQ_SYS_TRACE_TOPIC',
  SELF_TEST: 'SELF_TEST_TOPIC',
  OFFSET_MOVED_EVENT: 'OFFSET_MOVED_EVENT',
  ROCKSDB_OFFSET: 'CHECKPOINT_TOPIC',
  TIMER: 'rmq_sys_wheel_timer',
  /** Apogee's own: the resets and deletions of groups. */
  GROUP_FENCE: 'rmq_sys_group_fence',
} as const

/**
 * Topic of a Raft group's control records. These are in no queue. Everything that clients send gets into one, so clients
 * can neither write control records nor read them.
 */
export const RAFT_CONTROL_TOPIC = 'RMQ_SYS_RAFT'

const SYSTEM_TOPICS: ReadonlySet<string> = new Set<string>(Object.values(SystemTopic))

const NO_SEND_TOPICS: ReadonlySet<string> = new Set<string>([
  SystemTopic.SCHEDULE,
  SystemTopic.TRANS_HALF,
  SystemTopic.TRANS_OP_HALF,
  SystemTopic.TRANS_CHECK_MAX_TIME,
  SystemTopic.SELF_TEST,
  SystemTopic.OFFSET_MOVED_EVENT,
  SystemTopic.GROUP_FENCE,
])

/** Tells whether a topic is one of the fixed system topics or starts with `rmq_sys_`. */
export function isSystemTopic(topic: string): boolean {
  return SYSTEM_TOPICS.has(topic) || topic.startsWith(SYSTEM_TOPIC_PREFIX)
}

/** Tells whether clients may not send to a topic, because only the broker writes to it. */
export function isNotAllowedSendTopic(topic: string): boolean {
  return NO_SEND_TOPICS.has(topic)
}

/**
 * Checks the name of a topic; returns `null` when it is valid. Errors: TOPIC_BLANK, TOPIC_ILLEGAL_CHARACTER,
 * TOPIC_TOO_LONG.
 */
export function validateTopic(topic: string): Malformed | null {
  if (isBlank(topic)) return new Malformed('TOPIC_BLANK', 'the topic name is empty')
  const max =
    isRetryTopic(topic) || isDlqTopic(topic) ? RETRY_OR_DLQ_TOPIC_MAX_LENGTH : TOPIC_MAX_LENGTH
  if (topic.length > max) {
    return new Malformed(
      'TOPIC_TOO_LONG',
      `the topic name has ${topic.length} characters; the limit is ${max}`,
    )
  }
  return hasIllegalCharacter(isRetryTopic(topic) ? topic.replaceAll('+', '') : topic)
    ? new Malformed('TOPIC_ILLEGAL_CHARACTER', `topic ${JSON.stringify(topic)}: ${ALLOWED}`)
    : null
}

/**
 * Checks the name of a group; returns `null` when it is valid. Errors: GROUP_BLANK, GROUP_ILLEGAL_CHARACTER,
 * GROUP_TOO_LONG.
 */
export function validateGroup(group: string): Malformed | null {
  if (isBlank(group)) return new Malformed('GROUP_BLANK', 'the group name is empty')
  if (group.length > GROUP_MAX_LENGTH) {
    const detail = `the group name has ${group.length} characters; the limit is ${GROUP_MAX_LENGTH}`
    return new Malformed('GROUP_TOO_LONG', detail)
  }
  return hasIllegalCharacter(group)
    ? new Malformed('GROUP_ILLEGAL_CHARACTER', `group ${JSON.stringify(group)}: ${ALLOWED}`)
    : null
}

const ALLOWED = 'only letters, digits and % | _ - are allowed'

function isBlank(name: string): boolean {
  return name.trim() === ''
}

function hasIllegalCharacter(name: string): boolean {
  for (let i = 0; i < name.length; i++) {
    const c = name.charCodeAt(i)
    const isLetter = (c >= 0x41 && c <= 0x5a) || (c >= 0x61 && c <= 0x7a)
    const isDigit = c >= 0x30 && c <= 0x39
    const isOther = c === 0x25 || c === 0x7c || c === 0x5f || c === 0x2d
    if (!isLetter && !isDigit && !isOther) return true
  }
  return false
}

/** Returns the retry topic of a group. Messages that its consumers failed to process are delivered again from there. */
export function retryTopicOf(group: string): string {
  return RETRY_GROUP_TOPIC_PREFIX + group
}

/** Returns the dead-letter topic of a group. It keeps the messages that have failed too often. */
export function dlqTopicOf(group: string): string {
  return DLQ_GROUP_TOPIC_PREFIX + group
}

/** Returns the reply topic of a cluster, through which its brokers forward the replies of request-reply messaging. */
export function replyTopicOf(clusterName: string): string {
  return `${clusterName}_${REPLY_TOPIC_POSTFIX}`
}

const REVIVE_TOPIC_PREFIX = 'rmq_sys_REVIVE_LOG_'

/** Returns the topic that says which messages are in flight to consumers that receive by POP. */
export function reviveTopicOf(clusterName: string): string {
  return REVIVE_TOPIC_PREFIX + clusterName
}

export function isReviveTopic(topic: string): boolean {
  return topic.startsWith(REVIVE_TOPIC_PREFIX)
}

export function isRetryTopic(topic: string): boolean {
  return topic.startsWith(RETRY_GROUP_TOPIC_PREFIX)
}

export function isDlqTopic(topic: string): boolean {
  return topic.startsWith(DLQ_GROUP_TOPIC_PREFIX)
}

/** Tells whether a group belongs to a service of the broker itself. */
export function isSystemGroup(group: string): boolean {
  return group.startsWith(SYSTEM_GROUP_PREFIX)
}

/** The topics that hold the delayed and transactional messages of all topics. Each record has REAL_TOPIC. */
export const HOLDING_TOPICS: readonly string[] = [
  SystemTopic.SCHEDULE,
  SystemTopic.TIMER,
  SystemTopic.TRANS_HALF,
  SystemTopic.TRANS_CHECK_MAX_TIME,
]
