import { shellWord } from '@apogee/base'
import { type QueueLag, queueKey } from '../operations/group-lag.ts'
import type { OwnedQueue, RunningInfo } from '../operations/running-info.ts'
import { ANY_QUEUE } from './find-ownership.ts'
import { type DiagnosisLimits, type Finding, FindingCode } from './finding.ts'
import type { GroupSnapshot } from './snapshot.ts'

/** A backlog of this duration is normal: it covers bursts and the commit interval of pull consumers. */
const NORMAL_BACKLOG_MS = 15_000
/** At low rates, a backlog of this many messages is within random variation. */
const NORMAL_BACKLOG = 20

/** Finds causes in what has moved between two snapshots, and in offsets that cannot exist. */
export function findProgress(
  first: GroupSnapshot,
  later: GroupSnapshot,
  limits: DiagnosisLimits,
): Finding[] {
  return [
    ...offsetsOutOfRange(later),
    ...stuckQueues(first, later, limits),
    ...longInFlight(first, later, limits),
    ...failedMessages(first, later),
    ...growingLag(first, later),
  ]
}

function offsetsOutOfRange(snapshot: GroupSnapshot): Finding[] {
  const { group, lags, missingLogFiles = [], topics } = snapshot
  const bounds = new Map(
    topics.flatMap(({ queues }) => queues).map((queue) => [queueKey(queue), queue]),
  )
  return lags.flatMap((lag): Finding[] => {
    const { topic, brokerName, queueId } = lag
    const consumerOffset = offsetOf(lag)
    const bound = bounds.get(queueKey(lag))
    if (bound === undefined) return []
    const { minOffset, maxOffset } = bound
    const place = { topic, brokerName, queueId }
    if (consumerOffset > maxOffset) {
      const message = `The group's offset ${consumerOffset} in queue ${queueId} of ${topic} on ${brokerName} is above the maximum offset ${maxOffset}: new messages are not delivered.`
      return [
        {
          code: FindingCode.OFFSET_OUT_OF_RANGE,
          severity: 'error',
          message,
          hint: resetHint(group, topic),
          ...place,
        },
      ]
    }
    if (
      consumerOffset < minOffset &&
      (consumerOffset === lag.committedOffset || lag.lastConsumedMs > 0) &&
      consumerOffset >= 0
    ) {
      const isDamaged = missingLogFiles.includes(brokerName)
      const fate = isDamaged
        ? 'are gone, and the broker is missing commit log data'
        : 'expired unread'
      const message = `The group's offset ${consumerOffset} in queue ${queueId} of ${topic} on ${brokerName} is below the minimum offset ${minOffset}: ${minOffset - consumerOffset} messages ${fate}.`
      const hint = isDamaged
        ? 'Run `apogee doctor` to see which messages were lost to damage.'
        : 'Consumers continue from the oldest message. Increase retention (fileReservedTime) or consume faster.'
      return [
        { code: FindingCode.OFFSET_OUT_OF_RANGE, severity: 'warning', message, hint, ...place },
      ]
    }
    return []
  })
}

/** Returns the offset of the group. By POP, the first unfinished message can lie far before it. */
function offsetOf({ committedOffset, consumerOffset }: QueueLag): number {
  return committedOffset ?? consumerOffset
}

/** Returns the number of messages over which the offset of the group has still to move. */
function aheadOf(queue: QueueLag): number {
  const { blockingOffset, inflightAgeMs = null, lag, ready = lag, waiting = 0 } = queue
  return inflightAgeMs === null || blockingOffset !== undefined ? lag - waiting : ready
}

function resetHint(group: string, topic: string): string {
  const words = `${shellWord(group)} -t ${shellWord(topic)}`
  return `The queue was recreated or restored. \`apogee group reset-offset ${words} --to latest\` moves the group to its end, and \`--to earliest\` to its beginning.`
}

