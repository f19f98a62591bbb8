// Opens the store of a broker, and makes the services that a master needs before it takes back what its slaves have.

import type { Disk } from '@apogee/env'
import { isInRaftGroup, raftSnapshotFrom } from '@apogee/ha'
import type { DelayLevels } from '@apogee/protocol'
import { RemotingClient } from '@apogee/remoting'
import { isReplicated, MessageStore, type OpenRole, type RecoveryReport } from '@apogee/store'
import type { BrokerDeps, StartDeps } from './broker-deps.ts'
import type { MemoryServices } from './broker-memory.ts'
import { clientOptions, storeOptions } from './broker-options.ts'
import { STARTING } from './broker-retention.ts'
import { loadTable, loadTables, type TableDeps, type TableFiles } from './broker-tables.ts'
import { isAcknowledged } from './config/acknowledged-losses.ts'
import { raftFolder } from './config/raft-group.ts'
import { DecodeGuard } from './delivery/decode-guard.ts'
import { checkRaftState } from './handover/apache-replica.ts'
import { MessageExpiry } from './limits/message-expiry.ts'
import { type DeliveryLimits, ReceiveLimits } from './limits/receive-limits.ts'
import { BrokerOuterApi } from './name-servers/broker-outer-api.ts'
import { OwnClaim } from './name-servers/own-claim.ts'
import { PeerClient } from './peers/peer-client.ts'
import { checkFileSizes } from './persist/file-sizes.ts'
import { dropLaterDeletions } from './persist/left-behind.ts'
import { MissingLog } from './persist/missing-log.ts'
import type { Ready } from './persist/table-file.ts'
import { TableRepairs } from './persist/table-repairs.ts'
import { SnapshotPlace } from './replication/raft/raft-references.ts'
import { RaftTables } from './replication/raft/raft-tables.ts'
import { ScheduleMessageService } from './schedule/schedule-message-service.ts'
import {
  configuredRoleOf,
  openRoleOf,
  repairRoleOf,
  type StoreRoleFacts,
} from './start/start-roles.ts'
import { TimerMessageService } from './timer/timer-message-service.ts'

/** The store, its tables, and the clients for other servers. */
export interface BaseServices extends MemoryServices, DeliveryLimits {
  store: MessageStore
  schedule: ScheduleMessageService
  timers: TimerMessageService
  files: TableFiles
  repairs: TableRepairs
  missingLog: MissingLog
  /** For requests to NameServers. Requests to other brokers go through `peers`. */
  client: RemotingClient
  peers: PeerClient
  decodeGuard: DecodeGuard
  claim: OwnClaim
  outer: BrokerOuterApi
}

export interface OpenedStore {
  store: MessageStore
  report: RecoveryReport
  missingLog: MissingLog
  levels: DelayLevels
  /** The tables that were loaded before the store opened. */
  earlyFiles: Partial<TableFiles>
  tableDeps: TableDeps
  /** Null unless the broker belongs to a Raft group. */
  raftTables: RaftTables | null
  snapshot: SnapshotPlace
  /** Calls back when the Raft group has committed what the tables say; outside of a group, at once. */
  committed: { ready: Ready }
}

function controlHooksOf(tables: RaftTables, snapshot: SnapshotPlace) {
  const control = (body: Buffer, from: number, end: number, isRepaired = false): void => {
    if (isRepaired) return tables.onRepairedRecord(body, from, end)
    snapshot.onControlRecord(body, from)
    tables.onControlRecord(body, from, end)
  }
  return { control, afterHole: (to: number): void => tables.passedHole(to) }
}

