import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { MasterConflicts, SlaveConflicts } from '@apogee/ha'
import {
  divergenceHint,
  divergenceText,
  type HaDivergence,
  type HaLogPart,
  type HaStoreNote,
  type HaVerdict,
} from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'
import { committedOffsets, lowerLostOffsets } from '../position/lost-offsets.ts'
import { countPart, uncountedPart } from './log-part.ts'
import type { ReplicaOwners } from './replica-owners.ts'
import { hasExpired, type Shortening } from './shortening/plan-shortening.ts'
import { discardTables, type LogOwners, logFactsOf } from './shortening/shorten-log.ts'

const DIVERGED = 'HA_DIVERGED_TOO_FAR'

/** A slave repeats its comparison every second. A result counts as current for this long. */
const CURRENT_MS = 15_000
/** Time for the answer to an operator's request to leave, before the broker closes its connections. */
const ANSWER_MS = 100

/** The master's log ends before the slave's starts, so no comparison can prove that the slave had copied it. */
export const OUTDATED_MASTER: Shortening = { cause: 'behind', expiredBelow: 0, isCopy: false }

export interface LogConflictsDeps extends LogOwners {
  clock: Clock
  log: Logger
  /** See StartDeps. */
  restart: (shortening?: Shortening) => void
  /** See RecordCopies.agreesAfterRepair. */
  agreesAfterRepair: (offset: number) => Promise<boolean | null>
  /** Whether this broker is a master that copies from a slave whose log continues its own. */
  recoversTail: boolean
}

/**
 * Whether all messages of this master are older than the first one of another store of its replica set, whose retention
 * has deleted them. The master is then a backup that is too old to be continued.
 */
export function hasExpiredAt(
  other: { firstMs: number; minOffset: number; replicaSetId: string | null },
  { identity, store }: ReplicaOwners,
): boolean {
  const { appended, minOffset } = store.replication
  const isSameSet = other.replicaSetId !== null && other.replicaSetId === identity.replicaSetId
  const isBelow = minOffset < appended && appended <= other.minOffset
  return isSameSet && isBelow && store.lastStoreTimestamp <= other.firstMs
}

/**
 * Decides what a master or a slave does when the slave's log is no prefix of the master's. A master that is only older
 * restarts to take the rest, and a replica whose messages have all expired at the other one reseeds. Everything else is a
 * divergence: both brokers report it, and change nothing until an operator chooses a side.
 */
export class LogConflicts {
  private readonly config: BrokerConfig
  private readonly deps: LogConflictsDeps
  /** By the slave's brokerId, with the monotonic time of the last comparison. */
  private readonly found = new Map<number, { divergence: HaDivergence; atMs: number }>()
  private readonly startEnd: number
  /** On a slave: the offset at which both brokers have last checked their disks for damage. */
  private checkedAt = -1
  private isRestarting = false

  constructor(config: BrokerConfig, deps: LogConflictsDeps) {
    this.config = config
    this.deps = deps
    this.startEnd = deps.store.maxPhysicalOffset
  }

  get recoversTail(): boolean {
    return this.deps.recoversTail
  }

  /** The divergences that the latest comparisons have shown. */
  get divergences(): HaDivergence[] {
    const sinceMs = this.deps.clock.monotonicMs() - CURRENT_MS
    for (const [slaveId, { atMs }] of this.found) if (atMs < sinceMs) this.found.delete(slaveId)
    return [...this.found.values()].map(({ divergence }) => divergence)
  }

  /** The divergences as a problem for operators; null when there are none. */
  get problem(): { code: string; message: string } | null {
    const { divergences } = this
    return divergences.length === 0 ? null : { code: DIVERGED, message: this.textOf(divergences) }
  }

  /** The slave with this brokerId follows. */
  agreed(slaveId: number): void {
    if (this.found.delete(slaveId))
      this.deps.log.info(
        { event: 'ha_divergence_resolved', slaveId },
        'The commit logs of master and slave are consistent again; replication resumes',
      )
  }

