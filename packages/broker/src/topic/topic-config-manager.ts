import { type Logger, Malformed } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  alterAttributes,
  isInherited,
  isSystemTopic,
  PermName,
  SystemTopic,
  TOPIC_ATTRIBUTES,
  validateTopic,
} from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'
import { DataVersion, type DataVersionFields } from '../versions/data-version.ts'
import { RetryNames } from './retry-names.ts'
import { autoCreateTopic, systemTopicConfigs } from './system-topics.ts'
import { defaultTopicSettings, TopicConfig, type TopicSettings } from './topic-config.ts'

/** The topics that a change concerns. NameServers must hear of it, and config/topics.json must be written. */
export interface TopicChange {
  readonly changed: readonly TopicConfig[]
  readonly deleted: readonly string[]
  /** The names of the new topics among `changed`. */
  readonly created: readonly string[]
  /** Set by `touch`, which names no topics. */
  readonly isTouch?: boolean
}

/** A topic's settings as request codes 17 and 18 carry them. The attributes are changes (`+key`, `-key`). */
export interface TopicUpdate extends TopicSettings {
  readonly topicName: string
}

/**
 * The topics of this broker. Limits: topicsMax, queuesMax. Java: TopicConfigManager.
 */
export class TopicConfigManager {
  readonly dataVersion: DataVersion
  readonly retryNames: RetryNames = new RetryNames()
  /** Called for each topic that a send has created. */
  onCreatedInSend: ((topic: TopicConfig) => void) | null = null
  /** See RetirementStage. As part of this table, it survives restarts and failovers. */
  retirementStage = 0
  /** Counts the calls of `touch`. */
  touches = 0
  private readonly config: BrokerConfig
  private readonly log: Logger
  private readonly topics = new Map<string, TopicConfig>()
  private readonly ownSystemTopics: ReadonlySet<string>
  private readonly listeners: ((change: TopicChange) => void)[] = []
  private queues = 0
  /** New topics of which the listeners have not been told yet. */
  private created: string[] = []

  constructor(config: BrokerConfig, deps: { clock: Clock; log: Logger }) {
    this.config = config
    this.log = deps.log
    this.dataVersion = new DataVersion(deps.clock)
    const system = systemTopicConfigs(config.values)
    this.load(system, null)
    this.ownSystemTopics = new Set([
      ...Object.values(SystemTopic),
      ...system.map((topic) => topic.topicName),
    ])
  }

  get size(): number {
    return this.topics.size
  }

  select(topic: string): TopicConfig | undefined {
    return this.topics.get(topic)
  }

  all(): IterableIterator<TopicConfig> {
    return this.topics.values()
  }

  isOrderTopic(topic: string): boolean {
    return this.topics.get(topic)?.order === true
  }

  /** Whether the topic belongs to RocketMQ or to this broker. Operators cannot change such a topic. */
  isSystemTopic(topic: string): boolean {
    return this.ownSystemTopics.has(topic) || isSystemTopic(topic)
  }

  /** Returns the names of this broker's system topics, for request code 305. */
  systemTopics(): string[] {
    return [...this.ownSystemTopics]
  }

  /** Calls `listener` after every change, once per request. */
  onChange(listener: (change: TopicChange) => void): void {
    this.listeners.push(listener)
  }

  /**
   * Creates the topic of a message that was sent to an unknown topic. The new topic takes its settings from `defaultTopic`
   * (TBW102 unless the producer names another), and has as many queues as both sides allow. Returns null when there is no
   * such default topic, when it may not be inherited from, or when a limit is reached.
   */
  createInSend(
    topic: string,
    defaultTopic: string,
    clientQueueNums: number,
    topicSysFlag: number,
    remoteAddress: string,
  ): TopicConfig | null {
    const existing = this.topics.get(topic)
    if (existing !== undefined) return existing
    const from = this.defaultTopic(defaultTopic)
    if (from === undefined || !isInherited(from.perm)) {
      const reason = from === undefined ? 'no_default_topic' : 'not_inherited'
      this.log.warn(
        { event: 'topic_creation_refused', topic, defaultTopic, reason, remoteAddress },
        'A producer sent to an unknown topic that the broker is not allowed to create automatically',
      )
      return null
    }
    const queueNums = Math.max(1, Math.min(clientQueueNums, from.writeQueueNums))
    const created = this.create(
      new TopicConfig(topic, {
        readQueueNums: queueNums,
        writeQueueNums: queueNums,
        perm: from.perm & ~PermName.INHERIT,
        topicFilterType: from.topicFilterType,
        topicSysFlag,
      }),
      remoteAddress,
    )
    if (created !== null) this.onCreatedInSend?.(created)
    return created
  }

