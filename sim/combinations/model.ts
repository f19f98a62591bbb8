// The reference model: the messages of a case, what its handlers do, and the deliveries that must follow. It imports
// nothing from the product. A test runs a case in this order, and passes what it observed to `violationsOf`:
//
//   1. Create the topics, and send the `old` messages.
//   2. At the next full second, take the timestamp of the starting position. Send the `recent` message.
//   3. Start one group for each stage, and wait until each has asked for messages.
//   4. Send the `subject` messages, as the kind says. Interrupt the broker.
//   5. Wait until `isComplete`, and then a little longer.
import {
  type Case,
  DELAY_MS,
  failsIn,
  isDelivered,
  isRefused,
  QUEUES,
  rowsOf,
  type SendOptions,
  SHORT_TTL_MS,
  type Stage,
} from './dimensions.ts'

/** Java and Go compress a body from this size. */
const COMPRESSED_BYTES = 4096
/** Brokers keep times in whole milliseconds. */
const ROUNDING_MS = 1

export interface Content {
  /** The text, or a digest of a padded body. */
  readonly body: string
  readonly tag: string
  readonly keys: readonly string[]
  /** The user properties. A delivery may have others too. */
  readonly properties: Readonly<Record<string, string>>
}

export interface Message extends Content {
  /** Also the value of the user property `name`. */
  readonly name: string
  /** The kind, the size and the stages apply only to subjects. The decoy is sent before them. */
  readonly role: 'old' | 'recent' | 'decoy' | 'subject'
  readonly queueId: number
}

/** One consumer group. */
export interface Group extends Stage {
  readonly consumer: Case['consumer']
  readonly from: 'first' | 'last' | 'timestamp'
  readonly filter: { readonly type: 'TAG' | 'SQL92'; readonly expression: string }
  /** Java and Go: maxReconsumeTimes. gRPC: retryMaxTimes of the group. */
  readonly retriesMax: number
}

/** One call of a producer by the application: a first send, or a forward. */
export interface Send {
  readonly name: string
  /** The stage that reads the topic. */
  readonly stage: number
  /** Taken before a delivery time is computed. */
  readonly startMs: number
  readonly endMs: number
  readonly content: Content
  /** The error, if the broker or the client refused the message. */
  readonly refusal?: string | undefined
}

/** One call of a handler. */
export interface Delivery {
  readonly name: string
  readonly stage: number
  /** As the application sees it. */
  readonly topic: string
  /** gRPC: the delivery attempt minus 1. */
  readonly reconsumeTimes: number
  readonly atMs: number
  readonly content: Content
}

export interface History {
  /** For each stage, the topic that its group subscribes to. */
  readonly topics: readonly string[]
  readonly sends: readonly Send[]
  /** In the order of the calls. */
  readonly deliveries: readonly Delivery[]
  /** For each stage, from when nothing kept its group from receiving: its start, or the recovery from the interruption. */
  readonly readyMs: readonly number[]
  /** When the short TTL was in effect at the latest. */
  readonly shortTtlMs?: number | undefined
  /** Whether an interruption may have lost an acknowledgment, an offset or a response. */
  readonly allowsDuplicates: boolean
  /** The longest time from when a message is due to its first delivery. */
  readonly slackMs: number
  /** The longest time from a half message to its check-back. */
  readonly checkBackMs: number
  /** The shortest time from a failure to its retry, if the test checks it. */
  readonly backoffMs?: number
}

/** The deliveries of one message to one group. */
export interface Expected {
  readonly name: string
  readonly stage: number
  /** Each has a reconsume count one above the previous one. */
  readonly count: number
  readonly isOptional?: boolean
}

export function messagesOf(names: Case): Message[] {
  const { kind, start, text } = rowsOf(names)
  const message = (role: Message['role'], index: number, queueId = 0): Message => {
    const name = `${role}-${index}`
    const word = role === 'decoy' ? text.other : text.word
    const isLong = role === 'subject' && kind.isCompressed === true
    const body = `${name} ${word}`.padEnd(isLong ? COMPRESSED_BYTES : 0, '.')
    const keys = [`${name}-${word}`]
    return { name, role, queueId, body, tag: word, keys, properties: { name, word } }
  }
  return [
    ...Array.from({ length: QUEUES }, (_, queueId) => message('old', queueId, queueId)),
    ...(start.isPast === true ? [message('recent', 0)] : []),
    message('decoy', 0),
    ...Array.from({ length: kind.count ?? 1 }, (_, index) => message('subject', index)),
  ]
}

