// The broker's side of a backup: tables and a part of the log that fit each other.

import type { UserService } from '@apogee/access'
import { type Clock, type Disk, inSlices, sleep } from '@apogee/env'
import { type BackupOrigin, writeJsonSteps } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { LastBackup } from '../persist/last-backup.ts'
import {
  delayTable,
  deletedTopicTable,
  groupTable,
  modeTable,
  offsetTable,
  type PersistedTable,
  timerTable,
  topicTable,
} from '../persist/tables.ts'
import type { LogBreaks } from '../position/log-breaks.ts'
import type { HaServices } from '../replication/ha-services.ts'
import type { OffsetResets } from '../replication/raft/offset-resets.ts'
import type { MetadataOwners } from '../replication/replica-owners.ts'
import { deletedGroupTable, offsetResetTable } from '../replication/replica-tables.ts'
import type { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import type { StoreIdentity } from '../versions/store-identity.ts'
import { readFile } from './files.ts'
import { ACCESS_TABLE, QUEUES_TABLE, type Table, USERS_TABLE } from './manifest.ts'
import { rehearsalSettings } from './rehearsal-settings.ts'
import { sealSecrets } from './sealed-secrets.ts'

/** Topics and queues that are read before the broker does other work. Each may cost a few reads of the disk. */
const READS_AT_ONCE = 64
/** How long the log may take to confirm what was appended when the tables were read, and how often that is checked. */
const CONFIRM_MS = 10_000
const POLL_MS = 2

export type QueueRow = readonly [topic: string, queueId: number, nextOffset: number]

export interface SnapshotDeps extends MetadataOwners {
  siteFile: { readonly state: { readonly otherSites: readonly string[] } }
  config: BrokerConfig
  store: MessageStore
  ha: HaServices
  identity: StoreIdentity
  users: { readonly service: UserService | null }
  offsetResets: OffsetResets
  lastBackup: LastBackup
  logBreaks: LogBreaks
  schedule: ScheduleMessageService
  timers: TimerMessageService
  clock: Clock
  disk: Disk
}

export interface Snapshot {
  readonly origin: BackupOrigin
  readonly min: number
  readonly end: number
  readonly tables: readonly Table[]
}

/**
 * Reads the tables first, and takes the end of the log after them. So no offset or progress is ahead of the log, and a
 * restore is like a start after a crash: it may deliver again, but skips nothing. The end is confirmed and synced, so
 * neither a failover of a Raft group nor a power cut takes it back. Secrets are sealed with `passwords`. Resolves to the
 * reason when no snapshot can be taken at the moment; rejects with a DiskError.
 */
export async function takeSnapshot(
  deps: SnapshotDeps,
  passwords: readonly string[],
): Promise<Snapshot | string> {
  const { clock, deleted, ha, store } = deps
  const refusal = ha.raft?.refusal() ?? null
  if (refusal !== null) return refusal
  const term = ha.raft?.node.term
  const confirming = ha.raft?.node.confirmLease() ?? null
  if (confirming !== null && !(await confirming)) return 'the leader has no lease'
  const origin = originOf(deps)
  const min = store.minPhysicalOffset
  const deletions = deleted.changes
  const tables = [await queueTable(deps), ...(await secretTables(deps, passwords))]
  for (const table of persistedTables(deps)) tables.push(await encoded(table, clock))
  const end = await confirmedEnd(deps)
  if (end === null) return 'the end of the commit log is not confirmed and synced'
  if (ha.raft !== null && (ha.raft.node.term !== term || !ha.raft.node.isLeading)) {
    return 'the broker is no longer the leader'
  }
  // The tables would give the offsets of a deleted topic to a new one of its name.
  return deleted.changes === deletions
    ? { origin, min, end, tables }
    : 'a topic was deleted, or the record of a deletion has expired'
}

function originOf(deps: SnapshotDeps): BackupOrigin {
  const { clock, config, groups, identity, logBreaks, topics, users } = deps
  const { values } = config
  return {
    clusterName: values.brokerClusterName,
    brokerName: values.brokerName,
    replicaSetId: identity.replicaSetId ?? identity.storeId,
    mappedFileSizeCommitLog: values.mappedFileSizeCommitLog,
    mappedFileSizeConsumeQueue: values.mappedFileSizeConsumeQueue,
    messageDelayLevel: values.messageDelayLevel,
    takenAtMs: clock.wallMs(),
    restoredAtMs: logBreaks.all.findLast(({ isRestore }) => isRestore)?.atMs,
    topics: topics.size,
    groups: groups.size,
    hasUsers: users.service !== null,
    otherSite: deps.siteFile.state.otherSites[0],
    settings: rehearsalSettings(config.dump()),
  }
}

/** The tables that belong to the messages. Those about replicas, locks and the store's own identity are left out. */
function persistedTables(deps: SnapshotDeps): PersistedTable[] {
  return [
    delayTable(deps.schedule),
    timerTable(deps.timers),
    deps.logBreaks,
    offsetTable(deps.offsets),
    offsetResetTable(deps.offsetResets),
    modeTable(deps.modes),
    deletedGroupTable(deps.deletedGroups),
    groupTable(deps.groups),
    deletedTopicTable(deps.deleted),
    topicTable(deps.topics),
  ]
}

async function encoded(table: PersistedTable, clock: Clock): Promise<Table> {
  await nextTurn(clock)
  const text = table.encodeInSteps ? await inSlices(clock, table.encodeInSteps()) : table.encode()
  const bytes = typeof text === 'string' ? Buffer.from(text) : Buffer.concat(text)
  return { name: `config/${table.name}.json`, bytes }
}

/** Lists the ends of the queues, because the log does not tell them for queues whose messages have all expired. */
async function queueTable({ clock, store }: SnapshotDeps): Promise<Table> {
  const rows: QueueRow[] = []
  let reads = 0
  for (const topic of store.topicNames()) {
    if (++reads % READS_AT_ONCE === 0) await nextTurn(clock)
    for (const queueId of store.queuesOf(topic)) {
      if (++reads % READS_AT_ONCE === 0) await nextTurn(clock)
      const nextOffset = store.maxOffset(topic, queueId)
      if (nextOffset > 0) rows.push([topic, queueId, nextOffset])
    }
  }
  const pieces: Buffer[] = []
  const emit = (piece: string): number => pieces.push(Buffer.from(piece))
  await inSlices(clock, writeJsonSteps(rows, 'standard', emit))
  return { name: QUEUES_TABLE, bytes: Buffer.concat(pieces) }
}

/** Without access control anybody may ask for a backup, so it has no secrets, even if the store has old ones. */
async function secretTables(
  { config, disk, users }: SnapshotDeps,
  passwords: readonly string[],
): Promise<Table[]> {
  if (users.service === null) return []
  const error = await users.service.save()
  if (error !== null) throw error
  const secrets: Table[] = []
  for (const name of [USERS_TABLE, ACCESS_TABLE]) {
    const bytes = await readFile(disk, `${config.values.storePathRootDir}/${name}`)
    if (bytes !== null) secrets.push({ name, bytes })
  }
  return sealSecrets(secrets, passwords)
}

/** Resolves to an offset behind everything that is appended now; null when the log does not get there in time. */
async function confirmedEnd({ clock, store }: SnapshotDeps): Promise<number | null> {
  const log = store.commitLog
  const target = log.appended
  const limitMs = clock.monotonicMs() + CONFIRM_MS
  // A full device takes back the records that it has refused.
  while (store.watermarks.dispatched < Math.min(target, log.appended)) {
    if (clock.monotonicMs() > limitMs) return null
    await sleep(clock, POLL_MS)
  }
  const end = store.watermarks.dispatched
  const isDurable = await new Promise<boolean>((resolve) => store.whenDurable(resolve))
  return isDurable ? end : null
}

function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.soon(resolve))
}
