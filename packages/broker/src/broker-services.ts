import type { ApogeeError } from '@apogee/base'
import type { ConnectOptions, Env, TlsIdentity } from '@apogee/env'
import { isInGroup, leaveGroup } from '@apogee/ha'
import type { DelayLevels } from '@apogee/protocol'
import { type Logger, RemotingClient } from '@apogee/remoting'
import { MessageStore, type RecoveryReport } from '@apogee/store'
import {
  type BrokerMachine,
  clientOptions,
  dayOf,
  storeAddress,
  storeHostOf,
  storeOptions,
} from './broker-options.ts'
import { STARTING, withRetention } from './broker-retention.ts'
import {
  flushTables,
  loadTable,
  loadTables,
  type TableDeps,
  type TableFiles,
  type TableOwners,
} from './broker-tables.ts'
import { ConsumerManager } from './clients/consumer-manager.ts'
import { FilterCompiler } from './clients/filter-compiler.ts'
import { ProducerManager } from './clients/producer-manager.ts'
import { ProxiedClients } from './clients/proxied-clients.ts'
import { PullSubscriptions } from './clients/pull-subscriptions.ts'
import { RebalanceLockManager } from './clients/rebalance-lock-manager.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import { raftFolder } from './config/raft-group.ts'
import { BrokerMetrics } from './metrics/broker-metrics.ts'
import { BrokerOuterApi } from './name-servers/broker-outer-api.ts'
import { OwnClaim } from './name-servers/own-claim.ts'
import { boundOffsets } from './offset/bound-offsets.ts'
import { ConsumerOffsetManager } from './offset/consumer-offset-manager.ts'
import { anyReplica } from './peers/addressee.ts'
import { PeerClient } from './peers/peer-client.ts'
import type { Ready, TableFile } from './persist/table-file.ts'
import { PopService } from './pop/pop-service.ts'
import { LongPolling } from './pull/long-polling.ts'
import { lacksEndOf } from './replication/apache-master-log.ts'
import { advanceToProgress } from './replication/emptied-queues.ts'
import { GroupMember } from './replication/group/group-member.ts'
import { SnapshotPlace } from './replication/group/group-references.ts'
import { GroupTables } from './replication/group/group-tables.ts'
import { LockOwners } from './replication/group/lock-owners.ts'
import { OffsetHandover, type OffsetHandoverDeps } from './replication/group/offset-handover.ts'
import { OffsetQuorum } from './replication/group/offset-quorum.ts'
import { OffsetResets } from './replication/group/offset-resets.ts'
import { type HaServiceDeps, type HaServices, haServices } from './replication/ha-services.ts'
import type { LogUsers } from './replication/log-users.ts'
import type { MasterServices } from './replication/master-services.ts'
import { MasterWatch } from './replication/master-watch.ts'
import type { LogCut } from './replication/mend-log.ts'
import { RecordCopies } from './replication/record-copies.ts'
import { ReplicaState } from './replication/replica-state.ts'
import { SlaveOffsets } from './replication/slave/slave-offsets.ts'
import { SlaveService } from './replication/slave/slave-service.ts'
import { TakeBack, type TakeBackDeps, type TakeBackResult } from './replication/take-back-tail.ts'
import { ScheduleMessageService } from './schedule/schedule-message-service.ts'
import { BrokerStats } from './stats/broker-stats.ts'
import { RequestMetrics } from './stats/request-metrics.ts'
import { DeletedGroups } from './subscription/deleted-groups.ts'
import { MessageRequestModes } from './subscription/message-request-modes.ts'
import { SubscriptionGroupManager } from './subscription/subscription-group-manager.ts'
import { TimerMessageService } from './timer/timer-message-service.ts'
import { DeletedTopics } from './topic/deleted-topics.ts'
import { TopicConfigManager } from './topic/topic-config-manager.ts'
import { recoverTopics } from './topic/topic-recovery.ts'
import { TopicSpreader } from './topic/topic-spreader.ts'
import { TransactionalMessageService } from './transaction/transactional-message-service.ts'
import { StoreIdentity } from './versions/store-identity.ts'