function stuckQueues(
  first: GroupSnapshot,
  later: GroupSnapshot,
  limits: DiagnosisLimits,
): Finding[] {
  const before = new Map(first.lags.map((lag) => [queueKey(lag), lag]))
  const owners = ownersOf(later.running)
  return later.lags.flatMap((lag) => {
    const earlier = before.get(queueKey(lag))
    const isStill = earlier !== undefined && offsetOf(earlier) === offsetOf(lag)
    if (!isStill || aheadOf(lag) === 0 || aheadOf(earlier) === 0) return []
    // Consumers commit at intervals (five seconds in Java). An offset that stands still for less may be all right, so the
    // finding tells for how long it has.
    const seconds = Math.round((later.takenMs - first.takenMs) / 1_000)
    const owner = owners.get(queueKey(lag)) ?? owners.get(queueKey({ ...lag, queueId: ANY_QUEUE }))
    if (lag.throttledTps !== undefined && !owner?.queue.cachedMessages) return []
    const isCommitPending = (owner?.queue.commitOffset ?? -1) > offsetOf(lag)
    if (isCommitPending && (lag.oldestAgeMs ?? 0) < NORMAL_BACKLOG_MS) return []
    // The filter matched none of the messages that were waiting in the first snapshot.
    if (earlier.blockingOffset === earlier.brokerOffset) return []
    return [withBlockingMessage(stuck(lag, owner, later, seconds, limits), later.group, lag)]
  })
}

function withBlockingMessage(finding: Finding, group: string, lag: QueueLag): Finding {
  // Without the broker's figures, the group's offset is the best estimate.
  const estimate = lag.ready === undefined ? lag.consumerOffset : undefined
  const { blockingOffset: offset = estimate, brokerName, queueId, topic } = lag
  if (offset === undefined) return finding
  const show = `apogee admin queryMsgByOffset -t ${shellWord(topic)} -b ${shellWord(brokerName)} -i ${queueId} -o ${offset}`
  const skip = `apogee group skip-message ${shellWord(group)} -t ${shellWord(topic)} --broker ${shellWord(brokerName)} --queue ${queueId} --offset ${offset}`
  const hint = `${finding.hint} \`${show}\` shows the blocking message; on Apogee brokers, \`${skip}\` skips it.`
  return { ...finding, hint, blocking: { group, topic, brokerName, queueId, offset } }
}

function stuck(
  lag: QueueLag,
  owner: { clientId: string; queue: OwnedQueue } | undefined,
  { group, takenMs: nowMs }: GroupSnapshot,
  seconds: number,
  limits: DiagnosisLimits,
): Finding {
  const { topic, brokerName, queueId } = lag
  const who = owner === undefined ? 'an unknown client' : `client ${owner.clientId}`
  const what = `Queue ${queueId} of ${topic} on ${brokerName}, read by ${who}, has not moved from offset ${lag.consumerOffset} in ${seconds} s while ${lag.lag} messages are waiting`
  const clientId = owner === undefined ? {} : { clientId: owner.clientId }
  const place = { topic, brokerName, queueId, ...clientId }
  const code = FindingCode.QUEUE_STUCK
  if (owner === undefined) {
    const hint = `\`apogee group status ${shellWord(group)}\` shows each consumer's queues.`
    return { code, severity: 'error', message: `${what}.`, hint, ...place }
  }
  const { cachedMessages, lastPullMs } = owner.queue
  const silentMs = nowMs - lastPullMs
  if (cachedMessages > 0) {
    const message = `${what}; ${cachedMessages} of them are buffered in the client, so its handler is hung or has not finished the oldest message.`
    const hint = `\`apogee group status ${shellWord(group)} -i ${shellWord(owner.clientId)} --jstack\` shows a thread dump.`
    return { code, severity: 'error', message, hint, ...place }
  }
  if (lag.inflightAgeMs !== null && lag.inflightAgeMs !== undefined) {
    const message = `${what}; ${lag.inflight} of them are in flight, and the group is not receiving any more.`
    const hint =
      'A consumer stops receiving while its handlers hang, and an ordered queue waits for its first message.'
    return { code, severity: 'error', message, hint, ...place }
  }
  const isSilent = lastPullMs > 0 && silentMs >= limits.silentPullMs
  const since = isSilent ? `; it has not pulled for ${Math.round(silentMs / 1_000)} s` : ''
  const hint =
    'The client has no buffered messages from this queue: its pulls are failing or it is paused. Check its log; restarting it reassigns the queue.'
  return { code, severity: 'error', message: `${what}${since}.`, hint, ...place }
}

function ownersOf(
  running: readonly RunningInfo[],
): Map<string, { clientId: string; queue: OwnedQueue }> {
  const owners = new Map<string, { clientId: string; queue: OwnedQueue }>()
  for (const { clientId, queues } of running) {
    for (const queue of queues) {
      if (!queue.isDropped) owners.set(queueKey(queue), { clientId, queue })
    }
  }
  return owners
}

