import { sleep } from '@apogee/env'
import {
  type CloneGroupOffsetRequestHeader,
  isRetryTopic,
  MessageConst,
  type MessageExt,
  UnfinishedResponseHeader,
} from '@apogee/protocol'
import { Action, type Answer, type Caller, succeedWith } from '@apogee/remoting'
import type { PullSubscriptions } from '../../clients/pull-subscriptions.ts'
import { PopQueue } from '../../pop/core/check-point.ts'
import { draftRetry, RetryTopics } from '../../pop/retry-topics.ts'
import { failedProperties } from '../../redelivery/failed-copy.ts'
import { appendUntilKnown } from '../../redelivery/stored-appends.ts'
import type { BrokerStats } from '../../stats/broker-stats.ts'
import { subscriptionGroup } from '../../subscription/subscription-group-config.ts'
import { makeChange, whenDurable } from './fence-answer.ts'
import { liteQueuesOf, type ResetDeps, skipPopRetries } from './reset-offsets.ts'
import { Unfinished } from './unfinished.ts'

/** The unfinished messages of one topic are copied for this long at most. */
const COPY_TIMEOUT_MS = 25_000
/** So many copies are appended before the clone waits until they are stored. */
const AT_ONCE = 256
const BUSY_MS = 10
/** Room for the properties of a copy, and for its fields with a fixed size. */
const COPY_OVERHEAD = 34 * 1024

export interface CloneDeps extends ResetDeps {
  stats: BrokerStats
  subscriptions: PullSubscriptions
}

/**
 * Gives a group the offsets of another one, in place of its own offsets, retries and messages in flight. The messages that
 * the source has received but not finished become retries of the group. The answer tells how many were copied.
 */
export async function cloneOffsets(
  deps: CloneDeps,
  { destGroup, offline, srcGroup, topic }: CloneGroupOffsetRequestHeader,
  caller: Caller,
): Promise<Answer> {
  await deps.lag.whenLoaded()
  const copier = new RetryCopier(deps, destGroup)
  const stored: Promise<boolean>[] = []
  const read = deps.offsets.whichTopicByConsumer(srcGroup)
  const names = topic?.trim() ? [topic] : read.filter((one) => !isRetryTopic(one))
  for (const name of names) {
    const refusal = caller.refusal('Topic', name, Action.Update)
    if (refusal !== null) return refusal
  }
  for (const name of names) {
    if (deps.topics.select(name) === undefined || srcGroup === destGroup) continue
    const isOnline = deps.consumers.subscriptionCount(srcGroup) > 0
    if (!offline && isOnline && deps.subscriptions.find(srcGroup, name) === undefined) continue
    const targets = new Map(deps.offsets.queryOffsets(srcGroup, name)?.entries())
    const liteQueues = liteQueuesOf(deps, srcGroup, name)
    if (targets.size + liteQueues.length === 0) continue
    const source = { group: srcGroup, topic: name, queueIds: null }
    const unfinished = new Unfinished(deps, source, COPY_TIMEOUT_MS)
    const place = { group: destGroup, topic: name, offsets: [...targets] }
    const change = makeChange(deps, { kind: 'reset', scope: 'clone', ...place })
    if ('refusal' in change) return change.refusal
    stored.push(change.isStored)
    for (const one of [name, ...liteQueues]) deps.offsets.history.forget(one, destGroup)
    for (const lite of liteQueues) {
      deps.offsets.assignResetOffset(
        lite,
        destGroup,
        0,
        deps.offsets.queryOffset(srcGroup, lite, 0),
      )
    }
    skipPopRetries(deps, destGroup, name)
    await copier.copyAll(unfinished, targets)
  }
  const isStored = Promise.all(stored).then((all) => all.every(Boolean))
  return whenDurable(deps, isStored, succeedWith(UnfinishedResponseHeader, copier.result))
}

/** Stores copies of another group's unfinished messages in the retry topics of a group. */
class RetryCopier {
  readonly result = { inFlight: 0, retries: 0, isComplete: true }
  private readonly deps: CloneDeps
  private readonly group: string
  private readonly retryTopics: RetryTopics

  constructor(deps: CloneDeps, group: string) {
    this.deps = deps
    this.group = group
    this.retryTopics = new RetryTopics(deps)
  }

  /** `offsets`: the new offsets of the group. It reads the messages from there on in their own queues. */
  async copyAll(unfinished: Unfinished, offsets: ReadonlyMap<number, number>): Promise<void> {
    const { clock, store } = this.deps
    const endMs = clock.monotonicMs() + COPY_TIMEOUT_MS
    const isOver = (): boolean => this.deps.offsets.isForwardOnly || clock.monotonicMs() > endMs
    const storing: Promise<void>[] = []
    await unfinished.visit(async (message, { queueId, queueOffset, topic }, isInFlight) => {
      if (queueOffset >= (offsets.get(queueId) ?? Number.POSITIVE_INFINITY)) return
      while (store.isBusyForCopy(message.body.length + COPY_OVERHEAD) && !isOver()) {
        await sleep(clock, BUSY_MS)
      }
      const counted = this.copy(message, topic, isOver).then((isStored) => {
        if (isStored) this.result[isInFlight ? 'inFlight' : 'retries']++
        else this.result.isComplete = false
      })
      if (storing.push(counted) === AT_ONCE) await Promise.all(storing.splice(0))
    })
    await Promise.all(storing)
    this.result.isComplete &&= unfinished.isComplete
  }

  private async copy(message: MessageExt, topic: string, isOver: () => boolean): Promise<boolean> {
    const { deps, group } = this
    if (isOver() || deps.topics.select(topic) === undefined) return false
    const config = deps.groups.select(group) ?? subscriptionGroup(group)
    const to = this.retryTopics.next(new PopQueue(topic, group, 0), message, config)
    if (to === null) return false
    const properties = failedProperties(message, to, to.isShared)
    // A retry that is still waiting has an unused level, which would delay the message if it is forwarded.
    properties.delete(MessageConst.DELAY_TIME_LEVEL)
    properties.delete(MessageConst.REAL_TOPIC)
    properties.delete(MessageConst.REAL_QUEUE_ID)
    if (to.isShared) properties.set(MessageConst.RETRY_TOPIC, topic)
    draftRetry(deps.store.draft, message, properties, group, to)
    const { isStored, size } = await appendUntilKnown(deps, isOver)
    if (isStored) deps.stats.messagePut(to.topic, size)
    return isStored
  }
}
