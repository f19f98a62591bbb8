import { type SubscriptionGroupConfig, SubscriptionGroupWrapper } from '@apogee/protocol'
import type { SubscriptionGroupManager } from '../../subscription/subscription-group-manager.ts'
import {
  type ControlLog,
  decode,
  namesOf,
  type ReplicatedTable,
  textOf,
  writeChanges,
} from './control-log.ts'

/**
 * The consumer groups of a Raft group, and the topics that are forbidden to them.
 *
 *     groups         groups that are new or have new settings, and all forbidden topics, in the form of subscriptionGroup.json
 *     groups-gone    names of deleted groups
 */
export class GroupSubscriptions implements ReplicatedTable {
  readonly kinds: ReplicatedTable['kinds'] = {
    groups: { apply: ({ json }) => this.take(json) },
    'groups-gone': {
      apply: ({ json }) => {
        for (const name of namesOf(json)) this.groups.delete(name)
      },
    },
  }
  private readonly groups: SubscriptionGroupManager
  private readonly log: ControlLog
  private written = new Map<string, SubscriptionGroupConfig>()
  /** The groups that the snapshot under way has named; null outside of a snapshot. */
  private named: Set<string> | null = null

  constructor(groups: SubscriptionGroupManager, log: ControlLog) {
    this.groups = groups
    this.log = log
    groups.onChange(() => {
      if (log.isRecording()) this.write()
    })
  }

  snapshot(): Iterable<void> {
    this.written.clear()
    this.write()
    return []
  }

  snapshotBegan(): void {
    this.named = new Set()
  }

  snapshotEnded(): void {
    const { groups, named } = this
    this.named = null
    for (const { groupName } of groups.all()) if (!named!.has(groupName)) groups.delete(groupName)
  }

  private write(): void {
    const { groups, log } = this
    const now = new Map([...groups.all()].map((group) => [group.groupName, group]))
    const changed = [...now].filter(([name, group]) => this.written.get(name) !== group)
    const gone = [...this.written.keys()].filter((name) => !now.has(name))
    this.written = now
    writeChanges(log, 'groups-gone', gone)
    const forbiddenTable = new Map(
      [...groups.allForbidden()].map(([group, topics]) => [group, new Map(topics)]),
    )
    const encode = (rows: readonly (typeof changed)[number][]): string => {
      const wrapper = { subscriptionGroupTable: new Map(rows), forbiddenTable }
      return textOf(SubscriptionGroupWrapper, { ...wrapper, dataVersion: groups.dataVersion })
    }
    // Write a record even when no group has changed: the forbidden topics may have.
    if (changed.length === 0) log.writeChange('groups', encode([]))
    else writeChanges(log, 'groups', changed, encode)
  }

  private take(json: Buffer): void {
    const { forbiddenTable, subscriptionGroupTable: rows } = decode(SubscriptionGroupWrapper, json)
    for (const name of rows.keys()) this.named?.add(name)
    this.groups.take(rows.values(), forbiddenTable)
  }
}