/** Finds, for each topic, messages that consumers have held by POP since before the first snapshot. */
function longInFlight(
  first: GroupSnapshot,
  { group, lags, retryLags = [], takenMs }: GroupSnapshot,
  { slowHandlerMs }: DiagnosisLimits,
): Finding[] {
  const longMs = Math.max(slowHandlerMs, takenMs - first.takenMs)
  const ageOf = ({ inflightAgeMs }: QueueLag): number => inflightAgeMs ?? -1
  const byTopic = Map.groupBy([...lags, ...retryLags], ({ topic }) => topic)
  return [...byTopic].flatMap(([topic, queues]): Finding[] => {
    const oldest = queues.reduce((a, b) => (ageOf(b) > ageOf(a) ? b : a))
    if (ageOf(oldest) < longMs) return []
    const { brokerName, consumerOffset, queueId } = oldest
    const count = queues.reduce((sum, { inflight }) => sum + inflight, 0)
    const what = count === 1 ? `1 message in ${topic} is` : `${count} messages in ${topic} are`
    const seconds = Math.round(ageOf(oldest) / 1_000)
    const show = `-t ${shellWord(topic)} -b ${shellWord(brokerName)} -i ${queueId} -o ${consumerOffset}`
    return [
      {
        code: FindingCode.SLOW_HANDLER,
        severity: 'warning',
        message: `${what} in flight, the oldest for ${seconds} s in queue ${queueId} on ${brokerName}: a consumer of ${group} has received it and not acknowledged it.`,
        hint: `The handler is hung or slow, or the consumer is down; the message is redelivered when its invisible time expires. \`apogee admin queryMsgByOffset ${show}\` shows the first unfinished message.`,
        topic,
        brokerName,
        queueId,
      },
    ]
  })
}

function failedMessages(first: GroupSnapshot, later: GroupSnapshot): Finding[] {
  const findings: Finding[] = []
  const retries = growthOf(first.retryMessages, later.retryMessages)
  if (retries > 0) {
    findings.push({
      code: FindingCode.RETRY_GROWS,
      severity: 'warning',
      message: `${retries} messages were sent back for a retry during the check: the handler is failing.`,
      hint: 'Check the consumer logs for the exception.',
      topic: `%RETRY%${later.group}`,
    })
  }
  const dead = growthOf(first.dlqMessages, later.dlqMessages)
  if (dead > 0) {
    findings.push({
      code: FindingCode.DLQ_GROWS,
      severity: 'error',
      message: `${dead} messages were moved to the dead-letter topic during the check and will not be retried.`,
      hint: `\`apogee dlq list ${shellWord(later.group)}\` shows them.`,
      topic: `%DLQ%${later.group}`,
    })
  }
  return findings
}

/** Returns the number of new messages. A topic that did not exist before counts from 0. */
function growthOf(before: number | null, after: number | null): number {
  return (after ?? 0) - (before ?? 0)
}

/** Finds a lag that grows although the group consumes. */
function growingLag(first: GroupSnapshot, later: GroupSnapshot): Finding[] {
  const seconds = (later.takenMs - first.takenMs) / 1_000
  const [before, after] = [totalLag(first), totalLag(later)]
  const consumed = totalConsumed(later) - totalConsumed(first)
  if (after <= before || consumed <= 0 || seconds <= 0) return []
  if (later.lags.some(({ throttledTps }) => throttledTps !== undefined)) return []
  const isRecent = later.lags.every((one) => (one.oldestAgeMs ?? Infinity) < NORMAL_BACKLOG_MS)
  if (isRecent || keepsUp(first, later, NORMAL_BACKLOG)) return []
  const outRate = (consumed / seconds).toFixed(1)
  const inRate = ((after - before + consumed) / seconds).toFixed(1)
  return [
    {
      code: FindingCode.LAG_GROWS,
      severity: 'warning',
      message: `Messages arrive faster than they are consumed: ${inRate} versus ${outRate} per second; ${after} are waiting.`,
      hint: 'Add consumers (at most one per queue), speed up the handlers, or increase their concurrency.',
    },
  ]
}

/** Whether the group clears its lag, except for `slack` messages, within NORMAL_BACKLOG_MS at its current rate. */
export function keepsUp(first: GroupSnapshot, later: GroupSnapshot, slack = 0): boolean {
  const consumed = totalConsumed(later) - totalConsumed(first)
  const perMs = consumed / Math.max(1, later.takenMs - first.takenMs)
  return later.lags.length > 0 && totalLag(later) <= slack + perMs * NORMAL_BACKLOG_MS
}

function totalLag({ lags }: GroupSnapshot): number {
  return lags.reduce((sum, { lag }) => sum + lag, 0)
}

function totalConsumed({ lags }: GroupSnapshot): number {
  return lags.reduce((sum, { brokerOffset, lag }) => sum + brokerOffset - lag, 0)
}
