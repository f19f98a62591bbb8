import type { RebalanceLockManager } from '../../clients/rebalance-lock-manager.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ConsumerOffsetManager } from '../../offset/consumer-offset-manager.ts'
import { discardOffsets } from '../../offset/discard-offsets.ts'
import type { TableFile } from '../../persist/table-file.ts'
import type { TableRepairs } from '../../persist/table-repairs.ts'
import type { PopService } from '../../pop/pop-service.ts'
import { offsetAt } from '../../position/offset-at.ts'
import type { MasterService } from '../../replication/master-services.ts'
import type { BrokerStats } from '../../stats/broker-stats.ts'
import type { DeletedGroups } from '../../subscription/deleted-groups.ts'
import type { DeleteFence, ResetFence } from '../../subscription/fence-record.ts'
import type { Fences } from '../../subscription/fences.ts'
import type { SubscriptionGroupManager } from '../../subscription/subscription-group-manager.ts'
import { removeTopics } from '../../topic/remove-topics.ts'
import { recoverTopics, type TopicRecoveryDeps } from '../../topic/topic-recovery.ts'
import type { AppendedFence, FenceLog } from './fence-log.ts'

export interface GroupChangesDeps extends TopicRecoveryDeps {
  config: BrokerConfig
  fenceLog: FenceLog
  fences: Fences
  files: { readonly offsets: Pick<TableFile, 'saveSoon'> }
  groups: SubscriptionGroupManager
  deletedGroups: DeletedGroups
  offsets: ConsumerOffsetManager
  locks: RebalanceLockManager
  pop: PopService
  repairs: Pick<TableRepairs, 'stateOf'>
  stats: BrokerStats
}

/**
 * Resets and deletes groups. Each change is a fence in the log first, and is then made in all tables of the group. A master
 * that starts makes those changes again that its tables lack.
 */
export class GroupChanges implements MasterService {
  private readonly deps: GroupChangesDeps

  constructor(deps: GroupChangesDeps) {
    this.deps = deps
  }

  /**
   * Deletes the topics whose deletion the log has, but not the tables. For a master outside of a Raft group, before
   * `start`.
   */
  async repeatTopicDeletions(): Promise<void> {
    const { deleted, fenceLog, log, offsets, repairs } = this.deps
    if (fenceLog.hasLostUnapplied && !offsets.isHandWritten)
      this.discardOffsetsOfTopicsAfter(fenceLog.firstUnappliedPosition())
    // Apache's broker and earlier Apogee versions delete topics without writing a fence. An offset table that was reverted
    // to an older copy may predate any such deletion, so its offsets for those topics are discarded.
    if (repairs.stateOf('consumerOffset') === 'reverted')
      for (const [topic, end] of deleted.entries())
        if (!fenceLog.hasFenceAt(end)) discardOffsets(this.deps, topic)
    let isChanged = false
    for (const { fence, position } of fenceLog.unapplied) {
      if (fence.kind !== 'delete-topics') continue
      const topics: string[] = []
      for (const topic of fence.topics) {
        if (deleted.voidsBelow(topic) < position) topics.push(topic)
        else if (!offsets.isHandWritten) discardOffsets(this.deps, topic)
      }
      if (topics.length === 0) continue
      log.info(
        { event: 'topic_deletion_repeated', topics, position },
        'A topic deletion was in the commit log but not in the saved tables, and is applied again',
      )
      // The queues may have messages of later topics of these names. The recovery of topics tells them apart.
      removeTopics({ ...this.deps, store: { deleteTopic: () => position } }, topics, position)
      for (const topic of topics) deleted.add(topic, position)
      isChanged = true
    }
    if (isChanged) await recoverTopics(this.deps)
  }

