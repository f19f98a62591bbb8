import { insertBounded } from '@apogee/base'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { GroupDeletion } from '../../subscription/deleted-groups.ts'
import type { Fence } from '../../subscription/fence-record.ts'
import type { MetadataOwners } from '../replica-owners.ts'

type Records = Pick<MetadataOwners, 'deleted' | 'deletedGroups'>

/**
 * The deletions that a slave has in its commit log but not yet in its tables. A slave can stop between receiving the one
 * and the other, and return after the master's records have expired. TableCopy removes the entries that it has applied.
 */
export class LoggedDeletions {
  /** The log offset of the fence, by topic. */
  readonly topics: Map<string, number> = new Map()
  readonly groups: Map<string, { deletion: GroupDeletion; position: number }> = new Map()
  private readonly config: BrokerConfig
  private readonly records: Records

  constructor(config: BrokerConfig, records: Records) {
    this.config = config
    this.records = records
  }

  add(fence: Fence, position: number): void {
    const { brokerRole, enableDLegerCommitLog, groupsMax, topicsMax } = this.config.values
    if (brokerRole !== 'SLAVE' || enableDLegerCommitLog) return
    const { deleted, deletedGroups } = this.records
    if (fence.kind === 'delete-topics') {
      for (const topic of fence.topics) {
        if (deleted.voidsBelow(topic) < position)
          insertBounded(this.topics, topic, position, topicsMax)
      }
    } else if (fence.kind === 'delete' && !deletedGroups.includes(fence.group, fence.deletion)) {
      insertBounded(this.groups, fence.group, { deletion: fence.deletion, position }, groupsMax)
    }
  }

  /**
   * Drops a group's entry if the tables have its deletion, and returns whether it did. An entry that outlived the table's
   * record would be applied again.
   */
  dropIfApplied(group: string): boolean {
    const entry = this.groups.get(group)
    if (entry === undefined) return false
    return this.records.deletedGroups.includes(group, entry.deletion) && this.groups.delete(group)
  }
}
