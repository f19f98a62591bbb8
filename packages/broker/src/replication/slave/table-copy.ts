import { forEachSteps, inBatches, type Logger, type Steps } from '@apogee/base'
import type { HaSlaveStatus } from '@apogee/ha'
import type {
  MessageRequestModeSerializeWrapper,
  SetMessageRequestModeRequestBody,
  SubscriptionGroupConfig,
} from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { TableFile } from '../../persist/table-file.ts'
import type { TableRepairs } from '../../persist/table-repairs.ts'
import type { BrokerStats } from '../../stats/broker-stats.ts'
import type { GroupDeletion } from '../../subscription/deleted-groups.ts'
import type { RetryOwners } from '../../topic/retry-owners.ts'
import { holdsFrom } from '../../topic/topic-recovery.ts'
import { versionText } from '../../versions/table-version.ts'
import type { MetadataOwners } from '../replica-owners.ts'
import { ListedNames } from './core/listed-names.ts'
import type { LoggedDeletions } from './logged-deletions.ts'
import type { MasterSession } from './master-session.ts'
import type { FetchedTable, MasterTables } from './master-tables.ts'
import type { QueueCleaning } from './queue-cleaning.ts'
import type { SlaveOffsets } from './slave-offsets.ts'

/** Most names in one line of the log. */
const NAMED_MAX = 20
const BATCH_ROWS = 100

export interface TableCopyDeps extends MetadataOwners {
  log: Logger
  store: MessageStore
  stats: BrokerStats
  loggedDeletions: LoggedDeletions
  retryOwners: RetryOwners
  repairs: Pick<TableRepairs, 'has'>
  /** Offsets that clients committed here and that the master does not have yet. */
  committed: SlaveOffsets
  files: { readonly offsets: Pick<TableFile, 'saveSoon'> }
  replication: { readonly status: Pick<HaSlaveStatus, 'masterOffset'> }
}

/**
 * Copies the topics, groups and request modes of a master during one session.
 *
 * Absence is no evidence of deletion, because a master can have lost its tables or have older ones. A slave deletes a topic
 * or a group only when the master has recorded the deletion, or has listed the name and then dropped it in this session.
 * Apache's master records nothing, so deletions that happen while its slave is away do not reach the slave.
 */
export class TableCopy {
  /** Whether offsets were removed here, so that the master's must be fetched even if they have not changed. */
  hasStaleOffsets = false
  private readonly session: MasterSession
  private readonly tables: MasterTables
  private readonly cleaning: QueueCleaning
  private readonly deps: TableCopyDeps
  private readonly listedTopics = new ListedNames()
  private readonly listedGroups = new ListedNames()
  /** Recorded deletions that wait for the next table, which tells whether their names are in use again. */
  private readonly topicRecords = new Map<string, number>()
  private readonly groupRecords = new Map<string, GroupDeletion>()
  /** The retry topics of groups whose deletion is in the log. Those that the master still lists may have other owners. */
  private readonly retryRecords = new Map<string, number>()
  /** Topics that the master has dropped without telling where its log ended. More of their records may arrive. */
  private readonly unbounded = new Set<string>()
  /** The names that the log has reported last, by table. */
  private readonly reported = new Map<string, string>()

  constructor(
    session: MasterSession,
    tables: MasterTables,
    cleaning: QueueCleaning,
    deps: TableCopyDeps,
  ) {
    this.session = session
    this.tables = tables
    this.cleaning = cleaning
    this.deps = deps
  }

  /** Must run before the tables are fetched: a name that is recorded and then listed was created again. */
  async fetchDeletions(): Promise<void> {
    if (!this.session.hasDeletionRecords) return
    await this.tables.busy(this.takeLogged())
    const records = await this.tables.deletionRecords()
    if (records === null) return
    this.deps.deletedGroups.atMaster = records.groups
    const { groupRecords, tables, topicRecords } = this
    await tables.busy(forEachSteps(records.topics, (entry) => topicRecords.set(...entry)))
    await tables.busy(forEachSteps(records.groups, (entry) => groupRecords.set(...entry)))
  }

