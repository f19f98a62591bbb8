import { ApogeeError } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import type { HaSlaveStatus } from '@apogee/ha'
import { type Connection, type Logger, type RemotingClient, RemotingError } from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ConsumerOffsetManager, LoadedOffsets } from '../../offset/consumer-offset-manager.ts'
import { offsetEntries } from '../../persist/tables.ts'
import type { ScheduleMessageService } from '../../schedule/schedule-message-service.ts'
import type { BrokerStats } from '../../stats/broker-stats.ts'
import type { MessageRequestModes } from '../../subscription/message-request-modes.ts'
import type { SubscriptionGroupManager } from '../../subscription/subscription-group-manager.ts'
import type { TimerMessageService } from '../../timer/timer-message-service.ts'
import type { DeletedTopics } from '../../topic/deleted-topics.ts'
import type { TopicConfigManager } from '../../topic/topic-config-manager.ts'
import { versionText } from '../../versions/table-version.ts'
import { QueueStarts } from '../queue-starts.ts'
import { mergedOffsets, offsetsToTell } from './core/offset-merge.ts'
import { isProgress } from './core/progress-offsets.ts'
import { nextRoundMs } from './core/round-plan.ts'
import { HeldProgress } from './held-progress.ts'
import { MasterTables } from './master-tables.ts'
import { OffsetTeller } from './offset-teller.ts'
import { QueueCleaning } from './queue-cleaning.ts'
import type { SlaveOffsets } from './slave-offsets.ts'

export interface SlaveSynchronizeDeps {
  client: Pick<RemotingClient, 'invoke' | 'peek'>
  clock: Clock
  log: Logger
  store: MessageStore
  stats: BrokerStats
  topics: TopicConfigManager
  deleted: DeletedTopics
  groups: SubscriptionGroupManager
  modes: MessageRequestModes
  offsets: ConsumerOffsetManager
  schedule: ScheduleMessageService
  timers: TimerMessageService
  /** Offsets that clients committed here and that the master does not have yet. */
  committed: SlaveOffsets
  replication: { readonly status: Pick<HaSlaveStatus, 'masterOffset'> }
  /** Called when the master's main port has answered, or failed to. `isSilent`: a request timed out. */
  answering: (isAnswering: boolean, isSilent: boolean) => void
}

/**
 * Copies the master's topics, groups, consumer offsets, request modes, and the progress of delays and timers to a slave:
 * request codes 21, 201, 43, 45, 60 and 402, one at a time, every haMetadataIntervalMs, or less often when the tables are
 * large. Offsets that clients committed here while the master was away go to the master first (15). Java: SlaveSynchronize.
 */
export class SlaveSynchronize {
  private readonly config: BrokerConfig
  private readonly deps: SlaveSynchronizeDeps
  private readonly cleaning: QueueCleaning
  private readonly queueStarts: QueueStarts
  private tables: MasterTables | null = null
  private timer: Timer | null = null
  private isRunning = false
  private isStopped = false
  private failure = ''
  /** Whether the offsets here still contain some that were committed to this slave in a topic that was deleted. */
  private hasStaleOffsets = false
  /** The connection to the master. When it closes, the master counts as gone. */
  private watched: Connection | null = null
  private readonly teller: OffsetTeller
  private readonly delays: HeldProgress
  private readonly timers: HeldProgress
  private readonly progress: HeldProgress

  constructor(config: BrokerConfig, deps: SlaveSynchronizeDeps) {
    this.config = config
    this.deps = deps
    this.cleaning = new QueueCleaning(deps)
    this.queueStarts = new QueueStarts(deps)
    this.teller = new OffsetTeller(config, { ...deps, stopped: () => this.isStopped })
    const logEnd = (): number => deps.store.commitLog.confirmed
    this.delays = new HeldProgress(logEnd)
    this.timers = new HeldProgress(logEnd)
    this.progress = new HeldProgress(logEnd)
  }

