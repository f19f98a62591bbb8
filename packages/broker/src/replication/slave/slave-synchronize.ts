import { ApogeeError, assert, forEachSteps, runSteps, type Steps } from '@apogee/base'
import { type Clock, inSlices, runInSlices, type Timer } from '@apogee/env'
import { RemotingError } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { LoadedOffsets } from '../../offset/consumer-offset-manager.ts'
import type { TableRepairs } from '../../persist/table-repairs.ts'
import type { ScheduleMessageService } from '../../schedule/schedule-message-service.ts'
import type { TimerMessageService } from '../../timer/timer-message-service.ts'
import { QueueStarts } from '../queue-starts.ts'
import { dropRevivedOffsets } from '../revived-offsets.ts'
import { mergedOffsets, offsetsToReport } from './core/offset-merge.ts'
import { nextRoundMs } from './core/round-plan.ts'
import { HeldProgress } from './held-progress.ts'
import { MasterSession, type MasterSessionDeps } from './master-session.ts'
import { MasterTables } from './master-tables.ts'
import { copyOffsets } from './offset-copy.ts'
import { OffsetReporter } from './offset-reporter.ts'
import { QueueCleaning } from './queue-cleaning.ts'
import { checkReseededOffsets } from './reseeded-offsets.ts'
import { SlaveOnlyOffsets } from './slave-only-offsets.ts'
import { TableCopy, type TableCopyDeps } from './table-copy.ts'

export interface SlaveSynchronizeDeps extends TableCopyDeps, Pick<MasterSessionDeps, 'peers'> {
  clock: Clock
  schedule: ScheduleMessageService
  timers: TimerMessageService
  repairs: Pick<TableRepairs, 'end' | 'has' | 'isDue'>
  /** Called when the master's main port has answered, or failed to. `isSilent`: a request timed out. */
  answering: (isAnswering: boolean, isSilent: boolean) => void
}

/** The master whose log the slave copies at the moment. */
export interface FollowedMaster {
  /** host:port of its main port, according to the NameServers. */
  readonly address: string
  /** The store that the log comes from; null when the master does not tell it. */
  readonly storeId: string | null
}

/** Everything that holds only for one session with the master. */
interface Sync {
  readonly session: MasterSession
  readonly tables: MasterTables
  readonly copy: TableCopy
  readonly slaveOnly: SlaveOnlyOffsets
  readonly reporter: OffsetReporter
  readonly delays: HeldProgress
  readonly timers: HeldProgress
  readonly progress: HeldProgress
}

/**
 * Copies the master's topics, groups, consumer offsets, request modes, and the progress of delays and timers to a slave:
 * request codes 21, 201, 43, 45, 60 and 402, one at a time, every haMetadataIntervalMs, or less often when the tables are
 * large. Offsets that clients committed here while the master was away go to the master first (15).
 * All this happens only while the slave copies the log of that same master: see MasterSession. Java: SlaveSynchronize.
 */
export class SlaveSynchronize {
  private readonly config: BrokerConfig
  private readonly deps: SlaveSynchronizeDeps
  private readonly cleaning: QueueCleaning
  private readonly queueStarts: QueueStarts
  private sync: Sync | null = null
  private timer: Timer | null = null
  /** The rest of the POP and transaction progress that the log has caught up with. */
  private merging: Steps | null = null
  private isRunning = false
  private isStopped = false
  /** Why the last round has failed; empty if it has not. */
  failure = ''
  /** Whether a round has fetched every table. Progress may still wait for the log. */
  hasFetched = false
  /** The monotonic time at which the last such round of this session began. */
  fetchedAsOfMs: number = Number.NEGATIVE_INFINITY
  /** The tables have everything that the master had at this monotonic time. */
  completeAsOfMs: number = Number.NEGATIVE_INFINITY

  constructor(config: BrokerConfig, deps: SlaveSynchronizeDeps) {
    this.config = config
    this.deps = deps
    this.cleaning = new QueueCleaning(deps)
    this.queueStarts = new QueueStarts(deps)
  }

  /** Copies the tables of this master from now on. With null, the slave copies none, and drops the answers under way. */
  follow(master: FollowedMaster | null): void {
    const session = this.sync?.session
    const isSame =
      session?.address === master?.address && session?.addressee.storeId === master?.storeId
    if (isSame || this.isStopped) return
    this.endSession()
    if (master === null) return
    this.sync = this.begin(master)
    this.runIn(0)
  }