  /**
   * Returns a topic such as a group's retry or dead-letter topic, and creates it when it is missing. If `order` is given,
   * an existing topic is changed accordingly. Returns null when a limit is reached.
   */
  createInSendBack(
    topic: string,
    queueNums: number,
    perm: number,
    topicSysFlag = 0,
    order: boolean | null = null,
    attributes: Map<string, string> = defaultTopicSettings.attributes,
  ): TopicConfig | null {
    const existing = this.topics.get(topic)
    if (existing === undefined) {
      const settings = { readQueueNums: queueNums, writeQueueNums: queueNums, perm }
      const flags = { topicSysFlag, order: order === true, attributes }
      return this.create(new TopicConfig(topic, { ...settings, ...flags }), 'send_back')
    }
    const keep = order === null || existing.order === order
    return keep ? existing : this.replace(existing.with({ order }))
  }

  /**
   * Returns a group's retry topic, as `createInSendBack` does. An existing topic gets more queues when the group is given
   * more. It never loses queues, because they may hold messages. `attributes` are those of a new topic.
   */
  createForRetry(
    topic: string,
    queueNums: number,
    topicSysFlag: number,
    order: boolean | null = null,
    attributes: Map<string, string> = defaultTopicSettings.attributes,
  ): TopicConfig | null {
    const perm = PermName.READ | PermName.WRITE
    const made = this.createInSendBack(topic, queueNums, perm, topicSysFlag, order, attributes)
    if (made === null) return null
    const readQueueNums = Math.max(made.readQueueNums, queueNums)
    const writeQueueNums = Math.max(made.writeQueueNums, queueNums)
    const grown = made.with({ readQueueNums, writeQueueNums })
    if (made.sameSettings(grown) || this.limitOf([grown]) !== null) return made
    this.log.info(
      { event: 'retry_topic_grown', topic, queues: writeQueueNums },
      'The number of queues of a retry topic was increased',
    )
    return this.replace(grown)
  }

  /**
   * Creates or changes topics for an operator: all of them or, on an error, none. A topic that has these settings already
   * does not count as changed. Errors: ATTRIBUTES_ILLEGAL, TOPICS_MAX, QUEUES_MAX.
   */
  update(updates: readonly TopicUpdate[]): Malformed | null {
    const changed: TopicConfig[] = []
    for (const update of updates) {
      const existing = this.topics.get(update.topicName)
      const attributes = alterAttributes(
        TOPIC_ATTRIBUTES,
        existing?.attributes ?? null,
        update.attributes,
      )
      if (attributes instanceof Malformed) return attributes
      const next = new TopicConfig(update.topicName, { ...update, attributes }, existing)
      if (existing === undefined || !existing.sameSettings(next)) changed.push(next)
    }
    const limit = this.limitOf(changed)
    if (limit !== null) return limit
    for (const topic of changed) this.put(topic)
    if (changed.length > 0) this.notifyListeners({ changed, deleted: [] })
    return null
  }

  /** Marks the topics that NameServers name in their order KV as ordered. */
  updateOrderTopics(topics: Iterable<string>): void {
    const changed: TopicConfig[] = []
    for (const name of topics) {
      const topic = this.topics.get(name)
      if (topic !== undefined && !topic.order) changed.push(this.put(topic.with({ order: true })))
    }
    if (changed.length > 0) this.notifyListeners({ changed, deleted: [] })
  }

  delete(topics: readonly string[]): void {
    const deleted: string[] = []
    for (const name of topics) {
      const topic = this.topics.get(name)
      if (topic === undefined) continue
      this.remove(topic)
      deleted.push(name)
    }
    if (deleted.length > 0) this.notifyListeners({ changed: [], deleted })
  }

  /**
   * Takes over from another master of this broker's name. NameServers refuse the other master's registrations from now on,
   * because these have a lower state version.
   */
  takeOver(): void {
    this.dataVersion.stateVersion++
    this.touch()
  }

  /** Gives the topics a new version, so that NameServers replace all of them, for example after a new broker permission. */
  touch(): void {
    this.touches++
    this.notifyListeners({ changed: [], deleted: [], isTouch: true })
  }

  /**
   * Ends the copy of a master's table, whose rows `applyTopics` has taken over. Deletes the topics `gone`, except
   * RocketMQ's own, and returns those that existed.
   */
  endCopy(gone: Iterable<string>, version: DataVersionFields): string[] {
    const deleted = [...gone].filter((name) => this.topics.has(name) && !this.isSystemTopic(name))
    for (const name of deleted) this.remove(this.topics.get(name)!)
    if (deleted.length === 0 && this.dataVersion.equals(version)) return deleted
    this.dataVersion.assign(version)
    for (const listener of this.listeners) listener({ changed: [], created: [], deleted })
    return deleted
  }

