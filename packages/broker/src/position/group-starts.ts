import { GroupTable, type Logger } from '@apogee/base'
import { type Timer, within } from '@apogee/env'
import {
  isDlqTopic,
  isLiteQueue,
  isRetryTopic,
  isSystemGroup,
  TOOLS_GROUP,
  validateTopic,
} from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { TableFile } from '../persist/table-file.ts'
import type { DeletedGroups } from '../subscription/deleted-groups.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import type { TopicChange, TopicConfigManager } from '../topic/topic-config-manager.ts'
import { offsetAt } from './offset-at.ts'
import { StartSurvey, type StartSurveyDeps } from './start-survey.ts'

/** Longest wait of a group's first request for the other brokers. Clients time out after 3 s or more. */
const WAIT_MS = 1000
/** A background survey is retried for about ten minutes. */
const RETRY_MS = 5000
const ATTEMPTS_MAX = 100
/** The time after which the NameServers usually know a created topic. */
const REGISTRATION_MS = 50
const SURVEYS_AT_ONCE = 16
/** A new master begins the surveys of this many topics in each interval. */
const START_TOPICS = 100
/** After a restart or failover, the reconnecting clients come first. */
const START_TOPICS_WHILE_ACCEPTING = 5
const START_INTERVAL_MS = 100
const NOT_STARTED: Moment = { position: Number.POSITIVE_INFINITY, atMs: Number.POSITIVE_INFINITY }

export interface GroupStartsDeps extends StartSurveyDeps {
  log: Logger
  store: MessageStore
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  deletedGroups: DeletedGroups
  consumers: ConsumerManager
  offsets: ConsumerOffsetManager
  files: { readonly offsets: TableFile }
}

export interface Moment {
  /** The end of the visible log. */
  position: number
  /** Monotonic time. */
  atMs: number
}

/**
 * The first start of a group on a topic, from which on it must receive every message. Both fields of the moment are
 * Infinity while the group has only been queried, which a lag monitor also does.
 */
interface Start extends Moment {
  /** Whether the group has asked where to start. A group that commits without asking is older than this record. */
  isConfirmed: boolean
  confirming: Promise<void> | null
}

/**
 * Decides where a group starts in a queue in which it has no offset: never after a message that was sent since the
 * group's first start on the topic, at any broker.
 *
 * First starts are kept in memory (at most offsetsMax), and become durable as ordinary offsets: see FirstPulls. A group
 * that has offsets on the topic but no recorded start reads its other queues from the beginning. A master asks the topic's
 * other brokers for their groups when it starts, when it gets the topic, and when an unknown group arrives.
 */
export class GroupStarts {
  private readonly deps: GroupStartsDeps
  private readonly starts = new GroupTable<Start>()
  /** On a master: the topics whose survey is incomplete. */
  private readonly pending = new Map<string, StartSurvey>()
  private readonly due = new Set<string>()
  private running = 0
  private timer: Timer | null = null
  private startTimer: Timer | null = null
  private isMaster = false

  constructor(deps: GroupStartsDeps) {
    this.deps = deps
    deps.topics.onChange((change) => this.topicsChanged(change))
    deps.offsets.deletionListeners.push((topic, group) => this.starts.delete(topic, group))
  }

  start(): void {
    this.isMaster = true
    // As a replica, this broker may have recorded a start before it had copied the group's offsets.
    for (const [topic, groups] of this.starts.topics) {
      for (const group of groups.keys())
        if (this.hasOffsets(group, topic)) this.starts.delete(topic, group)
    }
    const { topics } = this.deps
    this.surveyExisting(topics.all(), topics.size, RETRY_MS)
  }

