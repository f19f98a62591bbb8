import type { Logger } from '@apogee/base'
import type {
  ConsumerOffsetSerializeWrapper,
  SubscriptionGroupConfig,
  TopicConfig,
} from '@apogee/protocol'
import { appliedFences, appliedFencesIn } from '../offset/applied-fences.ts'
import type { LoadedOffsets } from '../offset/consumer-offset-manager.ts'
import type { TableRepairs } from '../persist/table-repairs.ts'
import { offsetEntries } from '../persist/tables.ts'
import type { LogBreaks } from '../position/log-breaks.ts'
import type { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import type { DataVersionFields } from '../versions/data-version.ts'
import type { DeletionRecords } from './deletion-records.ts'
import { QueueStarts } from './queue-starts.ts'
import type { ReplicaOwners } from './replica-owners.ts'
import { dropRevivedOffsets } from './revived-offsets.ts'
import type { FetchedTable, MasterTables } from './slave/master-tables.ts'
import { type Merge, mergeProgress, missedRewind } from './tail-recovery-progress.ts'

export interface TailRecoveryOwners extends ReplicaOwners {
  log: Logger
  schedule: ScheduleMessageService
  timers: TimerMessageService
  /** The slave's rows replace those of a table whose file was damaged. */
  repairs: TableRepairs
  logBreaks: LogBreaks
}

export interface SlaveTables {
  readonly tables: MasterTables
  /** False for earlier versions. */
  readonly hasDeletionRecords: boolean
}

/**
 * How the master's tables stand to the slave's, by the evidence of the logs.
 *
 * - `equal`: the logs were equal. Only the versions of the tables can show that the master is older.
 * - `lost-end`: a power cut took the end of the log. Offsets and progress may be older, but topics and groups were synced.
 * - `older`: the master's store is a backup, or is empty.
 * - `expired`: like `older`, and retention has deleted the log in between, with the records of its deletions.
 * - `replaced`: an operator has chosen the slave's side.
 */
export type TableStanding = 'equal' | 'lost-end' | 'older' | 'expired' | 'replaced'

/**
 * Gives a starting master what the tables of a slave have and its own lack. The master's log must equal the slave's, since
 * progress counts records of the log. `loaded` is the version of the topics in the master's file. Resolves to false when
 * the master was not older. Rejects as MasterTables does; a second call, with a new MasterTables, completes the work.
 */
export async function recoverTablesFromSlave(
  owners: TailRecoveryOwners,
  { tables: slave, hasDeletionRecords }: SlaveTables,
  standing: TableStanding,
  loaded: DataVersionFields,
): Promise<boolean> {
  const records = hasDeletionRecords ? await slave.deletionRecords() : null
  const topics = (await slave.topics(''))!
  const groups = (await slave.groups(''))!
  // A former master that is a slave now may have a longer log, but the tables of its successor are the later ones.
  const isCurrent = topics.version.stateVersion >= loaded.stateVersion
  const isOlder = (standing === 'older' || standing === 'expired') && isCurrent
  const isReplaced =
    standing === 'replaced' || (standing === 'expired' && !isNewer(loaded, topics.version))
  const slaveWins = isReplaced || isOlder || isNewer(topics.version, loaded)
  const lacks = (...names: string[]): boolean => names.some((name) => owners.repairs.has(name))
  const lacksGroups = lacks('subscriptionGroup', 'deletedGroups')
  if (slaveWins || lacksGroups || isNewer(groups.version, owners.groups.dataVersion)) {
    mergeGroups(owners, groups, records?.groups ?? new Map(), isReplaced)
  } else if (standing === 'equal') return false
  owners.repairs.keepEdits()
  const deletions = records?.topics ?? topics.deletions
  // A promoted slave has the newer tables, but has not seen the deletions in the tail that it has just recovered.
  if (slaveWins || lacks('topics') || standing === 'older')
    applyDeletions(owners, { ...topics, deletions })
  mergeTopics(owners, topics, slaveWins || lacks('topics'), isReplaced)
  if (isNewer(topics.version, loaded)) dropRevivedTopics(owners, { ...topics, deletions })
  if (lacks('deletedTopics')) restoreDeletions(owners, deletions)
  // After a deletion of which the slave has not heard, its offsets count messages of the deleted topic.
  const isStale = (topic: string): boolean =>
    !slaveWins && (owners.deleted.endOf(topic) ?? -1) > (deletions.get(topic) ?? -1)
  const { table } = (await slave.offsets(true))!
  const version = table.dataVersion
  const isBehind = version !== null && isNewer(owners.offsets.dataVersion, version)
  const rewoundTo = isBehind
    ? missedRewind(owners.logBreaks.all, version.timestamp, isReplaced)
    : null
  const merge = { isReplaced, rewoundTo }
  mergeOffsets(owners, table, merge, isStale)
  await mergeProgress(owners, slave, merge)
  const modes = slaveWins || lacks('messageRequestMode') ? await slave.modes() : null
  if (modes !== null) owners.modes.replaceAll(modes)
  const starts = new QueueStarts(owners)
  while (!(await starts.copy((topic) => slave.stats(topic), owners.store.maxPhysicalOffset))) {
    // Each call copies some of the topics.
  }
  return true
}

/** The master's table can be older than its own record of a deletion, which `mergeTopics` then does not apply again. */
function dropRevivedTopics(
  { topics }: TailRecoveryOwners,
  { deletions, rows }: FetchedTable<TopicConfig>,
): void {
  topics.delete([...deletions.keys()].filter((name) => !rows.has(name)))
}

function restoreDeletions(
  { deleted }: TailRecoveryOwners,
  deletions: DeletionRecords['topics'],
): void {
  for (const [topic, end] of deletions)
    if (end > (deleted.endOf(topic) ?? -1)) deleted.add(topic, end)
}

function isNewer(version: DataVersionFields, than: DataVersionFields): boolean {
  if (version.stateVersion !== than.stateVersion) return version.stateVersion > than.stateVersion
  return version.counter > than.counter && version.timestamp >= than.timestamp
}

function mergeGroups(
  { deletedGroups, groups, offsets }: TailRecoveryOwners,
  { forbidden, rows, version }: FetchedTable<SubscriptionGroupConfig>,
  deletions: DeletionRecords['groups'],
  isReplaced: boolean,
): void {
  const isOutdated = isNewer(version, groups.dataVersion)
  for (const [group, deletion] of deletions) {
    const news = deletedGroups.merge(group, deletion)
    if (news.group || (isOutdated && !rows.has(group))) groups.delete(group)
    if (news.offsets) offsets.removeOffset(group)
  }
  if (isReplaced) {
    groups.clear()
    groups.dataVersion.assign(version)
  }
  const own = [...groups.allForbidden()].filter(([group]) => !rows.has(group))
  groups.take(rows.values(), new Map([...own, ...forbidden]))
}

function applyDeletions(
  { deleted, offsets, topics }: TailRecoveryOwners,
  { deletions, rows }: FetchedTable<TopicConfig>,
): void {
  for (const [topic, end] of deletions) {
    if (end <= (deleted.endOf(topic) ?? -1)) continue
    deleted.add(topic, end)
    offsets.cleanOffsetByTopic(topic)
    if (!rows.has(topic)) topics.delete([topic])
  }
}

/** A topic that the slave lacks stays, unless the slave knows of its deletion or an operator has chosen the slave. */
function mergeTopics(
  { deleted, topics }: TailRecoveryOwners,
  { rows, version }: FetchedTable<TopicConfig>,
  slaveWins: boolean,
  isReplaced: boolean,
): void {
  if (isReplaced) {
    const names = [...topics.all()].map(({ topicName }) => topicName)
    topics.delete(names.filter((name) => !rows.has(name) && !topics.isSystemTopic(name)))
  }
  const isLacking = ({ topicName }: TopicConfig): boolean =>
    topics.select(topicName) === undefined && deleted.endOf(topicName) === undefined
  topics.applyTopics([...rows.values()].filter((row) => slaveWins || isLacking(row)))
  // NameServers refuse a master whose state version is below that of another one, such as a master that was replaced.
  const { dataVersion } = topics
  dataVersion.stateVersion = Math.max(dataVersion.stateVersion, version.stateVersion)
  dataVersion.counter = Math.max(dataVersion.counter, version.counter)
  topics.touch()
}

function mergeOffsets(
  owners: TailRecoveryOwners,
  { dataVersion, offsetTable }: ConsumerOffsetSerializeWrapper,
  { isReplaced, rewoundTo }: Merge,
  isStale: (topic: string) => boolean,
): void {
  const { logBreaks, offsets, repairs } = owners
  const entries = offsetEntries(offsetTable)
  if (isReplaced)
    return offsets.replaceAll(rewoundTo === null ? entries : atMostOwn(owners, entries), null)
  // The table of a slave that was down would undo the resets and deletions since then.
  const lead = appliedFences(offsets) - appliedFencesIn(offsetTable)
  if (lead > 0 || (lead === 0 && rewoundTo !== null)) return
  const isLater = lead === 0 && dataVersion !== null && isNewer(offsets.dataVersion, dataVersion)
  // The merge adopts the slave's count of applied fences, so startup will not repeat the deletions that the master's offset
  // table lacks. The offsets of deleted topics and groups must therefore be dropped here.
  const isSuspect = repairs.has('consumerOffset') || !offsets.isHandWritten
  if (!isLater) dropRevivedOffsets(owners, offsetTable, isSuspect)
  // An older version of the table may miss a later commit that lowered an offset.
  const isDamaged = repairs.has('consumerOffset') && !isLater
  const higher = entries.flatMap(({ group, offsets: theirs, topic }) => {
    if (isStale(topic)) return []
    const own = new Map(isDamaged ? [] : offsets.entryOf(group, topic)[0]?.offsets)
    // A consumer that has missed a rewind may have committed to the slave. Do not merge that offset: the slave hands it
    // over later, and the master checks it then.
    const isRewound = (queueId: number): boolean =>
      own.has(queueId) && logBreaks.awaitsRewind(topic, group, queueId)
    const ahead = [...theirs].filter(
      ([queueId, offset]) => offset > (own.get(queueId) ?? -1) && !isRewound(queueId),
    )
    return [{ group, topic, offsets: ahead }]
  })
  offsets.merge(higher)
}

function atMostOwn({ offsets }: TailRecoveryOwners, entries: LoadedOffsets[]): LoadedOffsets[] {
  return entries.map(({ group, offsets: theirs, topic }) => {
    const own = new Map(offsets.entryOf(group, topic)[0]?.offsets)
    const lower = Array.from(
      theirs,
      ([queueId, offset]) => [queueId, Math.min(offset, own.get(queueId) ?? offset)] as const,
    )
    return { group, topic, offsets: lower }
  })
}