  /** Takes over topics as they are, for example from the master of a Raft group. This broker's limits do not apply. */
  applyTopics(topics: Iterable<TopicSettings & { readonly topicName: string }>): void {
    const changed: TopicConfig[] = []
    for (const topic of topics) {
      const existing = this.topics.get(topic.topicName)
      if (existing?.sameSettings(topic) || validateTopic(topic.topicName) !== null) continue
      changed.push(this.put(new TopicConfig(topic.topicName, topic, existing)))
    }
    if (changed.length > 0) this.notifyListeners({ changed, deleted: [] })
  }

  /** Takes over the topics of a file. Topics that the file lacks stay; these are the system topics. */
  load(topics: Iterable<TopicConfig>, version: DataVersionFields | null): void {
    for (const topic of topics) this.put(topic)
    this.created = []
    if (version !== null) this.dataVersion.assign(version)
  }

  private defaultTopic(name: string): TopicConfig | undefined {
    if (name !== SystemTopic.AUTO_CREATE_TOPIC_KEY) return this.topics.get(name)
    const found = this.topics.get(name)
    const enabled = this.config.values.autoCreateTopicEnable
    if (found === undefined) {
      return enabled ? this.replace(autoCreateTopic(this.config.values)) : undefined
    }
    if (enabled === isInherited(found.perm)) return found
    // autoCreateTopicEnable was changed at run time. Adapt TBW102 to it.
    const readWrite = PermName.READ | PermName.WRITE
    return this.replace(found.with({ perm: enabled ? readWrite | PermName.INHERIT : readWrite }))
  }

  private create(topic: TopicConfig, reason: string): TopicConfig | null {
    const limit = this.limitOf([topic])
    if (limit !== null) {
      const { code, detail } = limit
      this.log.warn(
        { event: 'topic_creation_refused', topic: topic.topicName, reason: code, detail },
        'A topic was not created automatically, because the broker has reached topicsMax or queuesMax',
      )
      return null
    }
    this.log.info(
      {
        event: 'topic_created',
        topic: topic.topicName,
        queues: topic.writeQueueNums,
        perm: topic.perm,
        by: reason,
      },
      'A topic was created automatically',
    )
    return this.replace(topic)
  }

  private replace(topic: TopicConfig): TopicConfig {
    this.put(topic)
    this.notifyListeners({ changed: [topic], deleted: [] })
    return topic
  }

  private put(topic: TopicConfig): TopicConfig {
    if (!this.topics.has(topic.topicName)) {
      this.created.push(topic.topicName)
      this.retryNames.add(topic.topicName)
    }
    this.queues += queuesOf(topic) - queuesOf(this.topics.get(topic.topicName))
    this.topics.set(topic.topicName, topic)
    if (topic.topicName === SystemTopic.SELF_TEST) this.retirementStage = topic.topicSysFlag
    return topic
  }

  private remove(topic: TopicConfig): void {
    this.topics.delete(topic.topicName)
    this.retryNames.delete(topic.topicName)
    this.queues -= queuesOf(topic)
  }

  private limitOf(topics: readonly TopicConfig[]): Malformed | null {
    const { topicsMax, queuesMax } = this.config.values
    let added = 0
    let addedQueues = 0
    for (const topic of topics) {
      const existing = this.topics.get(topic.topicName)
      if (existing === undefined) added++
      addedQueues += queuesOf(topic) - queuesOf(existing)
    }
    if (added > 0 && this.topics.size + added > topicsMax) {
      return new Malformed('TOPICS_MAX', `more than topicsMax=${topicsMax} topics`)
    }
    if (addedQueues > 0 && this.queues + addedQueues > queuesMax) {
      return new Malformed('QUEUES_MAX', `more than queuesMax=${queuesMax} queues`)
    }
    return null
  }

  private notifyListeners(change: Omit<TopicChange, 'created'>): void {
    this.dataVersion.next()
    const created = this.created.splice(0)
    for (const listener of this.listeners) listener({ ...change, created })
  }
}

/**
 * Returns how many queues a topic has for `queuesMax`. Read queues count too, since clients and tools ask for each of them
 * even when it was never written to.
 */
function queuesOf(topic: TopicSettings | undefined): number {
  return topic === undefined ? 0 : Math.max(topic.readQueueNums, topic.writeQueueNums)
}