/** Returns the group of each stage. A later one uses a push consumer if the case's type of consumer cannot do its work. */
export function groupsOf(names: Case): Group[] {
  const { filter, handling, start, text } = rowsOf(names)
  return handling.map((stage, index) => {
    const isUnable =
      (names.consumer === 'lite-pull' && failsIn(stage)) ||
      (names.consumer === 'pop' && stage.end === 'dead-letter')
    const laterFrom = names.client === 'grpc' ? 'last' : 'first'
    return {
      ...stage,
      consumer: isUnable ? 'push' : names.consumer,
      from: index === 0 ? start.from : laterFrom,
      filter: { type: filter.type, expression: filter.expression.replace('$', text.word) },
      retriesMax: stage.end === 'dead-letter' ? 1 : 16,
    }
  })
}

/** Returns what a handler does with a message that it has been called with `earlier` times before. */
export function actionOf(
  { end, failures = 0, resends }: Stage,
  name: string,
  earlier: number,
): 'acknowledge' | 'fail' | 'forward' | 'resend' {
  if (!name.startsWith('subject')) return 'acknowledge'
  if (resends === true && earlier === 0) return 'resend'
  return end === 'dead-letter' || earlier < failures ? 'fail' : end
}

/** Returns the deliveries that must occur. No others may. */
export function expectedOf(names: Case, history: History): Expected[] {
  const { filter, kind, start } = rowsOf(names)
  return messagesOf(names).flatMap(({ name, role }): Expected[] => {
    const once = { name, stage: 0, count: 1 }
    if (role === 'subject') return isDelivered(kind) ? journeyOf(names, name, history) : []
    if (role === 'decoy') return filter.expression === '*' ? [once] : []
    if (role === 'recent' || start.from === 'first') return [once]
    // A group that starts from the last offset may read a new queue from its beginning. With POP, it also gets the newest
    // message of an old queue.
    const usesPop = names.client === 'grpc' || names.consumer === 'pop'
    return start.from === 'last' && (start.isQueueOld !== true || usesPop)
      ? [{ ...once, isOptional: true }]
      : []
  })
}

function journeyOf(names: Case, name: string, history: History): Expected[] {
  const journey: Expected[] = []
  for (const [stage, group] of groupsOf(names).entries()) {
    const sends = history.sends.filter(isOf({ name, stage }))
    if (sends.length > 0 && sends.every(({ refusal }) => refusal !== undefined)) break
    const count = deliveryCount(names, group)
    const unexpired = stage === 0 ? countBeforeExpiry(names, name, history) : count
    journey.push({ name, stage, count: Math.min(count, unexpired) })
    if (unexpired < count) break
  }
  return journey
}

function deliveryCount({ client }: Case, { consumer, end, failures = 0, resends }: Group): number {
  if (resends === true) return 2
  if (end !== 'dead-letter') return failures + 1
  // Go's ordered consumer gives up when the count exceeds the maximum, and the others when it reaches it.
  return client === 'go' && consumer === 'ordered' ? 3 : 2
}

/** A retry expires with its original, unless the client keeps it in memory or publishes it itself. */
function countBeforeExpiry(names: Case, name: string, history: History): number {
  const { consumer, handling, size, topic } = rowsOf(names)
  const isExempt = consumer.isOrdered === true || handling[0]!.usesFallback === true
  if (topic.shortTtlAfter !== 'first-delivery' || isExempt) return Number.POSITIVE_INFINITY
  const deliveries = history.deliveries.filter(isOf({ name, stage: 0 }))
  // A retry with full properties may have no room for the place of its original, and then ages anew.
  const wasRetried = deliveries.some(({ reconsumeTimes }) => reconsumeTimes > 0)
  if (size.padded === 'properties' && wasRetried) return Number.POSITIVE_INFINITY
  const firstMs = deliveries[0]?.atMs ?? 0
  const expiryMs = Math.max(history.shortTtlMs ?? Number.POSITIVE_INFINITY, firstMs + SHORT_TTL_MS)
  // The broker checks the age when it reads, which is a moment before the handler runs.
  const inTime = deliveries.filter(({ atMs }) => atMs <= expiryMs + SHORT_TTL_MS)
  return Math.max(1, new Set(inTime.map(({ reconsumeTimes }) => reconsumeTimes)).size)
}