  /** Treats the deletions in the slave's own log like records of the master, until the tables have them. */
  private *takeLogged(): Steps {
    const { groupRecords, retryRecords, topicRecords } = this
    const { deleted, loggedDeletions: logged, retryOwners } = this.deps
    for (const [topic, end] of logged.topics) {
      if (end <= deleted.voidsBelow(topic)) logged.topics.delete(topic)
      else if (!topicRecords.has(topic)) topicRecords.set(topic, end)
      yield
    }
    for (const [group, { deletion, position }] of logged.groups) {
      if (!logged.dropIfApplied(group) && !groupRecords.has(group)) {
        groupRecords.set(group, deletion)
        for (const { config } of retryOwners.ofGroup(group))
          retryRecords.set(config.topicName, position)
      }
      yield
    }
  }

  async copyTopics(): Promise<void> {
    const { cleaning, listedTopics, retryRecords, tables, topicRecords } = this
    const { deleted, loggedDeletions, replication, topics } = this.deps
    const heardEnd = replication.status.masterOffset
    const isWanted = listedTopics.isFirst || topicRecords.size > 0 || retryRecords.size > 0
    const fetched = await tables.topics(isWanted ? '' : versionText(topics.dataVersion))
    if (fetched === null) return await cleaning.again()
    const { deletions, logEnd, rows, version } = fetched
    const ends = new Map([...topicRecords, ...deletions])
    await tables.busy(
      inBatches(rows.values(), BATCH_ROWS, (batch) => topics.applyTopics(batch), BATCH_ROWS),
    )
    const dropped = await tables.busy(listedTopics.next(rows, version))
    const unlisted = await tables.busy(unlistedIn(topics.all(), 'topicName', rows))
    const gone = await this.recordedAsGone(new Map([...retryRecords, ...ends]), rows)
    if (this.session.isOver) return
    for (const [topic, end] of topicRecords) {
      if (loggedDeletions.topics.get(topic) === end) loggedDeletions.topics.delete(topic)
    }
    topicRecords.clear()
    retryRecords.clear()
    for (const topic of dropped) {
      if (topics.isSystemTopic(topic)) continue
      gone.set(topic, logEnd ?? heardEnd)
      if (logEnd === null) this.unbounded.add(topic)
    }
    for (const [topic, end] of gone) if (end > (deleted.endOf(topic) ?? -1)) deleted.add(topic, end)
    this.extendUnbounded(rows, heardEnd)
    const slaveOnly = unlisted.filter((name) => !gone.has(name) && !topics.isSystemTopic(name))
    const removed = topics.endCopy(gone.keys(), version)
    const renewed = cleaning.recordDeletions(
      new Map([...ends].filter(([topic]) => rows.has(topic))),
    )
    this.forgetTopics([...gone.keys(), ...renewed], removed, logEnd ?? heardEnd)
    this.logSlaveOnly('topics', slaveOnly)
    for (const topic of renewed) await cleaning.renew(topic, ends.get(topic)!)
    await cleaning.clean()
  }

  async copyGroups(): Promise<void> {
    const { groupRecords, listedGroups, tables } = this
    const { groups } = this.deps
    const isWanted = listedGroups.isFirst || groupRecords.size > 0
    const fetched = await tables.groups(isWanted ? '' : versionText(groups.dataVersion))
    if (fetched === null) return
    await tables.busy(this.takeGroups(fetched))
  }

  private *takeGroups({ forbidden, rows, version }: FetchedTable<SubscriptionGroupConfig>): Steps {
    const { groupRecords, listedGroups, tables } = this
    const { committed, deletedGroups, groups, loggedDeletions, modes, offsets } = this.deps
    const gone = yield* listedGroups.next(rows, version)
    // The earlier version that replaces a damaged table can predate a known deletion.
    const isOutdated = this.deps.repairs.has('subscriptionGroup')
    for (const [group, deletion] of groupRecords) {
      yield
      const news = deletedGroups.merge(group, deletion)
      loggedDeletions.dropIfApplied(group)
      if ((news.group || isOutdated) && !rows.has(group)) groups.delete(group)
      if (news.group) {
        modes.forgetGroups([group])
        tables.forgetModes()
      }
      if (!news.offsets) continue
      offsets.removeOffset(group)
      committed.forgetGroup(group)
      this.offsetsRemoved()
    }
    groupRecords.clear()
    for (const group of gone) {
      groups.delete(group)
      yield
    }
    yield* inBatches(rows.values(), BATCH_ROWS, (batch) => groups.take(batch, null), BATCH_ROWS)
    const slaveOnly = new Set(yield* unlistedIn(groups.all(), 'groupName', rows))
    const slaveOnlyBits = [...groups.allForbidden()].filter(([group]) => slaveOnly.has(group))
    groups.endCopy(new Map([...forbidden, ...slaveOnlyBits]), version)
    this.logSlaveOnly('groups', [...slaveOnly])
  }

