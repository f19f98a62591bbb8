import { inBatches, type Steps } from '@apogee/base'
import { type SubscriptionGroupConfig, SubscriptionGroupWrapper } from '@apogee/protocol'
import type {
  ForbiddenRow,
  SubscriptionGroupManager,
} from '../../subscription/subscription-group-manager.ts'
import {
  type ControlLog,
  decode,
  namesOf,
  type ReplicatedTable,
  ROWS_MAX,
  textOf,
  writeChanges,
} from './control-log.ts'
import { LegacyRecord } from './legacy-record.ts'

/** The data version of a `groups` record that says nothing about forbidden bits. */
const PARTIAL = { stateVersion: 0, timestamp: 0, counter: -1 }
/** Groups in one record of a snapshot. A group takes more than twice as long to encode as a topic. */
const SNAPSHOT_GROUPS_MAX = 200

/**
 * The consumer groups of a Raft group, and the topics that are forbidden to them.
 *
 *     groups         groups that are new or have new settings, in the form of subscriptionGroup.json
 *     groups-gone    names of deleted groups
 *     forbidden      new forbidden bits, 0 for none: [["group","topic",4]]
 *
 * Earlier versions put all forbidden bits into each `groups` record, and replace their own bits with those of each such
 * record. For them, a LegacyRecord of that form follows every change.
 */
export class RaftSubscriptions implements ReplicatedTable {
  readonly kinds: ReplicatedTable['kinds'] = {
    groups: { apply: ({ json }) => this.applyGroups(json) },
    'groups-gone': {
      apply: ({ json }) => {
        for (const name of namesOf(json)) this.groups.delete(name)
      },
    },
    forbidden: { apply: ({ json }) => this.applyForbidden(JSON.parse(json.toString())) },
  }
  private readonly groups: SubscriptionGroupManager
  private readonly log: ControlLog
  private readonly legacy: LegacyRecord
  /** The groups, and `topic@group` of the forbidden bits, that the snapshot under way has named; null outside of one. */
  private namedGroups: Set<string> | null = null
  private namedForbidden: Set<string> | null = null

  constructor(groups: SubscriptionGroupManager, log: ControlLog) {
    this.groups = groups
    this.log = log
    this.legacy = new LegacyRecord(log, 'groups', () => this.legacyText())
    groups.onChange(({ changed = [], deleted = [], forbidden = [] }) => {
      if (!log.isRecording()) return
      writeChanges(log, 'groups-gone', deleted)
      writeChanges(log, 'forbidden', forbidden)
      this.writeGroups(changed)
    })
  }

  *snapshot(): Generator<void> {
    const { groups, log } = this
    yield* inBatches(groups.all(), SNAPSHOT_GROUPS_MAX, (rows) => this.writeGroups(rows))
    yield* inBatches(groups.forbiddenRows(), ROWS_MAX, (rows) =>
      writeChanges(log, 'forbidden', rows),
    )
  }

  flush(): void {
    this.legacy.flush()
  }

  snapshotBegan(keeps: readonly string[]): void {
    this.namedGroups = new Set()
    this.namedForbidden = keeps.includes('forbidden') ? new Set() : null
  }

  /** Deletes groups and forbidden bits that an earlier master had made, but that were never committed. */
  *snapshotEnded(): Steps {
    const { groups, namedForbidden, namedGroups } = this
    for (const { groupName } of groups.all()) {
      if (!namedGroups!.has(groupName)) groups.delete(groupName)
      yield
    }
    for (const row of groups.forbiddenRows()) {
      if (namedForbidden?.has(keyOf(row)) === false) groups.applyForbidden([[row[0], row[1], 0]])
      yield
    }
    this.namedGroups = this.namedForbidden = null
  }

  private writeGroups(changed: readonly SubscriptionGroupConfig[]): void {
    writeChanges(this.log, 'groups', changed, (rows) => {
      const subscriptionGroupTable = new Map(rows.map((group) => [group.groupName, group]))
      const wrapper = { subscriptionGroupTable, forbiddenTable: new Map(), dataVersion: PARTIAL }
      return textOf(SubscriptionGroupWrapper, wrapper)
    })
    this.legacy.changed()
  }

  private legacyText(): string {
    const { groups } = this
    const forbiddenTable = new Map(
      [...groups.allForbidden()].map(([group, topics]) => [group, new Map(topics)]),
    )
    const wrapper = { subscriptionGroupTable: new Map(), forbiddenTable }
    return textOf(SubscriptionGroupWrapper, { ...wrapper, dataVersion: groups.dataVersion })
  }

  private applyGroups(json: Buffer): void {
    const wrapper = decode(SubscriptionGroupWrapper, json)
    const { dataVersion, forbiddenTable, subscriptionGroupTable: rows } = wrapper
    for (const name of rows.keys()) this.namedGroups?.add(name)
    this.groups.take(rows.values(), dataVersion.counter === PARTIAL.counter ? null : forbiddenTable)
  }

  private applyForbidden(rows: readonly ForbiddenRow[]): void {
    for (const row of rows) this.namedForbidden?.add(keyOf(row))
    this.groups.applyForbidden(rows)
  }
}

const keyOf = ([group, topic]: ForbiddenRow): string => `${topic}@${group}`