/** Whether all expected deliveries have occurred, up to and including the stage `last`. */
export function isComplete(
  names: Case,
  history: History,
  last: number = Number.POSITIVE_INFINITY,
): boolean {
  return expectedOf(names, history).every(
    (expected) => expected.stage > last || !isMissing(expected, history),
  )
}

function isMissing(expected: Expected, { deliveries }: History): boolean {
  return expected.isOptional !== true && deliveries.filter(isOf(expected)).length < expected.count
}

/** Returns each difference between the history and the model. Each begins with the name of a rule and a colon. */
export function violationsOf(names: Case, recorded: History): string[] {
  // A handler can finish its resend before the producer has recorded the first send.
  const history = { ...recorded, sends: recorded.sends.toSorted((a, b) => a.startMs - b.startMs) }
  const expected = expectedOf(names, history)
  const unexpected = history.deliveries.filter((delivery) => !expected.some(isOf(delivery)))
  return [
    ...history.sends.flatMap((send) => checkSend(names, send)),
    ...unexpected.map((one) => `unexpected: ${describe(one)} was delivered`),
    ...expected.flatMap((one) => [
      ...checkCounts(names, one, history),
      ...checkContent(names, one, history),
      ...checkTime(names, one, history),
      ...checkResend(names, one, history),
      ...checkBackoff(names, one, history),
    ]),
    ...checkOrder(names, history),
  ]
}

function checkSend(names: Case, send: Send): string[] {
  const { kind, size } = rowsOf(names)
  const mustRefuse = send.name.startsWith('subject') && isRefused(kind)
  if (send.refusal === undefined)
    return mustRefuse ? [`accepted: ${describe(send)} is in a batch that must be refused`] : []
  // A received message has more properties than the one that was sent.
  const mayRefuse = mustRefuse || (send.stage > 0 && size.padded !== undefined)
  return mayRefuse ? [] : [`refused: ${describe(send)}: ${send.refusal}`]
}

function checkCounts(names: Case, expected: Expected, history: History): string[] {
  const counts = history.deliveries.filter(isOf(expected)).map((one) => one.reconsumeTimes)
  const seen = `${describe(expected)} had the reconsume counts [${counts.slice(0, 8).join()}]`
  if (isMissing(expected, history)) return [`lost: ${seen}, expected ${expected.count} deliveries`]
  if (history.allowsDuplicates || counts.length === 0) return []
  if (counts.length > expected.count)
    return [`repeated: ${seen}, expected ${expected.count} deliveries`]
  // A dead letter keeps a count from its first group.
  const isDeadLetter = rowsOf(names).handling[expected.stage - 1]?.end === 'dead-letter'
  const first = isDeadLetter ? counts[0]! : 0
  const step = resendsIn(names) ? 0 : 1
  const isRight = counts.every((count, index) => count === first + index * step)
  return isRight ? [] : [`count: ${seen}, expected consecutive counts from ${first}`]
}

function checkContent(
  names: Case,
  expected: Expected,
  { allowsDuplicates, deliveries, sends, topics }: History,
): string[] {
  const sent = sends.find(isOf({ name: expected.name, stage: 0 }))?.content
  if (sent === undefined) return [`unsent: ${describe(expected)} was never sent`]
  const fields = ['topic', 'body', 'tag', 'keys', ...Object.keys(sent.properties)]
  const all = deliveries.filter(isOf(expected))
  // Java shows a retry under its RETRY_TOPIC, which for a dead letter is the first topic.
  const showsFirstTopic =
    names.client === 'java' &&
    groupsOf(names)[expected.stage]!.consumer === 'push' &&
    topics[expected.stage]!.startsWith('%DLQ%')
  const lowestCount = Math.min(...all.map((one) => one.reconsumeTimes))
  return all.flatMap(({ content, reconsumeTimes, topic }) => {
    // A second dead letter of the same message also has a higher count.
    const isDuplicate = allowsDuplicates && topic === topics[expected.stage]
    const isRetry = reconsumeTimes > lowestCount && !isDuplicate
    const stage = expected.stage - (showsFirstTopic && isRetry ? 1 : 0)
    const wanted = { ...sent, ...sent.properties, topic: topics[stage] }
    const seen = { ...content, ...content.properties, topic }
    return fields.flatMap((field) => {
      const [is, was] = [seen, wanted].map((one) => String(Reflect.get(one, field)))
      if (is === was) return []
      const values = `${is!.slice(0, 60)}, expected ${was!.slice(0, 60)}`
      return [`content: ${describe(expected)} had the ${field} ${values}`]
    })
  })
}

