import type { Logger } from '@apogee/base'
import {
  formatRetryOwner,
  isRetryTopic,
  ownerInRetryTopicV2,
  popRetryTopicOf,
  popRetryTopicV2Of,
  RETRY_GROUP_TOPIC_PREFIX,
  RETRY_OWNERS_ATTRIBUTE,
  type RetryOwner,
  recordedRetryOwnersOf,
  retryTopicNamesOf,
  retryTopicOf,
} from '@apogee/protocol'
import type { MessageFilter } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { bothFilters, ownerOfGroupIn, RetryFilter, withRelease } from './retry-filter.ts'
import { popReadersFitting } from './retry-names.ts'
import type { TopicConfig } from './topic-config.ts'
import type { TopicConfigManager } from './topic-config-manager.ts'

export interface RetryOwnersDeps {
  log: Logger
  topics: TopicConfigManager
  fences: { filterOf(retryTopic: string, group: string): MessageFilter | null }
  groups: { select(group: string): unknown }
  deletedGroups: { has(group: string): boolean }
  offsets: {
    queryOffsets(group: string, topic: string): unknown
    whichGroupByTopic(topic: string): string[]
    removeTable(topic: string, group: string): void
  }
}

/** A retry topic that exists, with one of its owners. */
export interface OwnedRetryTopic extends RetryOwner {
  readonly config: TopicConfig
}

/**
 * Knows whose failed messages each retry topic holds. `%RETRY%group+topic` has one owner. `%RETRY%group_topic` and
 * `%RETRY%group` can have several, because Apache's broker and earlier versions gave one name to all that it fits. Each
 * owner has offsets of its own in such a topic, and reads only its own messages: see `filterOf`.
 */
export class RetryOwners {
  private readonly config: BrokerConfig
  private readonly deps: RetryOwnersDeps
  private readonly filters = new WeakMap<TopicConfig, Map<string, RetryFilter>>()

  constructor(config: BrokerConfig, deps: RetryOwnersDeps) {
    this.config = config
    this.deps = deps
  }

  /**
   * Returns the owners of a topic; none when it is missing or no retry topic. Besides the recorded owners, these are the
   * groups that have offsets in it, and the group whose clients pull it.
   */
  ownersOf(name: string): RetryOwner[] {
    const config = isRetryTopic(name) ? this.deps.topics.select(name) : undefined
    if (config === undefined) return []
    const owners = recordedRetryOwnersOf(config)
    if (ownerInRetryTopicV2(name) !== null) return owners
    for (const owner of this.usersOf(name)) {
      if (!owners.some(({ group }) => group === owner.group)) owners.push(owner)
    }
    return owners.length > 0 ? owners : this.readersOfOrigin(name)
  }

  /** Returns the retry topics that a group pulls (`topic` is null), or that hold its retries of `topic` by POP. */
  of(group: string, topic: string | null): TopicConfig[] {
    return retryTopicNamesOf({ group, topic })
      .filter((name) => this.ownersOf(name).some((owner) => owner.group === group))
      .map((name) => this.deps.topics.select(name)!)
  }

  /** Returns all retry topics of a group. */
  ofGroup(group: string): OwnedRetryTopic[] {
    const names = [retryTopicOf(group), ...this.deps.topics.retryNames.byGroup.get(group)]
    return this.owned(names).filter((one) => one.group === group)
  }

  /** Returns the retry topics of all groups that receive a topic by POP. */
  ofTopic(topic: string): OwnedRetryTopic[] {
    const names = this.deps.topics.retryNames.byTopic.get(topic)
    return this.owned(names).filter((one) => one.topic === topic)
  }

  /** Returns each of these topics once for each of its owners. */
  private owned(names: readonly string[]): OwnedRetryTopic[] {
    const { topics } = this.deps
    return names.flatMap((name) =>
      this.ownersOf(name).map((owner) => ({ ...owner, config: topics.select(name)! })),
    )
  }

  /** Returns the name of the retry topic that POP requests read, and that new retries go to. It need not exist. */
  popNameOf(group: string, topic: string): string {
    if (!this.config.values.enableRetryTopicV2) {
      const name = popRetryTopicOf(topic, group)
      const owners = this.deps.topics.select(name) ? this.ownersOf(name) : this.usersOf(name)
      if (owners.every((owner) => owner.group === group)) return name
    }
    return popRetryTopicV2Of(topic, group)
  }

  /** Whether the group has ever received the topic by POP: it then has an offset under a name of its retry topic. */
  hasPopped(group: string, topic: string): boolean {
    const { offsets } = this.deps
    const names = retryTopicNamesOf({ group, topic })
    return names.some((name) => offsets.queryOffsets(group, name) !== undefined)
  }

  /** Returns the retry topic that a group reads by POP, and creates it when it is missing. Null: a limit is reached. */
  createForPop(group: string, topic: string): TopicConfig | null {
    const record = recordOf([{ group, topic }])
    return this.deps.topics.createForRetry(this.popNameOf(group, topic), 1, 0, null, record)
  }

