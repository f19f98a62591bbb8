// Reads the input of `planStart`, and runs the steps that it returns.

import { ApogeeError, assert } from '@apogee/base'
import { isInRaftGroup } from '@apogee/ha'
import type { RecoveryReport } from '@apogee/store'
import type { StartDeps } from './broker-deps.ts'
import { recordCopies } from './broker-replication.ts'
import { rewindProgress } from './broker-rewind.ts'
import { type BaseServices, storeRoleFacts } from './broker-store.ts'
import { flushTables } from './broker-tables.ts'
import { raftFolder } from './config/raft-group.ts'
import { apacheReplicaOf } from './handover/apache-replica.ts'
import { boundOffsets, lowerOffsets } from './offset/bound-offsets.ts'
import { rewindGroups } from './offset/discard-offsets.ts'
import { advanceToProgress } from './replication/emptied-queues.ts'
import { repairBeforeServing, type UnknownBounds } from './replication/repair-before-serving.ts'
import {
  TailRecovery,
  type TailRecoveryDeps,
  type TailRecoveryResult,
} from './replication/tail-recovery.ts'
import { planStart, type StartFacts, type StartPlan, type StartStep } from './start/plan-start.ts'
import { configuredRoleOf } from './start/start-roles.ts'
import { recoverQueues, recoverTopics } from './topic/topic-recovery.ts'

/**
 * Makes the tables fit the recovered log, and waits until the topics are on disk. A master first takes back what only
 * its slaves have.
 */
export async function runStart(
  base: BaseServices,
  report: RecoveryReport,
  deps: StartDeps,
): Promise<TailRecoveryResult> {
  const { config, replicaState, siteFile, store } = base
  const facts: StartFacts = {
    ...configuredRoleOf(config.values),
    ...storeRoleFacts(base),
    endMissing: report.endMissing,
    isOlder: report.isOlder,
    lacksQueueBounds: report.lacksQueueBounds,
    hasDamagedLog: store.lacksRecords,
    tailRecovery: replicaState.tailRecovery,
    isStandby: siteFile.isStandby,
    hasOwnTail: siteFile.state.ownFrom >= 0,
    endsAtFork: base.logBreaks.all.some(
      ({ isFork, position }) => isFork && position === store.maxPhysicalOffset,
    ),
    hasOlderBreaks: base.repairs.stateOf('logBreaks') === 'reverted',
    hasLostOffsets: hasLostTable(base, 'consumerOffset'),
  }
  const plan = planStart(facts)
  const steps = new StartSteps(base, {
    ...deps,
    crashed: report.crashed,
    returned: report.returned,
    facts,
    plan,
  })
  for (const step of plan.steps) {
    const running = steps[step]()
    // Await only asynchronous steps, so that nothing else runs between the synchronous ones.
    if (running instanceof Promise) await running
  }
  assert(store.options.replica === facts.isSlave, 'the start has left the store in another role')
  assert(facts.isRaft || replicaState.wasSlave === facts.isSlave, 'the role is not recorded')
  return steps.result
}

/** Returns the damage report's entry for a table, or undefined if the table is intact or has been repaired. */
function damageOf({ store }: BaseServices, name: string): { isLost: boolean } | undefined {
  return store.damageReport.open.find(
    ({ file, kind }) => kind === 'table' && file?.endsWith(`/${name}.json`),
  )
}

function hasLostTable(base: BaseServices, name: string): boolean {
  return damageOf(base, name)?.isLost === true
}

interface StepDeps extends StartDeps {
  readonly crashed: boolean
  readonly returned: RecoveryReport['returned']
  readonly facts: StartFacts
  readonly plan: StartPlan
}

/** The steps, whose order and conditions are in plan-start.ts. */
class StartSteps implements Record<StartStep, () => Promise<void> | void> {
  result: TailRecoveryResult = { recoversTail: false, truncation: null, haPort: null }
  private readonly base: BaseServices
  private readonly deps: StepDeps
  /** Whether a slave knew of deleted topics that this master did not. */
  private hasLearnedDeletions = false
  private tailDeps: (BaseServices & TailRecoveryDeps) | null = null