function checkTime(names: Case, expected: Expected, history: History): string[] {
  const first = history.deliveries.find(isOf(expected))
  const sends = history.sends.filter(isOf(expected))
  if (first === undefined || sends.length === 0) return []
  const { handling, kind } = rowsOf(names)
  const options = expected.stage === 0 ? kind : handling[expected.stage - 1]!.forward
  const { delay, transaction }: SendOptions = expected.name.startsWith('subject')
    ? (options ?? {})
    : {}
  const delayMs = delay === undefined ? 0 : DELAY_MS
  const earlyMs = sends[0]!.startMs + delayMs - first.atMs
  if (earlyMs > ROUNDING_MS)
    return [`early: ${describe(expected)} was delivered ${Math.round(earlyMs)} ms early`]
  // An interruption can lose a commit, which the check-back then replaces.
  const isChecked =
    transaction !== undefined && (transaction.at(-1) === 'unknown' || history.allowsDuplicates)
  const dueMs = Math.max(sends.at(-1)!.endMs + delayMs, history.readyMs[expected.stage]!)
  const lateMs = first.atMs - dueMs - (isChecked ? history.checkBackMs : 0)
  // An ordered consumer holds a message back while it retries an earlier one.
  const isBlocked = names.consumer === 'ordered' && (kind.count ?? 1) > 1
  if (lateMs <= history.slackMs || isBlocked) return []
  return [`late: ${describe(expected)} was delivered ${Math.round(lateMs)} ms late`]
}

function resendsIn(names: Case): boolean {
  return rowsOf(names).handling[0]!.resends === true
}

/** In its own topic, a message waits for its delay level again, but not for a timer or a commit. */
function checkResend(names: Case, expected: Expected, history: History): string[] {
  const [first, second] = history.deliveries.filter(isOf(expected))
  if (!resendsIn(names) || second === undefined || history.allowsDuplicates) return []
  const delayMs = rowsOf(names).kind.delay === 'level' ? DELAY_MS : 0
  const pauseMs = second.atMs - first!.atMs
  const seen = `${describe(expected)} was delivered ${Math.round(pauseMs)} ms after it was resent`
  if (pauseMs < delayMs - ROUNDING_MS) return [`early: ${seen}`]
  const sentMs = history.sends.findLast(isOf(expected))!.endMs
  const dueMs = Math.max(sentMs + delayMs, history.readyMs[0]!)
  return second.atMs > dueMs + history.slackMs ? [`late: ${seen}`] : []
}

function checkBackoff(names: Case, expected: Expected, history: History): string[] {
  const { allowsDuplicates, backoffMs = 0, deliveries } = history
  if (resendsIn(names)) return []
  // A retry with full properties may have no room for its delay.
  if (allowsDuplicates || rowsOf(names).size.padded === 'properties') return []
  const times = deliveries.filter(isOf(expected)).map(({ atMs }) => atMs)
  const pauseMs = Math.min(...times.slice(1).map((atMs, index) => atMs - times[index]!))
  if (pauseMs >= backoffMs - ROUNDING_MS) return []
  return [`early: ${describe(expected)} was retried after ${Math.round(pauseMs)} ms`]
}

function checkOrder(names: Case, { allowsDuplicates, deliveries }: History): string[] {
  const { consumer, kind } = rowsOf(names)
  if (consumer.isOrdered !== true || kind.isOrdered !== true) return []
  const all = deliveries.filter(({ name, stage }) => stage === 0 && name.startsWith('subject'))
  const calls = all.map(({ name }) => name)
  const order = allowsDuplicates || resendsIn(names) ? [...new Set(calls)] : calls
  const isSorted = order.every((name, index) => index === 0 || order[index - 1]! <= name)
  return isSorted ? [] : [`order: the first group received ${calls.join()}`]
}

type Subject = Pick<Expected, 'name' | 'stage'>

function isOf({ name, stage }: Subject): (other: Subject) => boolean {
  return (other) => other.name === name && other.stage === stage
}

function describe({ name, stage }: Subject): string {
  return `${name} at stage ${stage}`
}