  /** Returns the retry topic that a group pulls, as `TopicConfigManager.createForRetry` does. */
  createForPull(
    group: string,
    queueNums: number,
    topicSysFlag = 0,
    order: boolean | null = null,
  ): TopicConfig | null {
    const record = recordOf([{ group, topic: null }])
    const name = retryTopicOf(group)
    return this.deps.topics.createForRetry(name, queueNums, topicSysFlag, order, record)
  }

  /**
   * Returns the filter that passes only the group's own messages of a retry topic, and none that a fence has made void.
   * Null when the topic can hold no others, or is not one of this group.
   */
  filterOf(name: string, group: string): MessageFilter | null {
    if (!isRetryTopic(name)) return null
    return bothFilters(this.ownerFilterOf(name, group), this.deps.fences.filterOf(name, group))
  }

  private ownerFilterOf(name: string, group: string): RetryFilter | null {
    if (!name.includes('_')) return null
    const config = this.deps.topics.select(name)
    if (config === undefined) return null
    const known = this.filters.get(config)?.get(group)
    if (known !== undefined) return known
    const owner = ownerOfGroupIn(name, group)
    if (owner === null) return null
    const filter = new RetryFilter(config, owner)
    this.filters.set(config, (this.filters.get(config) ?? new Map()).set(group, filter))
    return filter
  }

  /** Records the owners that a topic's configuration lacks, as after an upgrade or a crash, and returns all owners. */
  record(name: string): OwnedRetryTopic[] {
    const { topics } = this.deps
    const owners = this.ownersOf(name)
    if (owners.length === 0) return []
    const before = topics.select(name)!
    if (textOf(owners) !== before.attributes.get(RETRY_OWNERS_ATTRIBUTE)) {
      topics.applyTopics([before.with({ attributes: recordOf(owners, before.attributes) })])
    }
    return owners.map((owner) => ({ ...owner, config: topics.select(name)! }))
  }

  /**
   * Ends the ownerships of a group that is being deleted, and returns the retry topics that the caller must delete. A topic
   * that has other owners stays; its messages before `logEnd` are hidden from a new group of this name.
   */
  releaseGroup(group: string, logEnd: number): string[] {
    return this.release([{ group, topic: null }, ...this.ofGroup(group)], logEnd)
  }

  /**
   * Like `releaseGroup`, for a topic that is being deleted. The result includes the topic itself, with one exception: tools
   * delete `%RETRY%group` after a group, which must not hit other owners of that name.
   */
  releaseTopic(topic: string, logEnd: number): string[] {
    const { deletedGroups, groups, offsets } = this.deps
    const group = topic.slice(RETRY_GROUP_TOPIC_PREFIX.length)
    const isOfGroup =
      isRetryTopic(topic) && (groups.select(group) !== undefined || deletedGroups.has(group))
    if (isOfGroup && this.ownersOf(topic).some((owner) => owner.group !== group)) {
      return this.release([{ group, topic: null }], logEnd)
    }
    if (!this.config.values.clearRetryTopicWhenDeleteTopic) return [topic]
    const readers = offsets.whichGroupByTopic(topic).map((group) => ({ group, topic }))
    return [topic, ...this.release([...this.ofTopic(topic), ...readers], logEnd)]
  }

  private release(released: readonly RetryOwner[], logEnd: number): string[] {
    const { log, offsets, topics } = this.deps
    const doomed = new Set<string>()
    for (const owner of released) {
      for (const name of retryTopicNamesOf(owner)) {
        const config = topics.select(name)
        const owners = this.ownersOf(name)
        const others = owners.filter(({ group }) => group !== owner.group)
        if (config !== undefined && others.length === 0) {
          doomed.add(name)
          continue
        }
        offsets.removeTable(name, owner.group)
        if (config === undefined || others.length === owners.length) continue
        const attributes = withRelease(recordOf(others, config.attributes), owner, logEnd)
        topics.applyTopics([config.with({ attributes })])
        log.info(
          { event: 'retry_topic_retained', topic: name, otherOwners: textOf(others) },
          'A retry topic was not deleted, because another group or topic shares its name',
        )
      }
    }
    return [...doomed]
  }

  /** Returns the owners that the tables of groups and offsets show for an ambiguous name. */
  private usersOf(name: string): RetryOwner[] {
    const { groups, offsets } = this.deps
    const users = new Set(offsets.whichGroupByTopic(name))
    const puller = name.slice(RETRY_GROUP_TOPIC_PREFIX.length)
    if (groups.select(puller) !== undefined) users.add(puller)
    return [...users].flatMap((group) => ownerOfGroupIn(name, group) ?? [])
  }

  /**
   * A crash can take the record of a new retry topic and the offsets in it. Check points restore the offsets in the topic
   * from which its messages come.
   */
  private readersOfOrigin(name: string): RetryOwner[] {
    return popReadersFitting(name).filter(
      ({ group, topic }) => this.deps.offsets.queryOffsets(group, topic) !== undefined,
    )
  }
}

function recordOf(
  owners: readonly RetryOwner[],
  attributes: ReadonlyMap<string, string> | null = null,
): Map<string, string> {
  return new Map(attributes).set(RETRY_OWNERS_ATTRIBUTE, textOf(owners))
}

function textOf(owners: readonly RetryOwner[]): string {
  return owners.map(formatRetryOwner).join(';')
}