  /** Topics that are created meanwhile come after the first `count`, and have their own surveys. */
  private surveyExisting(topics: Iterator<TopicConfig>, count: number, delayMs: number): void {
    this.startTimer?.cancel()
    this.startTimer = this.deps.clock.after(delayMs, () => {
      // The timer holds the iterator, for which V8 would retain every topic that is deleted later.
      this.startTimer = null
      const most = this.deps.clock.isAccepting?.() ? START_TOPICS_WHILE_ACCEPTING : START_TOPICS
      const batch = this.due.size < START_TOPICS ? Math.min(count, most) : 0
      for (let i = 0; i < batch; i++) {
        const next = topics.next()
        if (next.done !== true) this.addTopic(next.value.topicName, false)
      }
      if (count > batch) this.surveyExisting(topics, count - batch, START_INTERVAL_MS)
    })
  }

  stop(): void {
    this.isMaster = false
    this.timer?.cancel()
    this.timer = null
    this.startTimer?.cancel()
    this.startTimer = null
    for (const table of [this.pending, this.due]) table.clear()
  }

  /** By topic and group. */
  get all(): ReadonlyMap<string, ReadonlyMap<string, unknown>> {
    return this.starts.topics
  }

  /** Whether the group's first start on the topic was at or after this log offset. */
  hasStartedSince(group: string, topic: string, position: number): boolean {
    return (this.startOf(group, topic)?.position ?? -1) >= position
  }

  now(): Moment {
    return { position: this.deps.store.watermarks.dispatched, atMs: this.deps.clock.monotonicMs() }
  }

  /** Records a subscription or a POP request. The topic may be unreadable, or not exist yet. */
  subscribed(group: string, topic: string): void {
    if (this.hasOffsets(group, topic) || this.startOf(group, topic) !== undefined) return
    this.add(group, topic, this.now())
  }

  /** Records the first pull or commit of a consumer that queried its offset at `moment`. It may have sent no heartbeat. */
  started(group: string, topic: string, moment: Moment): void {
    if (this.hasOffsets(group, topic)) return
    const start = this.startOf(group, topic) ?? this.add(group, topic, moment)
    if (start !== undefined) start.isConfirmed = true
  }

  /** Finds out whether the group has started at another broker. Returns null when that is known, else a promise. */
  confirm(group: string, topic: string): Promise<void> | null {
    if (this.hasOffsets(group, topic) || this.deps.topics.select(topic) === undefined) return null
    const start = this.starts.get(topic, group) ?? this.add(group, topic, NOT_STARTED)
    if (start === undefined || start.isConfirmed) return null
    start.isConfirmed = this.deps.config.values.namesrvAddr === ''
    if (!start.isConfirmed) start.confirming ??= this.askOthers(group, topic, start)
    return start.confirming
  }

  /**
   * Returns the highest offset at which the group may start. With `readsYoung` that is 0 for a queue whose first message
   * was still recent at the group's start, as with Apache's broker. Throws a DiskError.
   */
  latest(group: string, topic: string, queueId: number, readsYoung: boolean): number {
    const { store } = this.deps
    const end = store.maxPhysicalOffset
    const position =
      this.startOf(group, topic)?.position ?? (this.hasOffsets(group, topic) ? 0 : end)
    const offset = offsetAt(store, topic, queueId, position)
    if (offset === 0 || !readsYoung || store.minOffset(topic, queueId) > 0) return offset
    return store.isRecent(store.positionOf(topic, queueId, 0) + end - position) ? 0 : offset
  }

  /** On a master: commits a start offset in every queue of the topic in which the group has none. −1 omits a queue. */
  commit(group: string, topic: string, offsetOf: (queueId: number) => number): void {
    const { files, offsets } = this.deps
    if (!this.isMaster || !this.covers(group, topic)) return
    try {
      for (const queueId of this.queueIds(topic)) {
        if (offsets.queryOffset(group, topic, queueId) >= 0) continue
        const first = offsetOf(queueId)
        if (first === -1) continue
        if (!offsets.commitOffset(group, topic, queueId, first)) break
        offsets.history.add(group, { topic, queueId }, 0, first, null)
      }
    } catch (err) {
      this.failed(topic, err)
    }
    void files.offsets.saveSoon()
  }

  /** Whether the group's heartbeat asks for a timestamp. The rule for new queues then does not apply. */
  isFromTimestamp(group: string): boolean {
    return this.deps.consumers.get(group)?.mode.consumeFromWhere === 'CONSUME_FROM_TIMESTAMP'
  }