  /** Skips the pause before the next round. */
  hurry(): void {
    if (this.failure === '') this.runIn(0)
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    const { sync } = this
    sync?.session.end()
    // A slave that is promoted right after its first copy would otherwise deliver all old delayed messages again.
    for (const held of [sync?.delays, sync?.timers, sync?.progress]) held?.applyCaughtUp()
    if (this.merging !== null) runSteps(this.merging)
  }

  private begin(master: FollowedMaster): Sync {
    const { config, deps } = this
    const { address, storeId } = master
    const { brokerClusterName: clusterName, brokerName } = config.values
    const closed = (): void => {
      this.endSession()
      this.follow(master)
    }
    const addressee = { clusterName, brokerName, brokerId: 0, storeId }
    const session = new MasterSession(address, addressee, { peers: deps.peers, closed })
    const tables = new MasterTables(address, {
      client: session,
      clock: deps.clock,
      isOver: () => session.isOver,
    })
    const logEnd = (): number => deps.store.commitLog.confirmed
    return {
      session,
      tables,
      copy: new TableCopy(session, tables, this.cleaning, deps),
      slaveOnly: new SlaveOnlyOffsets(deps),
      reporter: new OffsetReporter(config, {
        ...deps,
        client: session,
        stopped: () => session.isOver,
      }),
      delays: new HeldProgress(logEnd),
      timers: new HeldProgress(logEnd),
      progress: new HeldProgress(logEnd),
    }
  }

  /** Drops the progress that the log has not reached yet: the next master may have other records at those offsets. */
  private endSession(): void {
    const { sync } = this
    if (sync === null) return
    this.sync = null
    this.fetchedAsOfMs = Number.NEGATIVE_INFINITY
    this.timer?.cancel()
    sync.session.end()
    for (const held of [sync.delays, sync.timers, sync.progress]) held.applyCaughtUp()
    this.deps.answering(false, false)
  }

  private runIn(delayMs: number): void {
    const { sync } = this
    if (this.isRunning || this.isStopped || sync === null) return
    this.timer?.cancel()
    this.timer = this.deps.clock.after(delayMs, () => void this.run(sync))
  }

  private async run(sync: Sync): Promise<void> {
    const { tables } = sync
    assert(!this.isRunning, 'rounds must not overlap')
    assert(sync === this.sync && !this.isStopped, 'a round needs the current session')
    this.isRunning = true
    tables.busyMs = 0
    const isDone = await this.round(sync)
    this.isRunning = false
    const { busyMs, isApogee } = tables
    const { haMetadataIntervalMs } = this.config.values
    const isOther = this.sync !== sync
    this.runIn(isOther ? 0 : nextRoundMs({ isDone, isApogee, busyMs }, haMetadataIntervalMs))
  }

  /**
   * Fetches all tables once. Returns false when the master is gone. When it refuses a table, or a table cannot be read, the
   * other tables are still fetched.
   */
  private async round(sync: Sync): Promise<boolean> {
    const { copy, session, tables } = sync
    const startedMs = this.deps.clock.monotonicMs()
    let failure = ''
    // The rest of the progress would bring back offsets that this round deletes.
    if (this.merging !== null) await inSlices(this.deps.clock, this.merging)
    const parts = [
      () => session.open().then(() => copy.fetchDeletions()),
      () => this.syncTopics(sync),
      () => this.queueStarts.copy((topic) => tables.stats(topic), tables.topicsEnd),
      () => copy.copyGroups(),
      () => this.syncOffsets(sync),
      () => this.syncDelays(sync),
      () => this.syncTimers(sync),
      () => copy.copyModes(),
    ]
    for (const apply of parts) {
      try {
        await apply()
      } catch (error) {
        if (session.isOver) return true
        if (isAway(error)) {
          this.deps.answering(false, error.code === RemotingError.TIMEOUT)
          this.report(session, reasonOf(error))
          return false
        }
        failure ||= reasonOf(error)
      }
      if (session.isOver) return true
    }
    assert(sync === this.sync, 'only the current session may complete the tables')
    this.report(session, failure)
    const isApplied = [sync.delays, sync.timers, sync.progress].every((one) => !one.isWaiting)
    this.hasFetched ||= failure === ''
    if (failure === '') this.fetchedAsOfMs = startedMs
    if (failure === '' && isApplied) this.completeAsOfMs = startedMs
    if (this.deps.repairs.isDue && failure === '' && isApplied) await this.deps.repairs.end(true)
    return true
  }