export interface BrokerDeps {
  env: Env
  log: Logger
  machine?: BrokerMachine
  /**
   * Enables TLS on both ports, beside plain text: the first byte of a connection tells which it is. Called for each
   * handshake, so that certificates can be replaced while the broker runs.
   */
  tls?: () => TlsIdentity | null
  /** TLS options of the connections to NameServers and other brokers; they are used whatever `useTLS` says. */
  clientTls?: NonNullable<ConnectOptions['tls']>
  /**
   * Saves configuration changes made at runtime (request code 25) for the next start. Resolves to null, or to the reason
   * why it failed. Without this function such changes last until the broker stops.
   */
  keepConfig?: (changes: ReadonlyMap<string, string>) => Promise<string | null>
}

/** The parts of a broker that need neither port nor store. */
export interface MemoryServices extends TableOwners {
  config: BrokerConfig
  consumers: ConsumerManager
  producers: ProducerManager
  proxied: ProxiedClients
  subscriptions: PullSubscriptions
  compiler: FilterCompiler
  locks: RebalanceLockManager
  longPolling: LongPolling
  stats: BrokerStats
  requests: RequestMetrics
}

/** All parts of a broker whose store is open. */
export interface BrokerServices extends MemoryServices {
  store: MessageStore
  schedule: ScheduleMessageService
  timers: TimerMessageService
  transactions: TransactionalMessageService
  pop: PopService
  masterServices: MasterServices
  logUsers: LogUsers
  metrics: BrokerMetrics
  outer: BrokerOuterApi
  claim: OwnClaim
  /** For requests to NameServers. Requests to other brokers go through `peers`. */
  client: RemotingClient
  peers: PeerClient
  files: TableFiles
  ha: HaServices
  masterWatch: MasterWatch
  copies: RecordCopies
  spreader: TopicSpreader
  /** See TakeBackResult.cut. */
  startCut: LogCut | null
  /** Null on a master. */
  slave: SlaveService | null
}

export function memoryServices(
  config: BrokerConfig,
  { env, log, machine }: BrokerDeps,
): MemoryServices {
  const { clock } = env
  const common = { clock, log }
  const stats = new BrokerStats({ dayOf: dayOf(machine ?? {}) }, { clock })
  const compiler = new FilterCompiler(config)
  const groups = new SubscriptionGroupManager(config, common)
  const consumers = new ConsumerManager(config, { ...common, compiler, stats })
  const longPolling = new LongPolling(config, { clock })
  consumers.onReplaced = ({ data, filter }) => longPolling.filterReplaced(data.topic, filter)
  return {
    config,
    topics: new TopicConfigManager(config, common),
    deleted: new DeletedTopics(() => config.values.topicsMax),
    groups,
    deletedGroups: new DeletedGroups(
      () => config.values.groupsMax,
      () => clock.wallMs(),
    ),
    modes: new MessageRequestModes(config, common),
    offsets: new ConsumerOffsetManager(config, common),
    slaveOffsets: new SlaveOffsets(),
    lockOwners: new LockOwners(),
    offsetResets: new OffsetResets(),
    replicaState: new ReplicaState(),
    identity: new StoreIdentity(env.random),
    consumers,
    producers: new ProducerManager(config, common),
    proxied: new ProxiedClients(),
    subscriptions: new PullSubscriptions(config, { clock, groups, consumers, compiler, stats }),
    compiler,
    locks: new RebalanceLockManager({}, { clock }),
    longPolling,
    stats,
    requests: new RequestMetrics(),
  }
}

/** Callbacks into the broker that the services need while they are made. */
export interface ServiceHooks {
  /** See HaServiceDeps. */
  diverged: (cut: LogCut) => void
  /** See TakeBackDeps. */
  answer: TakeBackDeps['answer']
  /** The broker cannot keep its guarantees any more. */
  failed: (error: ApogeeError) => void
}