  /** Called at a group's first POP request. Java's push consumer sends no timestamp in POP mode. */
  warnOfTimestamp(group: string, topic: string): void {
    if (!this.isFromTimestamp(group)) return
    this.deps.log.warn(
      { event: 'pop_timestamp_unknown', group, topic },
      'A POP consumer is set to start at a timestamp, but POP requests do not contain it; the group starts at the last offset',
    )
  }

  warnOfMissingSearch(group: string, topic: string, queueId: number): void {
    this.deps.log.warn(
      { event: 'start_timestamp_unknown', group, topic, queueId },
      'A consumer is set to start at a timestamp, but has not sent it; the group starts at the oldest message',
    )
  }

  /** See START_AGES_FIELD. */
  ages(topic: string): Map<string, string> {
    const { clock, offsets } = this.deps
    const ageOf = (group: string): number =>
      clock.monotonicMs() - (this.startOf(group, topic)?.atMs ?? Number.NEGATIVE_INFINITY)
    const groups = [...offsets.whichGroupByTopic(topic), ...this.subscribers(topic)]
    return new Map(groups.map((group) => [group, String(ageOf(group))]))
  }

  private subscribers(topic: string): string[] {
    const groups = [...(this.starts.topics.get(topic)?.keys() ?? [])]
    return groups.filter(
      (group) =>
        this.deps.groups.select(group) !== undefined && this.startOf(group, topic) !== undefined,
    )
  }

  private add(group: string, topic: string, moment: Moment): Start | undefined {
    const isFull = this.starts.size >= this.deps.config.values.offsetsMax
    if (!this.covers(group, topic) || (isFull && !this.starts.get(topic, group))) return undefined
    return this.starts.set(topic, group, { ...moment, isConfirmed: false, confirming: null })
  }

  private startOf(group: string, topic: string): Start | undefined {
    const start = this.starts.get(topic, group)
    if (start?.atMs === NOT_STARTED.atMs) return undefined
    return start?.isConfirmed || !this.hasOffsets(group, topic) ? start : undefined
  }

  private hasOffsets(group: string, topic: string): boolean {
    return this.deps.offsets.queryOffsets(group, topic) !== undefined
  }

  /** Whether the broker keeps a start for this group and topic. */
  covers(group: string, topic: string): boolean {
    if (
      isSystemGroup(group) ||
      group === TOOLS_GROUP ||
      this.deps.consumers.get(group)?.isBroadcasting
    )
      return false
    return !isRetryTopic(topic) && !isLiteQueue(topic) && validateTopic(topic) === null
  }

  queueIds(topic: string): number[] {
    const { readQueueNums = 0, writeQueueNums = 0 } = this.deps.topics.select(topic) ?? {}
    return Array.from({ length: Math.max(readQueueNums, writeQueueNums) }, (_, queueId) => queueId)
  }

  private async askOthers(group: string, topic: string, start: Start): Promise<void> {
    const survey = new StartSurvey(topic, false, this.deps)
    const isComplete = await within(this.deps.clock, WAIT_MS, survey.run(), false)
    // A broker that has not answered since the topic was created here may know the group.
    const first = this.pending.get(topic)
    const isInDoubt = first?.isCreated === true && !(first.isUnrouted && isComplete)
    const startMs = isInDoubt ? Number.NEGATIVE_INFINITY : survey.startsMs.get(group)
    await this.backdate(group, topic, start, startMs ?? start.atMs)
    start.isConfirmed = true
  }

  /** Moves a start back to the one at another broker, but not to before the group was deleted here. */
  private async backdate(
    group: string,
    topic: string,
    start: Start,
    startMs: number,
  ): Promise<void> {
    const { clock, deletedGroups, store } = this.deps
    if (startMs >= start.atMs) return
    start.atMs = startMs
    start.position = Math.min(start.position, store.watermarks.dispatched)
    const wallMs = Math.floor(clock.wallMs() - clock.monotonicMs() + startMs)
    const sinceMs = Math.max(wallMs, deletedGroups.offsetsDeletedMs(group))
    if (sinceMs === 0) start.position = 0
    try {
      for (const queueId of start.position === 0 ? [] : this.queueIds(topic)) {
        const offset = await store.searchOffset(topic, queueId, sinceMs, 'lower')
        start.position = Math.min(start.position, store.positionOf(topic, queueId, offset))
      }
    } catch (err) {
      start.position = 0
      this.failed(topic, err)
    }
  }