  /** This slave's log is proven to be a prefix of the master's. */
  readonly verified = (master: HaStoreNote | null, masterStart: number): void => {
    const { identity, logBreaks, missingLog, replicaState, store } = this.deps
    if (master?.replicaSetId) identity.join(master.replicaSetId)
    const { appended, minOffset } = store.replication
    // A former master skips a loss at the end of its own log, because it knows that nothing was lost there.
    const from = appended === minOffset ? 0 : appended + (replicaState.origin === 'copied' ? 0 : 1)
    logBreaks.adoptRewinds(master?.losses ?? [], appended, (fork) => this.lowerOffsets(fork))
    logBreaks.adopt(master?.losses ?? [], from)
    missingLog.keepOnly({ from: master?.expiredBelow ?? 0, to: masterStart })
    missingLog.adopt(master?.skipped ?? [], store)
    replicaState.compared('copied')
    // The same record can be damaged again.
    this.checkedAt = -1
    this.agreed(this.config.values.brokerId)
  }

  /**
   * Lowers the committed offsets to the fork. If that lowers one too far, the next sync of the master's offsets raises it
   * again. Does nothing on a standby, which accepts no commits.
   */
  private lowerOffsets(fork: number): void {
    if (this.deps.siteFile.isStandby) return
    try {
      lowerLostOffsets(this.deps, committedOffsets(this.deps), fork)
    } catch (err) {
      this.deps.log.error(
        { event: 'replica_offsets_not_lowered', err },
        'A consume queue is unreadable, so this slave keeps consumer offsets from before a rewind at its master',
      )
    }
  }

  readonly ofMaster: MasterConflicts = {
    onVerdict: (slaveId, verdict, store) => this.onSlaveVerdict(slaveId, verdict, store),
    // Such a slave has not compared the logs. Its log cannot continue one to which this master has added.
    recoversTailFrom: (slaveId) =>
      this.deps.store.maxPhysicalOffset === this.startEnd && this.restartFor(slaveId),
  }

  readonly ofSlave: SlaveConflicts = {
    // A copy whose messages may not have expired is left to the operator, because the master may have lost them.
    mayReseed: (master) =>
      this.belongsTo(master) && (!this.isCopyOf(master) || this.hasExpired(master)),
    reseed: (master) =>
      this.restart({
        cause: 'behind',
        expiredBelow: master.expiredBelow ?? 0,
        isCopy: this.isCopyOf(master),
      }),
    // The part of the log that the slave skips may have had deletion records, which have expired with it.
    skipsLog: (master) => {
      if (this.belongsTo(master)) discardTables(this.deps)
    },
    describe: async (kind, from) => {
      const { agreesAfterRepair, store } = this.deps
      if (kind === 'ahead') return uncountedPart(from, store.maxPhysicalOffset)
      const agrees = from === this.checkedAt ? false : await agreesAfterRepair(from)
      // A standby would truncate its log, which may have the only intact copy.
      if (agrees === null && this.deps.siteFile.isStandby) return null
      this.checkedAt = from
      if (agrees) return null
      const known = this.found.get(this.config.values.brokerId)?.divergence.slave ?? null
      return await countPart(store.replication, from, known)
    },
    onVerdict: ({ kind, part: slave }, master) => {
      // A copy that has only fallen behind still reseeds once its messages have expired.
      if (master === null || slave.end > master.from || kind !== 'unrelated')
        this.deps.replicaState.compared('own')
      const slaveId = this.config.values.brokerId
      if (kind === 'ahead') this.found.delete(slaveId)
      else this.report({ slaveId, hasCommonPart: kind === 'diverged', master, slave })
    },
  }

  /**
   * Discards this broker's side of a divergence, because an operator has chosen the other side. `from` is where the
   * operator has seen this broker's part begin. Returns why that is refused, or null.
   */
  discardOwnSide(slaveId: number, from: number): string | null {
    const divergence = this.divergences.find((one) => one.slaveId === slaveId)
    const isSlave = this.config.values.brokerRole === 'SLAVE'
    if (
      divergence === undefined ||
      (isSlave ? divergence.slave : divergence.master)?.from !== from
    ) {
      return `this broker has no record of a divergence from slave ${slaveId} at offset ${from}: run the command again`
    }
    const { clock, log } = this.deps
    log.warn(
      { event: 'ha_diverged_side_discarded', ...divergence },
      'An operator has chosen the other side of a divergence; this broker moves its own part of the commit log to diverged/ and restarts in place',
    )
    clock.after(ANSWER_MS, () => this.truncate(divergence, from, isSlave))
    return null
  }