/**
 * Opens the store, loads the tables, and makes the services that depend on them. `storePort` is written into records.
 * Throws what MessageStore.open and ConfigFile.load throw; the store is closed again by then.
 */
export async function storeServices(
  memory: MemoryServices,
  deps: BrokerDeps,
  storePort: number,
  hooks: ServiceHooks,
): Promise<BrokerServices> {
  const { config, topics } = memory
  const { env, log } = deps
  const { clock } = env
  const opened = openStore(memory, deps, storePort)
  const { store } = opened
  try {
    const { storePathRootDir } = config.values
    if (opened.groupTables === null) {
      leaveGroup(raftFolder(storePathRootDir), env.disk, opened.report.end)
    }
    const { files, schedule, timers } = loadAll(memory, deps, opened)
    const client = new RemotingClient(clientOptions(config.values, deps.clientTls), { env, log })
    const peers = new PeerClient({ client, clock, log })
    const replicas = peers.to(() => anyReplica(memory))
    const claim = new OwnClaim({ ...memory, clock, store })
    const outer = new BrokerOuterApi(config, { claim, client, clock, log, topics })
    const { cut: startCut, ...takenBack } = await settleTables(memory, deps, {
      port: storePort,
      client,
      ...opened,
      files,
      schedule,
      timers,
      outer,
      answer: hooks.answer,
    })
    const transactions = transactionService(memory, { store, timers }, deps, storePort)
    const pop = popService(memory, store, deps, storePort)
    const isWholeAgain = (at: number): Promise<boolean> => copies.isWholeAgain(store, at)
    const ha = replicationOf(
      { ...memory, ...takenBack, files, isWholeAgain },
      deps,
      opened,
      storePort,
      hooks,
    )
    if (ha.group !== null) {
      const common = {
        clock,
        log,
        client: replicas,
        committed: memory.slaveOffsets,
        offsets: memory.offsets,
      }
      joinGroup(ha.group, config, { ...common, store, schedule, timers, files })
    }
    const masterWatch = new MasterWatch(ha)
    const { group } = ha
    const copies = new RecordCopies(config, { client, replicas, outer, group })
    store.mendFrom(copies.fetch, () => group?.node.commit ?? Number.POSITIVE_INFINITY)
    const queueStarter = {
      start: () => advanceToProgress({ ...memory, schedule, store, timers }, log),
      stop: () => {},
    }
    const services = [queueStarter, schedule, timers, transactions, pop]
    const parts = {
      ...memory,
      store,
      schedule,
      timers,
      transactions,
      pop,
      ...withRetention(config, services, { ...opened, clock, log, replicas, outer, group }),
      claim,
      client,
      peers,
      ha,
      startCut,
      masterWatch,
      copies,
      outer,
      files,
    }
    return {
      ...parts,
      metrics: new BrokerMetrics({ ...parts, clock }),
      spreader: new TopicSpreader(config, { client, peers, clock, log, topics }),
      slave: slaveService(parts, { clock, log }),
    }
  } catch (error) {
    // The caller reports why the start failed. An error of `close` would hide that reason, so it is only logged.
    await store.close().catch((err: unknown) => log.error({ event: 'stop_failed', err }))
    throw error
  }
}

interface OpenedStore {
  store: MessageStore
  report: RecoveryReport
  levels: DelayLevels
  deletedFile: TableFile
  tableDeps: TableDeps
  /** Null unless the broker belongs to a Raft group. */
  groupTables: GroupTables | null
  snapshot: SnapshotPlace
  /** Calls back when the Raft group has committed what the tables say; outside of a group, at once. */
  committed: { ready: Ready }
}

