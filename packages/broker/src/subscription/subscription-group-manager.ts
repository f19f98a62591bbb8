import { type Logger, Malformed } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { alterAttributes, GROUP_ATTRIBUTES, isSystemGroup, validateGroup } from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'
import { DataVersion, type DataVersionFields } from '../versions/data-version.ts'
import {
  isSameGroup,
  type SubscriptionGroupConfig,
  subscriptionGroup,
} from './subscription-group-config.ts'

/** Consumer group whose offsets store the progress in the half queue and the op queue (Java: MixAll.CID_SYS_RMQ_TRANS). */
export const TRANSACTION_GROUP = 'CID_RMQ_SYS_TRANS'

/** Groups that the tools and services of RocketMQ use. */
const SYSTEM_GROUPS: readonly string[] = [
  'TOOLS_CONSUMER',
  'FILTERSRV_CONSUMER',
  'SELF_TEST_C_GROUP',
  'CID_ONS-HTTP-PROXY',
  'CID_ONSAPI_PULL',
  'CID_ONSAPI_PERMISSION',
  'CID_ONSAPI_OWNER',
  TRANSACTION_GROUP,
]

/** Index of the forbidden bit that keeps a group from reading a topic (Java: PermName.INDEX_PERM_READ). */
export const FORBIDDEN_READ_INDEX = 2
const FORBIDDEN_INDEX_MAX = 30

/** The forbidden bits of a group on a topic; 0 for none. */
export type ForbiddenRow = readonly [group: string, topic: string, bits: number]

/** The entries that one call has changed. A change that comes from a master names none. */
export interface GroupChange {
  readonly changed?: readonly SubscriptionGroupConfig[]
  readonly deleted?: readonly string[]
  readonly forbidden?: readonly ForbiddenRow[]
}

/**
 * The consumer groups of this broker, and the topics that are forbidden to each. Limit: groupsMax. Java:
 * SubscriptionGroupManager.
 */
export class SubscriptionGroupManager {
  readonly dataVersion: DataVersion
  private readonly config: BrokerConfig
  private readonly log: Logger
  private readonly groups = new Map<string, SubscriptionGroupConfig>()
  private readonly forbidden = new Map<string, Map<string, number>>()
  private forbiddenCount = 0
  private readonly listeners: ((change: GroupChange) => void)[] = []

  constructor(config: BrokerConfig, deps: { clock: Clock; log: Logger }) {
    this.config = config
    this.log = deps.log
    this.dataVersion = new DataVersion(deps.clock)
    for (const name of SYSTEM_GROUPS) this.groups.set(name, subscriptionGroup(name))
  }

  get size(): number {
    return this.groups.size
  }

  /** Returns the group if it exists. Never creates it. */
  select(group: string): SubscriptionGroupConfig | undefined {
    return this.groups.get(group)
  }

  /**
   * Returns the group, and creates it when it is missing. That needs autoCreateSubscriptionGroup (for system groups,
   * enableCreateSysGroup is enough), a legal name, and less than groupsMax groups.
   */
  find(group: string): SubscriptionGroupConfig | undefined {
    const existing = this.groups.get(group)
    if (existing !== undefined) return existing
    const { autoCreateSubscriptionGroup, enableCreateSysGroup } = this.config.values
    if (!autoCreateSubscriptionGroup && !(enableCreateSysGroup && isSystemGroup(group))) {
      return undefined
    }
    if (validateGroup(group) !== null || this.isFull(1)) return undefined
    const created = subscriptionGroup(group)
    this.groups.set(group, created)
    this.log.info({ event: 'group_created', group }, 'A consumer group was created automatically')
    this.notifyListeners({ changed: [created] })
    return created
  }

  all(): IterableIterator<SubscriptionGroupConfig> {
    return this.groups.values()
  }

  get hasUserGroups(): boolean {
    return [...this.groups.keys()].some((name) => !SYSTEM_GROUPS.includes(name))
  }

  /** Calls `listener` after every change, because config/subscriptionGroup.json must then be written. */
  onChange(listener: (change: GroupChange) => void): void {
    this.listeners.push(listener)
  }

  /**
   * Creates or replaces groups: all of them or, on an error, none. The attributes are changes (`+key`, `-key`). Errors:
   * GROUPS_MAX, ATTRIBUTES_ILLEGAL.
   */
  update(configs: readonly SubscriptionGroupConfig[]): Malformed | null {
    const added = configs.filter((config) => !this.groups.has(config.groupName)).length
    if (added > 0 && this.isFull(added)) {
      return new Malformed(
        'GROUPS_MAX',
        `more than groupsMax=${this.config.values.groupsMax} groups`,
      )
    }
    const changed: SubscriptionGroupConfig[] = []
    for (const config of configs) {
      const { groupName } = config
      const current = this.groups.get(groupName)?.attributes ?? null
      const attributes = alterAttributes(GROUP_ATTRIBUTES, current, config.attributes)
      if (attributes instanceof Malformed) {
        return new Malformed(attributes.code, `${groupName}: ${attributes.detail}`)
      }
      changed.push({ ...config, attributes })
    }
    for (const config of changed) this.groups.set(config.groupName, config)
    if (configs.length > 0) this.notifyListeners({ changed })
    return null
  }