  /** Request modes are deleted only with their topic or group, so the slave keeps all that the master lacks. */
  async copyModes(): Promise<void> {
    const { modes } = this.deps
    const fetched = await this.tables.modes()
    if (fetched === null) return
    await this.tables.busy(
      inBatches(modesIn(fetched), BATCH_ROWS, (batch) => modes.merge(batch), BATCH_ROWS),
    )
  }

  /** Logs the names of a table that only this slave has, unless it has just logged the same ones. */
  logSlaveOnly(table: 'topics' | 'groups' | 'offsets', names: readonly string[]): void {
    const named = names.slice(0, NAMED_MAX)
    const key = `${names.length} ${named.join()}`
    const isNews = names.length > 0 && this.reported.get(table) !== key
    this.reported.set(table, key)
    if (!isNews) return
    const { address: master } = this.session
    this.deps.log.warn(
      { event: 'ha_slave_only_entries', table, count: names.length, names: named, master },
      'The slave has topics, groups or offsets that its master lacks and has not recorded as deleted; the slave keeps them',
    )
  }

  /** Returns the recorded topics that the master lacks, except those with later messages: these were created again. */
  private async recordedAsGone(
    ends: ReadonlyMap<string, number>,
    rows: ReadonlyMap<string, unknown>,
  ): Promise<Map<string, number>> {
    const { store, topics } = this.deps
    const gone = new Map<string, number>()
    const stored = store.topicNames()
    for (const [topic, end] of ends) {
      if (rows.has(topic) || topics.isSystemTopic(topic)) continue
      if (!stored.has(topic) || !(await holdsFrom(store, topic, end))) gone.set(topic, end)
    }
    return gone
  }

  /** Counts all records up to `heardEnd` among those of the deleted topics, as long as the master lacks these topics. */
  private extendUnbounded(rows: ReadonlyMap<string, unknown>, heardEnd: number): void {
    const { deleted, store } = this.deps
    for (const topic of this.unbounded) {
      if (rows.has(topic) || deleted.endOf(topic) === undefined) this.unbounded.delete(topic)
      else if (store.queuesOf(topic).length > 0) deleted.add(topic, heardEnd)
    }
  }

  /** Removes what depends on deleted topics. Their offsets would skip messages of new topics with the same names. */
  private forgetTopics(names: readonly string[], removed: readonly string[], end: number): void {
    const { committed, log, modes, offsets, stats } = this.deps
    if (names.length === 0) return
    for (const topic of names) {
      offsets.cleanOffsetByTopic(topic)
      committed.forgetTopic(topic)
    }
    this.offsetsRemoved()
    modes.forget(names)
    this.tables.forgetModes()
    for (const topic of removed) stats.topicDeleted(topic)
    if (removed.length > 0)
      log.info(
        { event: 'ha_topics_deleted', topics: removed, end },
        'The slave has deleted topics that were deleted on its master',
      )
  }

  private offsetsRemoved(): void {
    this.hasStaleOffsets = true
    // A deletion is news only once, so a restart must not bring the offsets back. The file logs and repeats a failed write.
    void this.deps.files.offsets.saveSoon()
  }
}

/** Returns the names of the slave's rows that the master's table lacks. */
function* unlistedIn<Name extends string>(
  own: Iterable<Record<Name, string>>,
  name: Name,
  listed: ReadonlyMap<string, unknown>,
): Steps<string[]> {
  const names: string[] = []
  for (const row of own) {
    if (!listed.has(row[name])) names.push(row[name])
    yield
  }
  return names
}

function* modesIn(
  table: MessageRequestModeSerializeWrapper,
): Generator<SetMessageRequestModeRequestBody> {
  for (const byGroup of table.messageRequestModeMap.values()) yield* byGroup.values()
}