function openStore(memory: MemoryServices, deps: BrokerDeps, storePort: number): OpenedStore {
  const { config } = memory
  const { env, log, machine = {} } = deps
  const { clock, disk } = env
  // Check the delay levels before the store is touched: this throws when they are illegal.
  const levels = ScheduleMessageService.levelsOf(config)
  const options = storeOptions(config.values, levels, storePort, machine)
  const isGroup = config.values.enableDLegerCommitLog
  const groupTables = isGroup ? new GroupTables(memory, { clock, log }) : null
  const snapshot = new SnapshotPlace()
  const ofGroup = groupTables && {
    control: (body: Buffer, from: number, end: number) => {
      snapshot.came(body, from)
      groupTables.came(body, from, end)
    },
    controlsKept: groupTables.kept,
    consumedTo: (topic: string, queueId: number) => memory.offsets.highestOffset(topic, queueId),
  }
  const store = new MessageStore(options, { disk, clock, log, ...ofGroup })
  const committed: { ready: Ready } = { ready: (done) => done(true) }
  const ready: Ready = (done) => committed.ready(done)
  const tableDeps = { config, clock, log, store, committed: ready }
  // Load deleted topics before the store opens: its recovery must not take their records for those of new topics.
  const deletedFile = loadTable('deleted', memory.deleted, tableDeps)
  const report = store.open(memory.deleted.entries())
  store.releaseBy(() => STARTING)
  log.info({ event: 'store_open', ...report })
  return { store, report, levels, deletedFile, tableDeps, groupTables, snapshot, committed }
}

function loadAll(
  memory: MemoryServices,
  deps: BrokerDeps,
  { deletedFile, levels, store, tableDeps }: OpenedStore,
): Pick<BrokerServices, 'files' | 'schedule' | 'timers'> {
  const { config, deleted, stats, topics } = memory
  const { env, log } = deps
  const { clock } = env
  const common = { store, clock, log, stats, topics, deleted }
  const timers = new TimerMessageService(config, { ...common, disk: env.disk })
  const schedule = new ScheduleMessageService(config, { ...common, levels, timers })
  const files = loadTables({ ...memory, schedule, timers }, { deleted: deletedFile }, tableDeps)
  return { schedule, timers, files }
}

/**
 * Makes the tables fit the recovered log, and waits until the topics are on disk. A master first takes back what only
 * its slaves have.
 */
async function settleTables(
  memory: MemoryServices,
  { env, log }: BrokerDeps,
  {
    answer,
    client,
    files,
    outer,
    port,
    report,
    schedule,
    store,
    timers,
  }: OpenedStore &
    Pick<BrokerServices, 'client' | 'files' | 'outer' | 'schedule' | 'timers'> &
    Pick<TakeBackDeps, 'answer' | 'port'>,
): Promise<TakeBackResult> {
  const { config, identity, replicaState, slaveOffsets, topics } = memory
  identity.open()
  const isMaster = config.values.brokerRole !== 'SLAVE'
  let result: TakeBackResult = { takesBack: false, cut: null, haPort: null }
  if (isMaster) {
    if (replicaState.wasSlave) topics.takeOver()
    const parts = { ...memory, answer, client, files, outer, port, schedule, store, timers }
    const flush = (): Promise<Error[]> => flushTables(files)
    result = await new TakeBack(config, {
      ...parts,
      env,
      log,
      flush,
      endMissing: report.endMissing,
    }).run()
    advanceToProgress({ ...memory, schedule, store, timers }, log)
    boundOffsets(memory.offsets, store, { clock: env.clock, crashed: report.crashed })
  }
  await recoverTopics({ ...memory, store, log })
  await files.deleted.saveSoon()
  await files.topics.saveSoon()
  timers.addApacheProgress()
  // Apache's checkpoint is replaced, so what it says must be in a file of this broker.
  if ((await files.timers.saveSoon()) === null) timers.forgetApacheFiles()
  if (config.values.enableDLegerCommitLog) {
    slaveOffsets.join(isInGroup(raftFolder(config.values.storePathRootDir), env.disk))
    await files.slaveOffsets.saveSoon()
  }
  replicaState.started(!isMaster, identity.replicaSetId !== null)
  if (isMaster) identity.found()
  await Promise.all([files.replicaState.saveSoon(), files.identity.saveSoon()])
  return result
}

