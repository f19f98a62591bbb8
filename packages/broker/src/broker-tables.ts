// The tables of the broker, which are files in the folder config/ of the store. This file says when each of them is saved.

import { assert, type Logger } from '@apogee/base'
import type { Clock, Disk } from '@apogee/env'
import type { ConfigFile, MessageStore } from '@apogee/store'
import type { BrokerConfig } from './config/broker-config.ts'
import { isStoreFile } from './handover/store-files.ts'
import { offsetSaveDelayMs } from './offset/save-delay.ts'
import { damagePolicy, type RepairRole } from './persist/damage-policy.ts'
import { isHandWritten } from './persist/hand-written-offsets.ts'
import type { LastBackup } from './persist/last-backup.ts'
import { isLeftBehind } from './persist/left-behind.ts'
import { type Ready, TableFile } from './persist/table-file.ts'
import type { TableRepairs } from './persist/table-repairs.ts'
import {
  delayTable,
  deletedTopicTable,
  groupTable,
  modeTable,
  offsetTable,
  type PersistedTable,
  timerTable,
  topicTable,
} from './persist/tables.ts'
import type { LogBreaks } from './position/log-breaks.ts'
import type { LockOwners } from './replication/raft/lock-owners.ts'
import type { OffsetResets } from './replication/raft/offset-resets.ts'
import type { MetadataOwners } from './replication/replica-owners.ts'
import type { ReplicaState } from './replication/replica-state.ts'
import {
  deletedGroupTable,
  identityTable,
  lockOwnerTable,
  offsetResetTable,
  replicaStateTable,
  slaveOffsetTable,
} from './replication/replica-tables.ts'
import type { SlaveOffsets } from './replication/slave/slave-offsets.ts'
import type { ScheduleMessageService } from './schedule/schedule-message-service.ts'
import type { TimerMessageService } from './timer/timer-message-service.ts'
import type { StoreIdentity } from './versions/store-identity.ts'

/** The parts of a broker whose content is saved in a table each, and that need no store. */
export interface TableOwners extends MetadataOwners {
  slaveOffsets: SlaveOffsets
  lastBackup: LastBackup
  logBreaks: LogBreaks
  lockOwners: LockOwners
  offsetResets: OffsetResets
  replicaState: ReplicaState
  identity: StoreIdentity
}

interface AllOwners extends TableOwners {
  schedule: ScheduleMessageService
  timers: TimerMessageService
}

/** The file of each table, under the name of the table's owner. */
export type TableFiles = Readonly<Record<keyof AllOwners, TableFile>>

/** How the content of one owner is saved. */
interface Table<Owner> {
  /** The name and the format of the file. */
  readonly format: (owner: Owner) => PersistedTable
  /** Whether the table is discarded when a restore has left it behind, because it would skip restored messages. */
  readonly isProgress?: true
  /** Called after the load, before the first save. */
  readonly loaded?: (owner: Owner, file: ConfigFile, disk: Disk) => void
  /** Makes the owner call `changed` after each change. */
  readonly watch: (owner: Owner, changed: () => void, file: ConfigFile) => void
  /** How long a change may stay unsaved. By default, each change is saved at once. */
  readonly delayMs?: (config: BrokerConfig, owner: Owner) => number
  /**
   * The state that the log must reach before the table is saved. `durable` is for progress: a power cut must not leave it
   * ahead of the messages that it counts. `committed` is for changes that a Raft group replicates.
   */
  readonly after?: 'durable' | 'committed'
}

const byListener = (owner: { onChange(listener: () => void): void }, changed: () => void): void =>
  owner.onChange(changed)

const byProperty = (owner: { onChange: () => void }, changed: () => void): void => {
  owner.onChange = changed
}

/** A stopping master raises only the version of its topics, which is no reason to replace an edit. */
const watchTopics: Table<AllOwners['topics']>['watch'] = (topics, changed, file) =>
  topics.onChange(({ isTouch }) => {
    if (isTouch !== true || !file.isForeign) changed()
  })

const OFFSETS = {
  watch: byProperty,
  delayMs: ({ values }: BrokerConfig) => values.flushConsumerOffsetInterval,
}
const DELAYS = {
  watch: byProperty,
  delayMs: ({ values }: BrokerConfig) => values.flushDelayOffsetInterval,
}

/**
 * All tables, in the order in which a stopping broker writes them. Topics come last: when a crash interrupts the writing, a
 * deleted topic that topics.json has dropped is already in deletedTopics.json, and recovery does not make it again.
 */