  /** Whether all messages of this replica are known to have expired. */
  hasExpired({ expiredBelow = 0 }: HaStoreNote): boolean {
    return hasExpired(logFactsOf(this.deps, this.deps.clock.wallMs()), expiredBelow)
  }

  private belongsTo({ replicaSetId }: HaStoreNote): boolean {
    const { identity, replicaState } = this.deps
    return replicaState.origin !== 'own' && (identity.replicaSetId ?? replicaSetId) === replicaSetId
  }

  private isCopyOf({ replicaSetId }: HaStoreNote): boolean {
    const { identity, replicaState } = this.deps
    return replicaState.origin === 'copied' && identity.replicaSetId === replicaSetId
  }

  private truncate({ hasCommonPart, slaveId }: HaDivergence, at: number, isSlave: boolean): void {
    if (this.isRestarting) return
    const { replicaState } = this.deps
    if (isSlave) replicaState.compared('unproven')
    else replicaState.beginTailRecovery({ brokerId: slaveId, isChosen: true })
    this.restart({ cause: 'chosen', at: hasCommonPart ? at : 0 })
  }

  private async onSlaveVerdict(
    slaveId: number,
    { kind, part: slave }: HaVerdict,
    slaveStore: HaStoreNote | null,
  ): Promise<HaLogPart> {
    const { replicaState, store } = this.deps
    const { appended, minOffset } = store.replication
    const from = kind === 'unrelated' ? minOffset : slave.from
    if (kind === 'ahead') {
      // If the master has appended since the comparison, the next one finds the divergence.
      if (appended === from || appended === minOffset) this.restartFor(slaveId)
      return uncountedPart(appended, appended)
    }
    const replicaSetId = slaveStore?.replicaSetId ?? null
    const other = { replicaSetId, minOffset: slave.from, firstMs: slave.firstMs }
    if (kind === 'unrelated' && this.recoversTail && hasExpiredAt(other, this.deps)) {
      replicaState.beginTailRecovery({ brokerId: slaveId, isChosen: false })
      this.restart(OUTDATED_MASTER)
      return uncountedPart(from, appended)
    }
    // Consumers may have read the slave's messages, which tail recovery could not copy.
    this.deps.logBreaks.confirmLoss()
    this.deps.logBreaks.rewindTo(from)
    const known = this.found.get(slaveId)?.divergence.master ?? null
    const master = await countPart(store.replication, from, known)
    this.report({ slaveId, hasCommonPart: kind === 'diverged', master, slave })
    return master
  }

  /** Restarts the master, which then asks this slave for the end of the log. Returns false when it takes nothing back. */
  private restartFor(slaveId: number): boolean {
    const { log, replicaState } = this.deps
    if (!this.recoversTail || this.isRestarting) return this.isRestarting
    log.warn(
      { event: 'ha_slave_ahead', code: 'HA_MASTER_BEHIND', slaveId },
      'A slave has a longer commit log than this master; the master restarts in place for a tail recovery',
    )
    replicaState.beginTailRecovery({ brokerId: slaveId, isChosen: false })
    this.restart()
    return true
  }

  private restart(shortening?: Shortening): void {
    if (this.isRestarting) return
    this.isRestarting = true
    this.deps.restart(shortening)
  }

  /** Remembers a divergence, and logs it when it is new. */
  private report(divergence: HaDivergence): void {
    const { clock, log } = this.deps
    const { slave, slaveId } = divergence
    const before = this.divergences.find((one) => one.slaveId === slaveId)
    this.found.set(slaveId, { divergence, atMs: clock.monotonicMs() })
    if (before?.slave.from === slave.from) return
    const reason = this.textOf([divergence])
    log.error(
      { event: 'ha_logs_diverged', code: DIVERGED, ...divergence, reason },
      'The commit logs of master and slave have diverged; replication stops until an operator chooses a side with `apogee broker resolve-divergence`',
    )
  }

  private textOf(divergences: readonly HaDivergence[]): string {
    const hint = this.deps.siteFile.isStandby
      ? '`apogee doctor` says how to choose a side'
      : divergenceHint(this.config.values.brokerName)
    return `${divergences.map(divergenceText).join('. ')}. Nothing was deleted: ${hint}`
  }
}