  /** Copies the tables of the master at this address from now on. With null, nothing changes. */
  follow(masterAddr: string | null): void {
    if (masterAddr === null || this.tables?.address === masterAddr || this.isStopped) return
    this.tables = new MasterTables(masterAddr, this.deps)
    this.runIn(0)
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  private runIn(delayMs: number): void {
    if (this.isRunning || this.isStopped) return
    this.timer?.cancel()
    this.timer = this.deps.clock.after(delayMs, () => void this.run())
  }

  private async run(): Promise<void> {
    const tables = this.tables!
    this.isRunning = true
    tables.busyMs = 0
    const isDone = await this.round(tables)
    this.isRunning = false
    const { busyMs, isOurs } = tables
    const { haMetadataIntervalMs } = this.config.values
    const isOther = this.tables !== tables
    this.runIn(isOther ? 0 : nextRoundMs({ isDone, isOurs, busyMs }, haMetadataIntervalMs))
  }

  /**
   * Fetches all tables once. Returns false when the master is gone. When it refuses a table, or a table cannot be read, the
   * other tables are still fetched.
   */
  private async round(tables: MasterTables): Promise<boolean> {
    let failure = ''
    const parts = [
      () => this.takeTopics(tables).then(() => this.copyQueueStarts(tables)),
      () => this.takeGroups(tables),
      () => this.takeOffsets(tables),
      () => this.takeDelays(tables),
      () => this.takeTimers(tables),
      () => this.takeModes(tables),
    ]
    for (const take of parts) {
      if (this.isOver(tables)) return true
      try {
        await take()
      } catch (error) {
        if (isAway(error)) {
          this.gone(tables, error)
          return false
        }
        failure ||= reasonOf(error)
      }
    }
    this.report(failure)
    return true
  }

  /** Whether this slave has stopped, or follows another master by now. */
  private isOver(tables: MasterTables): boolean {
    return this.isStopped || this.tables !== tables
  }

  private async copyQueueStarts(tables: MasterTables): Promise<void> {
    if (this.isOver(tables)) return
    await this.queueStarts.copy(async (topic) => {
      const stats = await tables.stats(topic)
      return this.isOver(tables) ? null : stats
    }, tables.topicsEnd)
  }

  private async takeDelays(tables: MasterTables): Promise<void> {
    const { replication, schedule } = this.deps
    this.delays.settle()
    const fetched = await tables.delays()
    if (fetched === null || this.isOver(tables)) return
    const { dataVersion, offsetTable } = fetched.table
    this.delays.offer({
      logEnd: fetched.logEnd ?? replication.status.masterOffset,
      take: () => {
        schedule.load(offsetTable, dataVersion)
        schedule.onChange()
      },
    })
  }

  private async takeTimers(tables: MasterTables): Promise<void> {
    const { replication, timers } = this.deps
    this.timers.settle()
    const fetched = await tables.timers()
    if (fetched === null || this.isOver(tables)) return
    const { checkpoint, text } = fetched.table
    timers.keepsWaiting = text !== null
    if (checkpoint === null) return
    this.timers.offer({
      logEnd: fetched.logEnd ?? replication.status.masterOffset,
      take: () => timers.follow(text, checkpoint),
    })
  }

  private async takeModes(tables: MasterTables): Promise<void> {
    const modes = await tables.modes()
    if (modes !== null && !this.isOver(tables)) this.deps.modes.replaceAll(modes)
  }

  private async takeTopics(tables: MasterTables): Promise<void> {
    const { committed, deleted, replication, stats, topics } = this.deps
    const heardEnd = replication.status.masterOffset
    const fetched = await tables.topics(versionText(topics.dataVersion))
    if (this.isOver(tables)) return
    this.answered(tables)
    if (fetched === null) {
      await this.cleaning.again()
      return
    }
    const { deletions, logEnd, rows, version } = fetched
    const removed = tables.busy(() => topics.replaceAll(rows.values(), version))
    const end = logEnd ?? heardEnd
    for (const topic of removed) {
      deleted.add(topic, end)
      stats.topicDeleted(topic)
    }
    if (removed.length > 0) this.deps.log.info({ event: 'topics_deleted', topics: removed, end })
    const renewed = this.cleaning.hear(deletions)
    for (const topic of [...removed, ...renewed]) committed.forgetTopic(topic)
    this.hasStaleOffsets ||= removed.length + renewed.length > 0
    for (const topic of renewed) await this.cleaning.renew(topic, deletions.get(topic)!)
    await this.cleaning.clean(end)
  }

  private async takeGroups(tables: MasterTables): Promise<void> {
    const { groups } = this.deps
    const fetched = await tables.groups(versionText(groups.dataVersion))
    if (fetched === null || this.isOver(tables)) return
    const { forbidden, rows, version } = fetched
    tables.busy(() => groups.replaceAll(rows.values(), forbidden, version))
  }

  private async takeOffsets(tables: MasterTables): Promise<void> {
    const { committed, offsets, replication } = this.deps
    this.progress.settle()
    const fetched = await tables.offsets(committed.size > 0 || this.hasStaleOffsets)
    if (fetched === null || this.isOver(tables)) return
    this.hasStaleOffsets = false
    const { dataVersion, offsetTable } = fetched.table
    const logEnd = fetched.logEnd ?? replication.status.masterOffset
    const { higher, settled } = offsetsToTell(offsetTable, committed.all())
    for (const one of settled) committed.settle(one)
    const told = await this.teller.tell(tables.address, higher)
    if (told.length > 0) this.deps.log.info({ event: 'offsets_flowed_back', count: told.length })
    if (this.isOver(tables)) return
    tables.busy(() => {
      // Include what clients committed during the requests.
      const here = [...told, ...committed.all()]
      const entries = offsetEntries(mergedOffsets(offsetTable, here))
      // A group's offset may be ahead of the log here. That is harmless: a broker that becomes the master lowers such
      // offsets to the ends of its queues. Only what `isProgress` names must wait for the log, see HeldProgress.
      const isHeld = (one: LoadedOffsets): boolean => isProgress(one, offsetTable)
      const progress = entries.filter(isHeld)
      const taken = progress.flatMap(({ group, topic }) => offsets.entryOf(group, topic))
      offsets.replaceAll([...entries.filter((one) => !isHeld(one)), ...taken], dataVersion)
      if (progress.length > 0) this.progress.offer({ logEnd, take: () => offsets.merge(progress) })
    })
  }

  private answered(tables: MasterTables): void {
    this.deps.answering(true, false)
    const connection = this.deps.client.peek(tables.address)
    if (connection === null || connection === this.watched) return
    this.watched = connection
    connection.onClose(() => {
      if (this.watched !== connection) return
      this.watched = null
      if (this.isOver(tables)) return
      this.deps.answering(false, false)
      this.runIn(0)
    })
  }

  private gone(tables: MasterTables, error: ApogeeError): void {
    if (this.tables !== tables) return
    this.deps.answering(false, error.code === RemotingError.TIMEOUT)
    this.report(reasonOf(error))
  }

  /** Logs each new reason only once, because a master that is away is asked every second. */
  private report(failure: string): void {
    if (failure === this.failure) return
    const master = this.tables?.address
    if (failure === '') this.deps.log.info({ event: 'metadata_followed', master })
    else this.deps.log.warn({ event: 'metadata_not_followed', master, reason: failure })
    this.failure = failure
  }
}

/** Whether the master did not answer. A refusal is an answer, and so is a response that cannot be read. */
function isAway(error: unknown): error is ApogeeError {
  if (!(error instanceof ApogeeError) || error.code === RemotingError.RESPONSE_MALFORMED)
    return false
  return error.code.startsWith('REMOTING_')
}

function reasonOf(error: unknown): string {
  const { code, message } = error as Error & { code?: string }
  return code === undefined ? message : `${code}: ${message}`
}