  private async syncTopics({ copy, session }: Sync): Promise<void> {
    await copy.copyTopics()
    if (!session.isOver) this.deps.answering(true, false)
  }

  private async syncDelays({ delays, tables }: Sync): Promise<void> {
    const { replication, schedule } = this.deps
    delays.applyCaughtUp()
    const fetched = await tables.delays()
    if (fetched === null) return
    const { dataVersion, offsetTable } = fetched.table
    delays.offer({
      logEnd: fetched.logEnd ?? replication.status.masterOffset,
      apply: () => {
        schedule.load(offsetTable, dataVersion)
        schedule.onChange()
      },
    })
  }

  private async syncTimers(sync: Sync): Promise<void> {
    const { replication, timers } = this.deps
    sync.timers.applyCaughtUp()
    const fetched = await sync.tables.timers()
    if (fetched === null) return
    const { checkpoint, text } = fetched.table
    timers.keepsWaiting = text !== null
    if (checkpoint === null) return
    sync.timers.offer({
      logEnd: fetched.logEnd ?? replication.status.masterOffset,
      apply: () => timers.follow(text, checkpoint),
    })
  }

  private async syncOffsets(sync: Sync): Promise<void> {
    const { committed, offsets, replication } = this.deps
    const { copy, slaveOnly, session, tables } = sync
    sync.progress.applyCaughtUp()
    if (committed.size > 0) await checkReseededOffsets(this.deps, tables)
    const fetched = await tables.offsets(committed.size > 0 || copy.hasStaleOffsets)
    if (fetched === null) return
    copy.hasStaleOffsets = false
    const { dataVersion, offsetTable } = fetched.table
    const logEnd = fetched.logEnd ?? replication.status.masterOffset
    dropRevivedOffsets(this.deps, offsetTable)
    copy.logSlaveOnly('offsets', await slaveOnly.find(offsetTable))
    if (session.isOver) return
    const { higher, settled } = offsetsToReport(offsetTable, committed.all())
    for (const one of settled) committed.remove(one)
    const reported = await sync.reporter.report(tables.address, higher)
    if (reported.length > 0)
      this.deps.log.info(
        { event: 'ha_offsets_handed_over', count: reported.length },
        'The master has accepted consumer offsets that were committed to this slave',
      )
    if (session.isOver) return
    const kept = await tables.busy(slaveOnly.besides(offsetTable))
    const sources = { master: offsetTable, reported: mergedOffsets(new Map(), reported), kept }
    const progress = await tables.busy(copyOffsets(this.deps, sources))
    if (session.isOver) return
    offsets.load([], dataVersion)
    if (progress.length > 0) sync.progress.offer({ logEnd, apply: () => this.merge(progress) })
  }

  /** Each progress is complete, so it replaces the rest of an earlier one. */
  private merge(progress: readonly LoadedOffsets[]): void {
    const { clock, offsets } = this.deps
    this.merging?.return()
    this.merging = forEachSteps(progress, (entry) => offsets.merge([entry]))
    runInSlices(clock, this.merging, () => {})
  }

  /** Logs each new reason only once, because a master that is away is asked every second. */
  private report({ address: master }: MasterSession, failure: string): void {
    if (failure === this.failure) return
    if (failure === '')
      this.deps.log.info(
        { event: 'ha_table_sync_resumed', master },
        'The slave resumed syncing topics, groups and offsets from its master',
      )
    else
      this.deps.log.warn(
        { event: 'ha_table_sync_failed', master, reason: failure },
        'The slave could not copy topics, groups or offsets from its master; it retries',
      )
    this.failure = failure
  }
}

/**
 * Whether the master did not answer, or another broker did. A refusal is an answer, and so is a response that cannot be
 * read.
 */
function isAway(error: unknown): error is ApogeeError {
  if (!(error instanceof ApogeeError) || error.code === RemotingError.RESPONSE_MALFORMED)
    return false
  return error.code.startsWith('REMOTING_') || error.code.startsWith('BROKER_IDENTITY_')
}

function reasonOf(error: unknown): string {
  const { code, message } = error as Error & { code?: string }
  return code === undefined ? message : `${code}: ${message}`
}