/** Opens and recovers the store. Throws what MessageStore.open throws. */
export function openStore(
  memory: MemoryServices,
  deps: StartDeps,
  keepsApacheMark: boolean,
): OpenedStore {
  const { config } = memory
  const { env, log, machine = {} } = deps
  const { clock, disk } = env
  // Check the delay levels before the store is touched: this throws when they are illegal.
  const levels = ScheduleMessageService.levelsOf(config)
  const options = storeOptions(config, levels, memory.advertised.port, machine)
  const isRaft = config.values.enableDLegerCommitLog
  if (isRaft) checkRaftState(config.values, disk)
  const raftTables = isRaft ? new RaftTables(memory, { clock, log }) : null
  const snapshot = new SnapshotPlace()
  const raftHooks = raftTables && {
    ...controlHooksOf(raftTables, snapshot),
    controlsKept: raftTables.savedBelow,
    controlsFrom: (): number => replayFrom(store, disk),
    consumedTo: (topic: string, queueId: number) => memory.offsets.highestOffset(topic, queueId),
  }
  const configured = { ...configuredRoleOf(config.values), replicaState: memory.replicaState }
  const role = (): OpenRole =>
    openRoleOf(
      { ...configured, isSlave: options.replica },
      memory.siteFile.state.otherSites.length > 0,
    )
  const isMaster = !isRaft && config.values.brokerRole !== 'SLAVE'
  const missingLog = new MissingLog(options.root, { disk, log })
  const store: MessageStore = new MessageStore(options, {
    disk,
    clock,
    log,
    role,
    keepsApacheMark,
    deletedEnd: (topic) => memory.deleted.endOf(topic),
    ...missingLog.hooks(isMaster || isRaft, () => isReplicated(role())),
    // On a master, acknowledgedLosses ends the wait for a slave that is down, but that slave may still have a copy. Any
    // replica can become the master, so it must always fetch lost files that reappear on another broker.
    mayReturn: (offset) => !isMaster || isAcknowledged(config.values.acknowledgedLosses, offset),
    ...raftHooks,
  })
  // A Raft group repairs the other tables from a snapshot, but snapshots do not include the deleted topics.
  if (isRaft) store.configChecksums.lasting.add('deletedTopics.json')
  const committed: { ready: Ready } = { ready: (done) => done(true) }
  const ready: Ready = (done) => committed.ready(done)
  const common = { config, clock, disk, log, store, committed: ready, repairs: new TableRepairs() }
  const replicaState = loadTable('replicaState', memory.replicaState, {
    ...common,
    repairRole: 'single',
  })
  const isInGroup = isRaft && isInRaftGroup(raftFolder(options.root), disk)
  const tableDeps = { ...common, repairRole: repairRoleOf(configured, isInGroup) }
  // Load deleted topics before the store opens: its recovery must not take their records for those of new topics.
  const earlyFiles = { replicaState, deleted: loadTable('deleted', memory.deleted, tableDeps) }
  checkFileSizes(store, log)
  const hasDropped = dropLaterDeletions(memory.deleted, store.configChecksums, { ...options, disk })
  const report = store.open(memory.deleted.entries())
  if (hasDropped) common.repairs.replace(earlyFiles.deleted.name)
  store.releaseBy(() => STARTING)
  log.info({ event: 'store_open', ...report }, 'The store is open and recovered')
  return {
    store,
    report,
    missingLog,
    levels,
    earlyFiles,
    tableDeps,
    raftTables,
    snapshot,
    committed,
  }
}

export function storeRoleFacts(base: BaseServices): StoreRoleFacts {
  const { groups, replicaState, siteFile, store, topics } = base
  const hasTopics = [...topics.all()].some(({ topicName }) => !topics.isSystemTopic(topicName))
  return {
    isFounder: siteFile.state.promotion === 'founder',
    logEnd: store.maxPhysicalOffset,
    hasUserTables: hasTopics || groups.hasUserGroups,
    wasSlave: replicaState.wasSlave,
    isConverted: replicaState.converted !== undefined,
  }
}

/** A member that cannot verify all its files applies the control records again, from its last snapshot on. */
function replayFrom({ configChecksums, options }: MessageStore, disk: Disk): number {
  const isVerified = (name: string): boolean => {
    const path = `${options.root}/config/${name}`
    const isAwaited = configChecksums.recordOf(path)?.awaits !== undefined
    return !isAwaited && ['intact', 'advanced'].includes(configChecksums.stateOf(path))
  }
  const { names, replaced, wasDamaged } = configChecksums
  const isAll = names.every(isVerified) && !wasDamaged && replaced.size === 0
  return raftSnapshotFrom(raftFolder(options.root), disk, isAll)
}

/** Loads the tables. Throws what ConfigFile.load throws. */
export function baseServices(
  memory: MemoryServices,
  { earlyFiles, levels, missingLog, store, tableDeps }: OpenedStore,
  { clientTls, env, log }: BrokerDeps,
): BaseServices {
  const { config, deleted, fences, stats, topics } = memory
  const { clock } = env
  const common = { store, clock, log, stats, topics, deleted, fences }
  const timers = new TimerMessageService(config, { ...common, disk: env.disk })
  const schedule = new ScheduleMessageService(config, { ...common, levels, timers })
  const files = loadTables({ ...memory, schedule, timers }, earlyFiles, tableDeps)
  const signer = memory.access?.signer ?? null
  const client = new RemotingClient(clientOptions(config.values, clientTls), { env, log, signer })
  const peers = new PeerClient({ client, clock, log })
  const claim = new OwnClaim({ ...memory, clock, store })
  const outer = new BrokerOuterApi(config, {
    claim,
    client,
    clock,
    log,
    topics,
    isStandby: memory.siteFile.isStandby,
  })
  const expiry = new MessageExpiry({ ...memory, store, clock })
  const decodeGuard = new DecodeGuard({ ...memory, store, clock, log })
  const limits = { decodeGuard, expiry, receiveLimits: new ReceiveLimits(memory.groups, clock) }
  const { repairs } = tableDeps
  return {
    ...memory,
    ...limits,
    store,
    schedule,
    timers,
    files,
    repairs,
    missingLog,
    client,
    peers,
    claim,
    outer,
  }
}