const TABLES: { readonly [Name in keyof AllOwners]: Table<AllOwners[Name]> } = {
  schedule: { format: delayTable, isProgress: true, ...DELAYS, after: 'durable' },
  timers: { format: timerTable, isProgress: true, ...DELAYS, after: 'durable' },
  slaveOffsets: { format: slaveOffsetTable, isProgress: true, ...OFFSETS },
  offsets: {
    format: offsetTable,
    loaded: (offsets, file, disk) => {
      offsets.isHandWritten = isHandWritten(offsets, file, disk)
    },
    watch: byProperty,
    delayMs: ({ values }, { size }) => offsetSaveDelayMs(values, size),
    after: 'durable',
  },
  lockOwners: { format: lockOwnerTable, ...OFFSETS },
  offsetResets: { format: offsetResetTable, isProgress: true, ...OFFSETS },
  lastBackup: { format: (table) => table, watch: byProperty },
  logBreaks: {
    format: (table) => table,
    // An older copy has replaced the file. The newer one may have recorded a loss for which consumers still need a rewind.
    loaded: (breaks, { outcome }) => {
      if (outcome?.state === 'reverted') breaks.markLoss()
    },
    watch: byProperty,
  },
  replicaState: { format: replicaStateTable, watch: byProperty },
  identity: { format: identityTable, watch: byProperty },
  modes: { format: modeTable, watch: byListener, after: 'committed' },
  deletedGroups: { format: deletedGroupTable, watch: byProperty },
  groups: { format: groupTable, watch: byListener, after: 'committed' },
  deleted: { format: deletedTopicTable, watch: byProperty },
  topics: { format: topicTable, watch: watchTopics, after: 'committed' },
}

const NAMES = Object.keys(TABLES) as (keyof AllOwners)[]

export interface TableDeps {
  config: BrokerConfig
  clock: Clock
  disk: Disk
  log: Logger
  store: MessageStore
  /** Calls back when the Raft group has committed what the tables say; outside of a group, at once. */
  committed: Ready
  repairRole: RepairRole
  repairs: TableRepairs
}

/** Loads one table into its owner. From then on, the table is saved after each change. */
export function loadTable<Name extends keyof AllOwners>(
  name: Name,
  owner: AllOwners[Name],
  { clock, committed, config, disk, log, repairRole, repairs, store }: TableDeps,
): TableFile {
  const { after, delayMs, format, isProgress, loaded, watch } = TABLES[name]
  const table = format(owner)
  assert(isStoreFile(`config/${table.name}.json`), 'the table is not in STORE_FILES', table.name)
  const onError = (error: Error): void => {
    log.error(
      { event: 'table_file_failed', table: table.name, err: error },
      'A table file in config/ could not be written, or was corrupt and its .bak copy was loaded',
    )
  }
  const file = store.configFile(table.name, onError, damagePolicy(table.name, repairRole))
  const durable: Ready = (done) => store.whenDurable(done)
  const ready = after && { ready: { committed, durable }[after] }
  const currentDelayMs = (): number => delayMs?.(config, owner) ?? 0
  const tableFile = new TableFile(table, file, currentDelayMs, { clock, log, ...ready })
  const isDiscarded =
    isProgress && isLeftBehind(file.path, store.configChecksums, { ...store.options, disk })
  if (isDiscarded) file.load(String)
  else tableFile.load()
  loaded?.(owner, file, disk)
  watch(owner, tableFile.changed, file)
  repairs.add({ file, table: tableFile })
  if (isDiscarded) repairs.replace(table.name)
  file.rewrite = () => {
    tableFile.changed()
    return tableFile.saveSoon()
  }
  return tableFile
}

/** Loads all tables but those in `loaded`, which the store has needed when it opened. */
export function loadTables(
  owners: AllOwners,
  loaded: Partial<TableFiles>,
  deps: TableDeps,
): TableFiles {
  const files = NAMES.map((name) => [name, loaded[name] ?? loadTable(name, owners[name], deps)])
  owners.topics.onChange(({ deleted }) => owners.modes.forget(deleted))
  owners.groups.onChange(({ deleted = [] }) => owners.modes.forgetGroups(deleted))
  return Object.fromEntries(files) as TableFiles
}

/** Writes the unsaved changes of one table after the other. Returns an error for each table that could not be written. */
export async function flushTables(files: TableFiles): Promise<Error[]> {
  const errors: Error[] = []
  for (const name of NAMES) {
    const cause = await files[name].flush()
    if (cause !== null) errors.push(new Error(`${files[name].name}: ${cause.message}`, { cause }))
  }
  return errors
}