  private topicsChanged({ created, deleted }: TopicChange): void {
    for (const topic of deleted) {
      for (const table of [this.pending, this.due]) table.delete(topic)
    }
    for (const topic of this.isMaster ? created : []) this.addTopic(topic, true)
  }

  private addTopic(topic: string, isCreated: boolean): void {
    if (this.pending.has(topic) || isRetryTopic(topic) || isDlqTopic(topic)) return
    if (this.deps.topics.isSystemTopic(topic)) return
    this.pending.set(topic, new StartSurvey(topic, isCreated, this.deps))
    this.due.add(topic)
    this.surveyDue()
  }

  private retryLater(): void {
    this.timer ??= this.deps.clock.after(RETRY_MS, () => {
      this.timer = null
      for (const topic of this.pending.keys()) this.due.add(topic)
      this.surveyDue()
    })
  }

  private retrySoon(topic: string): void {
    this.deps.clock.after(REGISTRATION_MS, () => {
      if (this.pending.has(topic)) this.due.add(topic)
      this.surveyDue()
    })
  }

  private surveyDue(): void {
    for (const topic of this.due) {
      if (this.running >= SURVEYS_AT_ONCE) return
      this.due.delete(topic)
      this.running++
      void this.survey(topic)
        .catch((err) => this.failed(topic, err))
        .finally(() => {
          this.running--
          this.surveyDue()
        })
    }
  }

  private async survey(topic: string): Promise<void> {
    const { consumers, deletedGroups, groups, log } = this.deps
    const survey = this.pending.get(topic)
    if (survey === undefined) return
    const early = (survey.isCreated && survey.attempts === 0 ? this.subscribers(topic) : []).filter(
      (group) => consumers.get(group)?.mode.consumeFromWhere !== 'CONSUME_FROM_FIRST_OFFSET',
    )
    const isComplete = await survey.run()
    for (const group of new Set([...early, ...survey.startsMs.keys()])) {
      // The deletion of a group reaches the brokers one after another.
      if (deletedGroups.has(group) && groups.select(group) === undefined) continue
      if (this.pending.get(topic) === survey) await this.adopt(group, topic, survey)
    }
    if (this.pending.get(topic) !== survey) return
    if (!isComplete && survey.isUnrouted && survey.attempts === 0) this.retrySoon(topic)
    if (!isComplete && ++survey.attempts < ATTEMPTS_MAX) return this.retryLater()
    this.pending.delete(topic)
    if (isComplete) return
    log.warn(
      { event: 'group_survey_failed', topic },
      'A NameServer or another broker of a topic did not respond; groups known only to that broker may be treated as new here',
    )
  }

  /** Commits offsets for a group that is older than all messages here, because its own start rule makes no difference. */
  private async adopt(group: string, topic: string, survey: StartSurvey): Promise<void> {
    if (this.hasOffsets(group, topic)) return
    this.subscribed(group, topic)
    const start = this.starts.get(topic, group)
    if (start === undefined) return
    await this.backdate(group, topic, start, survey.startsMs.get(group) ?? start.atMs)
    if (!this.isMaster || this.starts.get(topic, group) !== start) return
    const first = (queueId: number): number => this.deps.store.minOffset(topic, queueId)
    if (this.queueIds(topic).some((id) => this.latest(group, topic, id, false) > first(id))) return
    start.isConfirmed = true
    this.commit(group, topic, first)
  }

  failed(topic: string, err: unknown): void {
    this.deps.log.warn(
      { event: 'group_start_failed', topic, err },
      'A queue could not be read to find where a group starts; the group may also receive older messages',
    )
  }
}