  /** Must run before POP loads its check points, and after the fences were read. */
  start(): void {
    const { config, deleted, deletedGroups, fenceLog, log, offsets } = this.deps
    // A Raft member has applied its group's offset table since it loaded the file.
    const isHandWritten = offsets.isHandWritten && !config.values.enableDLegerCommitLog
    offsets.isHandWritten = false
    for (const { fence, position } of fenceLog.takeUnapplied()) {
      if (fence.kind === 'picked-up' || fence.kind === 'delete-topics') continue
      if (fence.kind === 'reset' && (deleted.endOf(fence.topic) ?? -1) > position) continue
      const isInOtherTables =
        fence.kind === 'reset' || deletedGroups.includes(fence.group, fence.deletion)
      if (isHandWritten && isInOtherTables) continue
      log.info(
        { event: 'group_change_repeated', kind: fence.kind, group: fence.group, position },
        'A change of a consumer group was in the commit log but not in the saved tables, and is applied again',
      )
      this.apply(fence, position)
    }
    // Save the table with its count of fences, which the next start needs because it no longer sees an edit.
    if (isHandWritten) void this.deps.files.offsets.saveSoon()
    // A Raft group replicates the resets that wait for their consumers with its offsets: see RaftOffsets.
    if (config.values.enableDLegerCommitLog) return
    this.restoreResets()
    offsets.onPickedUp = this.pickedUp
  }

  stepDown(): void {
    this.deps.offsets.onPickedUp = null
    this.deps.fenceLog.stepDown()
  }

  stop(): void {
    this.deps.offsets.onPickedUp = null
    this.deps.fenceLog.close()
  }

  /** Appends the fence and makes its changes, unless the store refuses the fence. */
  make(fence: ResetFence | DeleteFence): AppendedFence {
    const appended = this.deps.fenceLog.append(fence)
    if ('position' in appended) this.apply(fence, appended.position)
    return appended
  }

  /**
   * Discards the offsets of each topic whose messages all lie at or after the log offset `position`. The record of a fence
   * is lost, so the deleted topic is unknown. But if the offset table is older than the first message of a topic, its
   * offsets refer to an earlier topic of the same name.
   */
  private discardOffsetsOfTopicsAfter(position: number): void {
    const { offsets, store } = this.deps
    for (const topic of new Set(Array.from(offsets.all(), (entry) => entry.topic))) {
      const queueIds = store.queuesOf(topic)
      const isLater = (queueId: number): boolean => offsetAt(store, topic, queueId, position) === 0
      if (queueIds.length > 0 && queueIds.every(isLater)) discardOffsets(this.deps, topic)
    }
  }

  private apply(fence: ResetFence | DeleteFence, position: number): void {
    this.deps.pop.fenced(fence.group, position)
    if (fence.kind === 'reset') this.reset(fence)
    else this.delete(fence)
  }

  private reset({ group, offsets: targets, scope, topic }: ResetFence): void {
    const { config, offsets } = this.deps
    if (scope === 'clone') offsets.removeTable(topic, group)
    for (const [queueId, offset] of targets) {
      if (config.values.useServerSideResetOffset) {
        offsets.assignResetOffset(topic, group, queueId, offset)
      } else offsets.commitOffset(group, topic, queueId, offset)
    }
  }

  private delete({ deletion, group, withOffsets }: DeleteFence): void {
    const { deletedGroups, groups, locks, offsets, pop } = this.deps
    // When the table of groups has the deletion already, a group of this name is a new one.
    if (deletedGroups.merge(group, deletion).group) groups.delete(group)
    if (withOffsets) offsets.removeOffset(group)
    offsets.history.forget(null, group)
    locks.releaseGroup(group)
    pop.lite.subscriptions.removeGroup(group)
  }

  /** A consumer that has run through a restart of the broker would otherwise commit its own offset, and undo the reset. */
  private restoreResets(): void {
    const { config, fences, offsets } = this.deps
    if (!config.values.useServerSideResetOffset) return
    for (const { group, offset, queueId, topic } of fences.openResets()) {
      // Another offset shows that the group has gone on under a broker that writes no fences.
      if (offsets.queryOffset(group, topic, queueId) !== offset) continue
      offsets.assignResetOffset(topic, group, queueId, offset)
    }
  }

  /** If the store refuses the record, the next start sends the group once more to the offset at which it stands. */
  private readonly pickedUp = (group: string, topic: string, queueId: number): void => {
    const { fenceLog, fences } = this.deps
    if (fences.resetOf(group, topic, queueId)?.isPickedUp !== false) return
    fenceLog.append({ kind: 'picked-up', group, topic, queueId })
  }
}
