// Decides, without I/O, how a starting broker reconciles its tables with the recovered log.

import type { RecoveryReport } from '@apogee/store'
import type { PendingTailRecovery } from '../replication/replica-state.ts'
import { type ConfiguredRole, type StoreRoleFacts, storeRoleOf } from './start-roles.ts'

/** The state after the store has opened and the tables are loaded, before any step has changed it. */
export interface StartFacts
  extends ConfiguredRole,
    StoreRoleFacts,
    Pick<RecoveryReport, 'endMissing' | 'isOlder' | 'lacksQueueBounds'> {
  readonly tailRecovery: PendingTailRecovery | null
  readonly isStandby: boolean
  /** Records or files of the log wait for a repair. */
  readonly hasDamagedLog: boolean
  /** A former primary whose log may have messages that the other site never had. */
  readonly hasOwnTail: boolean
  /** The log was shortened to a fork, and has not grown since. */
  readonly endsAtFork: boolean
  /** An earlier version of logBreaks.json was put back. */
  readonly hasOlderBreaks: boolean
  /** The offset table is damaged or outdated, and no replica can repair it. */
  readonly hasLostOffsets: boolean
}

export interface StartPlan {
  readonly steps: readonly StartStep[]
  /**
   * The offset from which a master that has discarded its diverged records refills its log with different messages. The
   * start is recorded at this offset. Null in all other cases.
   */
  readonly divergedAt: number | null
}

/** See `stepsFor` for their order. */
export type StartStep =
  | 'advanceQueues'
  | 'boundOffsets'
  | 'detectConversion'
  | 'dropReplicaOffsets'
  | 'forgetConversion'
  | 'foundReplicaSet'
  | 'giveUpRaftTables'
  | 'giveUpRepairs'
  | 'giveUpSlaveOffsets'
  | 'importTimers'
  | 'joinGroupOffsets'
  | 'lowerOffsets'
  | 'markLoss'
  | 'openIdentity'
  | 'recordLostBreaks'
  | 'recordReturned'
  | 'recordRole'
  | 'recordStart'
  | 'recoverTail'
  | 'recoverTopics'
  | 'repairQueueBounds'
  | 'repairRecreated'
  | 'rewindRecreated'
  | 'rewindReturned'
  | 'saveLoss'
  | 'saveState'
  | 'saveTimers'
  | 'takeOverTopics'

export function planStart(facts: StartFacts): StartPlan {
  const isDue = stepsFor(facts)
  const steps = (Object.keys(isDue) as StartStep[]).filter((step) => isDue[step])
  const hasDiverged = !facts.isSlave && facts.tailRecovery?.isChosen === true
  return { steps, divergedAt: hasDiverged ? facts.logEnd : null }
}

/**
 * All steps in execution order, each with its condition. A conclusion is saved before the step that removes its evidence,
 * so that a start after a crash finds either the evidence or the conclusion.
 */
function stepsFor(facts: StartFacts): Record<StartStep, boolean> {
  const { isRaft, isSlave, wasSlave } = facts
  const isMaster = !isSlave
  const keepsConversion = isRaft && facts.logEnd > 0
  const mayHaveLoss =
    isMaster && (facts.endMissing || facts.isOlder || wasSlave || facts.tailRecovery !== null)
  // A promoted standby creates a Raft group as a master would.
  const isFounder = isSlave && facts.isFounder
  const isStandby = isSlave && facts.isStandby
  return {
    forgetConversion: !keepsConversion,
    // Before openIdentity, saveTimers and saveState, which remove the evidence that Apache's broker ran.
    detectConversion:
      isRaft && !(keepsConversion && facts.isConverted) && storeRoleOf(facts) !== 'empty',
    openIdentity: true,
    // Before recoverTail, which waits for the slaves while a repair is due. No replica has a copy of these tables.
    giveUpSlaveOffsets: true,
    giveUpRaftTables: !isRaft,
    // Offsets that this broker accepted as a replica may count messages that the other site never had.
    dropReplicaOffsets: isFounder || isStandby,
    lowerOffsets:
      isFounder || (isStandby && facts.hasOwnTail) || (isSlave && !isRaft && facts.endsAtFork),
    // A master uses the fences of topic deletions to correct an outdated offset table. A Raft group's log has no such
    // fences, so a founder rewinds the groups of every topic that may have been recreated.
    rewindRecreated: isFounder && facts.hasLostOffsets,
    // Before recoverTail, which compares the version of the topics with a slave's, and registers it.
    takeOverTopics: isFounder || (isMaster && wasSlave),
    markLoss: isFounder || mayHaveLoss,
    // Before recoverTail, which removes the evidence: endMissing and the pending tail recovery.
    saveLoss: mayHaveLoss,
    recoverTail: isMaster,
    // These three do nothing if recoverTail has asked for a restart, which tries the slaves again.
    giveUpRepairs: isMaster,
    repairQueueBounds: isMaster && facts.lacksQueueBounds,
    repairRecreated: isMaster && facts.hasDamagedLog,
    // After the steps above, which can extend the log and replace the tables.
    advanceQueues: isMaster || isFounder,
    recoverTopics: true,
    // After advanceQueues, which reads the offsets of the broker's services, and recoverTopics, which empties queues.
    boundOffsets: isMaster,
    // After recoverTail, which would mistake this break for a rewind. A Raft member gets the breaks from its leader.
    recordLostBreaks: facts.hasOlderBreaks && (!isRaft || isFounder),
    recordStart: true,
    // Before rewindReturned, which lowers the timers' progress.
    importTimers: true,
    recordReturned: true,
    // A slave rewinds only when it is promoted, and a Raft member when it becomes the leader.
    rewindReturned: isMaster,
    saveTimers: true,
    joinGroupOffsets: isRaft,
    // This overwrites wasSlave. A Raft member does so later, once its Raft state records the previous role.
    recordRole: !isRaft,
    // After recoverTail, which can join a slave's replica set, and recordRole, which checks whether a set existed.
    foundReplicaSet: isMaster,
    saveState: true,
  }
}
