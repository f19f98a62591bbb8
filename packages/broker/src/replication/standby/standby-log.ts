// A standby's replication, and its decisions when its log is not a prefix of the primary's.
import type { Logger } from '@apogee/base'
import { type HaDeps, HaSlave, type HaSlaveOptions } from '@apogee/ha'
import { isSystemGroup, STANDBY_ID_BASE } from '@apogee/protocol'
import type { ScheduleMessageService } from '../../schedule/schedule-message-service.ts'
import type { TimerMessageService } from '../../timer/timer-message-service.ts'
import type { LogConflicts } from '../log-conflicts.ts'
import { countPart } from '../log-part.ts'
import type { ReplicaOwners } from '../replica-owners.ts'
import { type LogTruncation, reseedOf } from '../truncate-diverged-log.ts'
import type { SiteFile } from './site-state.ts'

/** A primary can lose this much in a power failure or a promotion of its slave. More suggests a restore. */
const DIVERGED_TAIL_BYTES = 64 << 20

export interface StandbyLogDeps extends ReplicaOwners {
  log: Logger
  env: HaDeps['env']
  siteFile: SiteFile
  schedule: ScheduleMessageService
  timers: TimerMessageService
  truncateAndRestart: (truncation: LogTruncation) => void
}

export function standbyReplication(
  options: HaSlaveOptions,
  common: HaDeps & { onChange(): void },
  conflicts: LogConflicts,
  deps: StandbyLogDeps,
): HaSlave {
  const { identity, replicaState, siteFile, store } = deps
  const log = new StandbyLog(conflicts, deps)
  const isReturning = (): boolean => siteFile.state.ownFrom >= 0
  const mayReseed = (): boolean =>
    !store.hasQueuedMessages || slave.masterStore?.replicaSetId === identity.replicaSetId
  // Standbys at different sites can have the same brokerId, and would replace each other's connections.
  const brokerId = STANDBY_ID_BASE + Number.parseInt(identity.storeId.slice(0, 7), 16)
  const slave: HaSlave = new HaSlave(
    {
      ...options,
      isStandby: true,
      identity: { ...options.identity, brokerId },
      get divergedTailMax() {
        if (isReturning()) return Number.POSITIVE_INFINITY
        return Math.max(options.divergedTailMax, DIVERGED_TAIL_BYTES)
      },
    },
    {
      ...common,
      conflicts: {
        describe: (kind, from) => conflicts.ofSlave.describe(kind, from),
        skipsLog: () => conflicts.discardTables(),
        mayReseed,
        reseed: () =>
          void log.reseed(isReturning() ? siteFile.state.ownFrom : Number.POSITIVE_INFINITY),
        onVerdict: (_ours, masters) => {
          if (!isReturning() || !mayReseed()) return
          const { ownFrom } = siteFile.state
          void log.reseed((masters?.from ?? 0) >= ownFrom ? ownFrom : 0)
        },
      },
      onDiverged: ({ at }) => void log.truncate(at),
      onVerified: (master) => {
        if (master?.replicaSetId) identity.join(master.replicaSetId)
        replicaState.compared('copied')
      },
    },
  )
  return slave
}

export class StandbyLog {
  private readonly conflicts: LogConflicts
  private readonly deps: StandbyLogDeps

  constructor(conflicts: LogConflicts, deps: StandbyLogDeps) {
    this.conflicts = conflicts
    this.deps = deps
  }

  /** Moves the log from `at` on to diverged/. Replication must have stopped. */
  async truncate(at: number): Promise<void> {
    const { deleted, deletedGroups, store, truncateAndRestart } = this.deps
    const { appended: end, minOffset } = store.replication
    // A topic that only this side has deleted has also lost its queues of the common part.
    const hasDeleted = [...deleted.entries()].some(([, logEnd]) => logEnd > at)
    if (hasDeleted || at <= minOffset) return await this.reseed(at)
    const { countedTo, messages } = await countPart(store.replication, at, null)
    if (messages === 0 && countedTo === end)
      return truncateAndRestart({ at, end, keeps: 'control' })
    deletedGroups.clear()
    this.forgetProgress()
    truncateAndRestart({ at, end, keeps: 'for-good' })
  }

  /** Discards the log, after saving it from `keptFrom` on. */
  async reseed(keptFrom: number): Promise<void> {
    const { deleted, deletedGroups, env, log, siteFile, store, truncateAndRestart } = this.deps
    const { appended: end, minOffset } = store.replication
    const reseededAtMs = Math.round(env.clock.wallMs())
    log.warn(
      { event: 'standby_reseed', end },
      "This standby's commit log cannot be continued, so it copies the primary's again; a disaster loses more until it has caught up",
    )
    // The file logs a failure, and the reseed may be what frees the disk.
    await siteFile
      .change(store.configChecksums, () => ({ isSeeded: false, reseededAtMs }))
      .catch(() => null)
    deleted.fit(end, end)
    deletedGroups.clear()
    this.forgetProgress()
    this.conflicts.discardTables()
    if (keptFrom >= end) truncateAndRestart(reseedOf(store.replication, 'nothing'))
    else
      truncateAndRestart({
        at: Math.max(keptFrom, minOffset),
        end,
        isReseed: true,
        keeps: 'for-good',
      })
  }

  /** The progress counts records that are removed. A promotion before the primary's has arrived must not skip others. */
  private forgetProgress(): void {
    const { offsets, schedule, timers } = this.deps
    schedule.load([], null)
    schedule.onChange()
    timers.progress.load('{}')
    timers.onChange()
    for (const { group, topic } of offsets.all())
      if (isSystemGroup(group)) offsets.removeTable(topic, group)
  }
}