  constructor(base: BaseServices, deps: StepDeps) {
    this.base = base
    this.deps = deps
  }

  forgetConversion(): void {
    this.base.replicaState.setConverted(undefined)
  }

  async detectConversion(): Promise<void> {
    const { files, replicaState } = this.base
    assert(replicaState.converted === undefined, 'a recorded conversion would be replaced')
    replicaState.setConverted(apacheReplicaOf(this.base, this.deps.env.disk))
    if (replicaState.converted !== undefined) await files.replicaState.saveSoon()
  }

  openIdentity(): void {
    this.base.identity.open()
  }

  giveUpSlaveOffsets(): Promise<void> {
    return this.base.repairs.end(false, ['slaveOffsets'])
  }

  giveUpRaftTables(): Promise<void> {
    return this.base.repairs.end(false, ['queueLocks', 'offsetResets'])
  }

  dropReplicaOffsets(): void {
    this.base.slaveOffsets.clear()
    this.base.lockOwners.clear()
  }

  lowerOffsets(): void {
    lowerOffsets(this.base.offsets, this.base.store)
  }

  /** Rewinds the groups of each topic that may have been recreated since the offset table was saved. */
  rewindRecreated(): void {
    const { base } = this
    const { deleted, offsets, topics } = base
    const isUnsure = hasLostTable(base, 'topics') || hasLostTable(base, 'deletedTopics')
    for (const topic of new Set(Array.from(offsets.all(), (entry) => entry.topic))) {
      if (topics.isSystemTopic(topic)) continue
      if (isUnsure || deleted.endOf(topic) !== undefined)
        rewindGroups({ offsets, log: this.deps.log }, topic)
    }
  }

  takeOverTopics(): void {
    this.base.topics.takeOver()
  }

  markLoss(): void {
    this.base.logBreaks.markLoss()
  }

  async saveLoss(): Promise<void> {
    await this.base.files.logBreaks.saveSoon()
  }

  async recoverTail(): Promise<void> {
    const { base } = this
    const { config, files, replicaState, store } = base
    const { answer, env, facts, log } = this.deps
    const end = store.maxPhysicalOffset
    assert(end === facts.logEnd, 'the log has changed since the plan', end, facts.logEnd)
    assert(replicaState.tailRecovery === facts.tailRecovery, 'the tail recovery has changed')
    const flush = (): Promise<Error[]> => flushTables(files)
    const copies = recordCopies(base, env, null)
    // A lost file takes long to fetch, so that begins before a slave connects.
    if (store.damageReport.open.some(({ kind }) => kind === 'log_file')) copies.serve(store)
    this.tailDeps = { ...base, answer, copies, env, log, flush, endMissing: facts.endMissing }
    const deletions = base.deleted.changes
    this.result = await new TailRecovery(config, this.tailDeps).run()
    this.hasLearnedDeletions = base.deleted.changes !== deletions
  }

  /** Ends the repairs that no slave has completed. Rejects with CONFIG_FILE_DAMAGED instead of serving without a table. */
  async giveUpRepairs(): Promise<void> {
    if (this.result.truncation !== null) return
    const { repairs } = this.base
    const paths = repairs.unusable
    if (paths.length === 0) return await repairs.end(false)
    const message = `no slave has provided a copy of the damaged ${paths.join(', ')}: start a slave first, restore each file from a backup, or move it and its .bak file away to start without their content`
    throw new ApogeeError('CONFIG_FILE_DAMAGED', message)
  }

  async repairQueueBounds(): Promise<void> {
    await this.repairLog('checksums')
  }

  /**
   * Waits for the repair of the log if tail recovery has learned of a topic deletion from a slave. Until the repair
   * replaces their entries, the queues of a recreated topic have the minimum and maximum offsets of the deleted topic.
   */
  async repairRecreated(): Promise<void> {
    if (this.hasLearnedDeletions) await this.repairLog('deletion')
  }