function replicationOf(
  parts: MemoryServices & Pick<HaServiceDeps, 'files' | 'haPort' | 'isWholeAgain' | 'takesBack'>,
  { env, keepConfig, log }: BrokerDeps,
  { committed, groupTables: tables, store }: OpenedStore,
  port: number,
  { diverged, failed }: ServiceHooks,
): HaServices {
  const { config, identity, offsets, topics } = parts
  const common = { env, log, diverged }
  if (tables === null)
    return haServices(config, { ...parts, env, log, store, port, mend: diverged })
  const firstTerm = topics.dataVersion.stateVersion
  const deps = { ...common, identity, keepConfig, offsets, store, port, tables, firstTerm, failed }
  const member = new GroupMember(config, deps)
  // Save changed topics and groups, and answer their requests, only once every later master has the change.
  committed.ready = (done) => member.whenCommitted(done)
  return member
}

/** Connects the tables of a Raft group with the log that replicates them, and with their files. */
function joinGroup(
  { node, tables }: GroupMember,
  config: BrokerConfig,
  {
    files,
    offsets,
    schedule,
    store,
    timers,
    ...common
  }: Pick<BrokerServices, 'files' | 'offsets' | 'schedule' | 'store' | 'timers'> &
    Omit<OffsetHandoverDeps, 'applied' | 'node'>,
): void {
  const applied = (): number => store.watermarks.dispatched
  tables.open({
    store,
    schedule,
    timers,
    append: (body) => node.append(body),
    hasLegacyMember: () => node.peers.some(({ controlRevision }) => controlRevision === 0),
    refusal: () => node.refusal(),
    handover: new OffsetHandover(config, { ...common, node, applied }),
    quorum: new OffsetQuorum({
      ...common,
      node,
      offsets,
      saveCommitted: () => files.slaveOffsets.saveSoon(),
    }),
    save: async () => {
      const [failed] = await flushTables(files)
      if (failed) throw failed
    },
  })
}

function slaveService(
  parts: Omit<BrokerServices, 'metrics' | 'slave' | 'spreader'>,
  common: { clock: Env['clock']; log: Logger },
): SlaveService | null {
  const { config, ha, masterWatch: watch, slaveOffsets: committed } = parts
  // In a Raft group any node can become the master while it runs; RoleChanges sees to that.
  if (ha.group !== null) return null
  // Consumers go on without the group, so that its next master must not send them back to these offsets.
  parts.offsetResets.clear()
  if (ha.slave === null) {
    // Clients committed these while this broker was a slave; they were kept only to be sent to its master.
    committed.clear()
    return null
  }
  const service = new SlaveService(config, {
    ...parts,
    ...common,
    committed,
    replication: ha.slave,
    lacksOwnEnd: (address, runtime) =>
      lacksEndOf(parts.store.replication, { address, runtime }, parts.client),
    watch,
    recoverTopics: () => recoverTopics({ ...parts, log: common.log }),
  })
  ha.changed = () => service.replicationChanged()
  return service
}

function transactionService(
  memory: MemoryServices,
  { store, timers }: Pick<OpenedStore, 'store'> & Pick<BrokerServices, 'timers'>,
  { env, log, machine = {} }: BrokerDeps,
  port: number,
): TransactionalMessageService {
  const { config } = memory
  const address = storeAddress(config.values, machine)
  const storeHost = storeHostOf(config, machine, port)
  const delayLevelMax = ScheduleMessageService.levelsOf(config).maxLevel
  const deps = {
    ...memory,
    store,
    timers,
    clock: env.clock,
    log,
    delayLevelMax,
    address,
    storeHost,
  }
  return new TransactionalMessageService(config, deps)
}

function popService(
  memory: MemoryServices,
  store: MessageStore,
  { env, log, machine = {} }: BrokerDeps,
  port: number,
): PopService {
  const host = { address: storeAddress(memory.config.values, machine), port }
  return new PopService(memory.config, { ...memory, store, clock: env.clock, log, host })
}