  delete(group: string): boolean {
    this.forbiddenCount -= this.forbidden.get(group)?.size ?? 0
    // An iteration of `forbiddenRows` may be inside of this map.
    this.forbidden.get(group)?.clear()
    const hadBits = this.forbidden.delete(group)
    const existed = this.groups.delete(group)
    if (existed || hadBits) this.notifyListeners({ deleted: [group] })
    return existed
  }

  /** Returns the forbidden bits of a group on a topic; 0 for none. */
  forbiddenOf(group: string, topic: string): number {
    return this.forbidden.size === 0 ? 0 : (this.forbidden.get(group)?.get(topic) ?? 0)
  }

  isForbidden(group: string, topic: string, index: number): boolean {
    return ((this.forbiddenOf(group, topic) >> index) & 1) === 1
  }

  /**
   * Sets or clears one forbidden bit (0 to 30). Returns false when groupsMax pairs of group and topic have forbidden bits
   * already.
   */
  setForbidden(group: string, topic: string, index: number, forbid: boolean): boolean {
    if (index < 0 || index > FORBIDDEN_INDEX_MAX) return true
    const before = this.forbiddenOf(group, topic)
    const after = forbid ? before | (1 << index) : before & ~(1 << index)
    if (after === before) return true
    if (before === 0 && this.forbiddenCount >= this.config.values.groupsMax) return false
    this.putForbidden([group, topic, after])
    this.notifyListeners({ forbidden: [[group, topic, after]] })
    return true
  }

  /** Takes over forbidden bits from the master of this broker's Raft group. */
  applyForbidden(rows: readonly ForbiddenRow[]): void {
    for (const row of rows) this.putForbidden(row)
    this.notifyListeners({})
  }

  private putForbidden([group, topic, bits]: ForbiddenRow): void {
    const topics = this.forbidden.get(group) ?? new Map<string, number>()
    this.forbiddenCount -= topics.size
    if (bits === 0) topics.delete(topic)
    else topics.set(topic, bits)
    this.forbiddenCount += topics.size
    if (topics.size === 0) this.forbidden.delete(group)
    else this.forbidden.set(group, topics)
  }

  *forbiddenRows(): Generator<ForbiddenRow> {
    for (const [group, topics] of this.forbidden) {
      for (const [topic, bits] of topics) yield [group, topic, bits]
    }
  }

  allForbidden(): ReadonlyMap<string, ReadonlyMap<string, number>> {
    return this.forbidden
  }

  /** Removes all groups, because an operator has chosen the tables of another broker. */
  clear(): void {
    this.groups.clear()
    this.take([], new Map())
  }

  /** Ends the copy of a master's table, whose rows `take` has taken over. */
  endCopy(
    forbidden: ReadonlyMap<string, ReadonlyMap<string, number>>,
    version: DataVersionFields,
  ): void {
    const isSame = this.dataVersion.equals(version)
    this.forbidden.clear()
    this.forbiddenCount = 0
    this.load([], forbidden, version)
    if (!isSame) for (const listener of this.listeners) listener({})
  }

  /** Takes over groups from a master, and all forbidden bits unless `forbidden` is null. Equal rows stay as they are. */
  take(
    groups: Iterable<SubscriptionGroupConfig>,
    forbidden: ReadonlyMap<string, ReadonlyMap<string, number>> | null,
  ): void {
    const changed = [...groups].filter(
      (group) => !isSameGroup(group, this.groups.get(group.groupName)),
    )
    if (forbidden !== null) {
      this.forbidden.clear()
      this.forbiddenCount = 0
    } else if (changed.length === 0) return
    this.load(changed, forbidden ?? new Map(), null)
    this.notifyListeners({})
  }

  /** Takes over the groups of a file. Groups that the file lacks stay. */
  load(
    groups: Iterable<SubscriptionGroupConfig>,
    forbidden: ReadonlyMap<string, ReadonlyMap<string, number>>,
    version: DataVersionFields | null,
  ): void {
    for (const group of groups) this.groups.set(group.groupName, group)
    for (const [group, topics] of forbidden) {
      this.forbiddenCount += topics.size - (this.forbidden.get(group)?.size ?? 0)
      this.forbidden.set(group, new Map(topics))
    }
    if (version !== null) this.dataVersion.assign(version)
  }

  private isFull(added: number): boolean {
    return this.groups.size + added > this.config.values.groupsMax
  }

  private notifyListeners(change: GroupChange): void {
    this.dataVersion.next()
    for (const listener of this.listeners) listener(change)
  }
}