  private async repairLog(cause: UnknownBounds): Promise<void> {
    assert(this.tailDeps !== null, 'queues are repaired before the tail recovery')
    if (this.result.truncation !== null) return
    const deps = { ...this.tailDeps, clock: this.deps.env.clock }
    await repairBeforeServing(this.base.config.values.haTakeBackTimeout, cause, deps)
  }

  advanceQueues(): void {
    advanceToProgress(this.base, this.deps.log)
  }

  boundOffsets(): void {
    assert(this.tailDeps !== null, 'offsets are bounded before the tail recovery')
    // An offset beyond its queue proves that the log was longer, even if the slaves were restored too.
    if (boundOffsets(this.base.offsets, this.base.store)) this.markLoss()
  }

  /**
   * Records a fork at the start of the log, because the breaks that an outdated logBreaks.json lacks could be at any
   * offset. Every running consumer then continues from its committed offset.
   */
  recordLostBreaks(): void {
    const { logBreaks, store } = this.base
    logBreaks.addFork(store.minPhysicalOffset, this.deps.env.clock.wallMs())
  }

  recordStart(): void {
    const { config, logBreaks, store } = this.base
    const { crashed, env, facts, plan } = this.deps
    logBreaks.started(
      {
        position: plan.divergedAt ?? store.maxPhysicalOffset,
        atMs: env.clock.wallMs(),
        kind: crashed ? 'kill' : 'unknown',
      },
      env.disk.fileId?.(`${config.values.storePathRootDir}/lock`) ?? null,
      !facts.isSlave,
    )
  }

  async recoverTopics(): Promise<void> {
    const { env, facts, log } = this.deps
    await recoverTopics({ ...this.base, clock: env.clock, log })
    const isReverted = this.base.repairs.stateOf('topics') === 'reverted'
    const damage = damageOf(this.base, 'topics')
    const isOutdated = damage !== undefined && (damage.isLost || isReverted)
    if (isOutdated && (!facts.isSlave || facts.isFounder)) recoverQueues({ ...this.base, log })
    await this.base.files.deleted.saveSoon()
    await this.base.files.topics.saveSoon()
  }

  importTimers(): void {
    this.base.timers.addApacheProgress()
  }

  recordReturned(): void {
    const { facts, returned } = this.deps
    const { missingLog, store } = this.base
    if (returned !== undefined) missingLog.addReturned(returned, store)
    if (facts.wasSlave && (!facts.isSlave || facts.isFounder)) missingLog.forgetProgress(store)
  }

  async rewindReturned(): Promise<void> {
    const { base } = this
    await base.missingLog.takeReturned(base.store, (range, saved) =>
      rewindProgress(base, range, saved, this.deps.log),
    )
  }

  /** Apache's timer checkpoint will be replaced, so its progress must first be saved in this broker's own file. */
  async saveTimers(): Promise<void> {
    const { files, timers } = this.base
    if ((await files.timers.saveSoon()) === null) timers.forgetApacheFiles()
  }

  async joinGroupOffsets(): Promise<void> {
    const { config, files, slaveOffsets } = this.base
    slaveOffsets.join(isInRaftGroup(raftFolder(config.values.storePathRootDir), this.deps.env.disk))
    await files.slaveOffsets.saveSoon()
  }

  recordRole(): void {
    const { identity, replicaState } = this.base
    const { isSlave, wasSlave } = this.deps.facts
    assert(replicaState.wasSlave === wasSlave, 'the previous role has changed since the plan')
    replicaState.started(isSlave, identity.replicaSetId !== null, this.base.store.maxPhysicalOffset)
  }

  foundReplicaSet(): void {
    this.base.identity.found()
  }

  async saveState(): Promise<void> {
    const { identity, logBreaks, replicaState } = this.base.files
    await Promise.all([replicaState, identity, logBreaks].map((one) => one.saveSoon()))
  }
}
