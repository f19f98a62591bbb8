import { forgetRaftGroup, leaveRaftGroup } from '@apogee/ha'
import { readApacheQueues } from '@apogee/store'
import { FenceLog } from './admin/fence/fence-log.ts'
import { GroupChanges } from './admin/fence/group-changes.ts'
import { checkRehearsalAddress } from './backup/rehearsal-isolation.ts'
import type { StartDeps } from './broker-deps.ts'
import { expireWithLog } from './broker-expiry.ts'
import { settleFileSizes } from './broker-file-sizes.ts'
import type { MemoryServices } from './broker-memory.ts'
import {
  type ReplicationServices,
  replicasOf,
  replicationServices,
  slaveService,
} from './broker-replication.ts'
import { withRetention } from './broker-retention.ts'
import { runStart } from './broker-start.ts'
import { type BaseServices, baseServices, type OpenedStore, openStore } from './broker-store.ts'
import { flushTables } from './broker-tables.ts'
import { BrokerUsers } from './broker-users.ts'
import { ReturningConsumers } from './clients/returning-consumers.ts'
import { raftFolder } from './config/raft-group.ts'
import { LmqOffsets } from './handover/lmq-offsets.ts'
import { ConsumerLag } from './lag/consumer-lag.ts'
import { Resolutions } from './lag/resolutions.ts'
import { UnreadMessages } from './lag/unread-messages.ts'
import { BrokerMetrics } from './metrics/broker-metrics.ts'
import { forgetCountersOnDeletion } from './metrics/deleted-counters.ts'
import { PopService } from './pop/pop-service.ts'
import { FirstPulls } from './position/first-pulls.ts'
import { GroupStarts } from './position/group-starts.ts'
import { OffsetLookups } from './position/offset-lookups.ts'
import { PositionGuard } from './position/position-guard.ts'
import { advanceToProgress } from './replication/emptied-queues.ts'
import type { LogUsers } from './replication/log-users.ts'
import type { MasterServices } from './replication/master-services.ts'
import {
  afterQueueRebuilds,
  logAwaitsRepair,
  unlessRepairStalls,
  untilRepairIsAwaited,
} from './replication/repair-before-serving.ts'
import type { Shortening } from './replication/shortening/plan-shortening.ts'
import { pruneDivergedTails } from './replication/shortening/saved-parts.ts'
import type { SlaveService } from './replication/slave/slave-service.ts'
import { openTailCounter } from './replication/standby/saved-tails.ts'
import { Site } from './replication/standby/site.ts'
import { ScheduleMessageService } from './schedule/schedule-message-service.ts'
import { RecentSends } from './send/dedup/recent-sends.ts'
import { sendObstacle } from './send/send-obstacle.ts'
import { recordApacheDeletions } from './start/apache-deletions.ts'
import { configuredRoleOf } from './start/start-roles.ts'
import { TopicSpreader } from './topic/topic-spreader.ts'
import { TransactionalMessageService } from './transaction/transactional-message-service.ts'

/** All parts of a broker whose store is open. */
export interface BrokerServices extends BaseServices, ReplicationServices {
  transactions: TransactionalMessageService
  pop: PopService
  recentSends: RecentSends
  resolutions: Resolutions
  groupStarts: GroupStarts
  returning: ReturningConsumers
  lookups: OffsetLookups
  firstPulls: FirstPulls
  positions: PositionGuard
  fenceLog: FenceLog
  groupChanges: GroupChanges
  lag: ConsumerLag
  unread: UnreadMessages
  masterServices: MasterServices
  logUsers: LogUsers
  metrics: BrokerMetrics
  spreader: TopicSpreader
  users: BrokerUsers
  crashed: boolean
  /** See TailRecoveryResult.cut. */
  startTruncation: Shortening | null
  site: Site
  countOpenTails: () => number
  /** Null on a master. */
  slave: SlaveService | null
}

/**
 * Opens the store, loads the tables, and makes the services that depend on them. Throws what MessageStore.open and
 * ConfigFile.load throw; the store is closed again by then.
 */
export async function storeServices(
  memory: MemoryServices,
  deps: StartDeps,
): Promise<BrokerServices> {
  await settleFileSizes(memory, deps)
  const apacheQueues = readApacheQueues(deps.env.disk, memory.config.values.storePathRootDir)
  const opened = openStore(memory, deps, apacheQueues !== null)
  let base: BaseServices | null = null
  let users: BrokerUsers | null = null
  try {
    const { dropsRaftState, promotion } = memory.siteFile.state
    const folder = raftFolder(memory.config.values.storePathRootDir)
    if (opened.raftTables === null) leaveRaftGroup(folder, deps.env.disk, opened.report.end)
    else if (promotion !== '' && dropsRaftState) forgetRaftGroup(folder, deps.env.disk)
    pruneDivergedTails(opened.store.options.root, { disk: deps.env.disk, log: deps.log })
    base = baseServices(memory, opened, deps)
    if (base.rehearsal !== null) await checkRehearsalAddress(base, base.rehearsal)
    await new LmqOffsets({ ...base, ...opened.tableDeps, disk: deps.env.disk }).start(
      base.files.offsets,
    )
    if (apacheQueues !== null) await recordApacheDeletions(apacheQueues, base, deps)
    users = new BrokerUsers(base, deps)
    // The users come first, because a tail recovery serves requests and registers this broker.
    await users.start()
    const starting = servicesOf({ ...base, users }, opened, deps)
    const services = await unlessRepairStalls(starting, { ...opened, clock: deps.env.clock })
    expireWithLog(services, deps.env.clock)
    return services
  } catch (error) {
    await users?.stop()
    // A tail recovery has connected to other servers, and may have registered this broker.
    void base?.outer.stop()
    base?.claim.stop()
    await base?.client.close()
    // The caller reports why the start failed. An error of `close` would hide that reason, so it is only logged.
    await opened.store
      .close()
      .catch((err: unknown) =>
        deps.log.error(
          { event: 'broker_stop_failed', err },
          'The store could not be closed after a failed start; the next start recovers it',
        ),
      )
    throw error
  }
}

async function servicesOf(
  base: BaseServices & Pick<BrokerServices, 'users'>,
  opened: OpenedStore,
  deps: StartDeps,
): Promise<BrokerServices> {
  const { env, log } = deps
  const { clock } = env
  const { client, config, outer, peers, schedule, store, timers, topics } = base
  const tailRecovery = await runStart(base, opened.report, deps)
  const transactions = transactionService(base, deps)
  const groupStarts = new GroupStarts({ ...base, clock, log })
  const pop = popService(base, groupStarts, deps)
  const lag = new ConsumerLag({ ...base, clock, log, pop })
  const unread = new UnreadMessages({ ...base, clock, log, lag })
  forgetCountersOnDeletion(base, transactions.counters)
  const changes = await groupChangeServices(base, pop, deps)
  const replication = replicationServices(base, opened, tailRecovery, deps)
  // A replica reads its fences only now that the store can ask other brokers for a copy of a damaged one.
  if (!startsAsMaster(base))
    await untilRepairIsAwaited(changes.fenceLog.catchUp(), { clock, store })
  base.users.raft = replication.ha.raft
  const queueStarter = { start: () => advanceToProgress(base, log), stop: () => {} }
  const retention = withRetention(
    config,
    [
      queueStarter,
      changes.groupChanges,
      schedule,
      timers,
      transactions,
      pop,
      lag,
      unread,
      groupStarts,
    ],
    {
      ...opened,
      clock,
      log,
      replicas: replicasOf(base),
      outer,
      raft: replication.ha.raft,
    },
  )
  const parts = {
    ...base,
    ...replication,
    ...retention,
    ...changes,
    recentSends: new RecentSends({ clock, config, log, store, topics }),
    transactions,
    pop,
    lag,
    resolutions: new Resolutions(base),
    unread,
  }
  return withSite(
    {
      ...parts,
      ...positionServices(parts, groupStarts, deps),
      groupStarts,
      crashed: opened.report.crashed,
      startTruncation: tailRecovery.truncation,
      spreader: new TopicSpreader(config, { client, peers, clock, log, topics }),
      slave: slaveService(parts, { clock, log }),
    },
    deps,
  )
}

function withSite(
  services: Omit<BrokerServices, 'countOpenTails' | 'metrics' | 'site'>,
  { env, log, restart }: StartDeps,
): BrokerServices {
  const flush = (): Promise<Error[]> => flushTables(services.files)
  const obstacleDeps = { ...services, clock: env.clock }
  const site = new Site({
    ...services,
    env,
    log,
    flush,
    restart,
    sendObstacle: () => sendObstacle(obstacleDeps),
  })
  const countOpenTails = openTailCounter({ disk: env.disk, store: services.store })
  const all = { ...services, site, countOpenTails }
  return { ...all, metrics: new BrokerMetrics({ ...all, clock: env.clock }) }
}

function transactionService(
  base: BaseServices,
  { env, log }: StartDeps,
): TransactionalMessageService {
  const { advertised, config } = base
  const { address } = advertised.bornHost
  const { storeHost } = advertised
  const delayLevelMax = ScheduleMessageService.levelsOf(config).maxLevel
  const deps = { ...base, clock: env.clock, log, delayLevelMax, address, storeHost }
  return new TransactionalMessageService(config, deps)
}

function startsAsMaster({ config }: BaseServices): boolean {
  const { isRaft, isSlave } = configuredRoleOf(config.values)
  return !isRaft && !isSlave
}

/** On a master, also reads the fences, which every service needs before it delivers a retry. */
async function groupChangeServices(
  base: BaseServices,
  pop: PopService,
  { env, log }: StartDeps,
): Promise<Pick<BrokerServices, 'fenceLog' | 'groupChanges'>> {
  const host = base.advertised.bornHost
  const fenceLog = new FenceLog({ ...base, clock: env.clock, log, host })
  const groupChanges = new GroupChanges({ ...base, clock: env.clock, log, fenceLog, pop })
  if (!startsAsMaster(base)) return { fenceLog, groupChanges }
  const { store } = base
  const isHeld = (): boolean => logAwaitsRepair(store)
  try {
    await unlessRepairStalls(fenceLog.catchUp(), { clock: env.clock, store }, isHeld)
  } catch (error) {
    fenceLog.close()
    throw error
  }
  await afterQueueRebuilds(() => groupChanges.repeatTopicDeletions(), { clock: env.clock, store })
  return { fenceLog, groupChanges }
}

function positionServices(
  parts: BaseServices & ReplicationServices,
  groupStarts: GroupStarts,
  { env: { clock }, log }: StartDeps,
): Pick<BrokerServices, 'firstPulls' | 'lookups' | 'positions' | 'returning'> {
  const lookups = new OffsetLookups(() => parts.store.maxPhysicalOffset)
  const firstPulls = new FirstPulls({ ...parts, groupStarts, lookups })
  const replication = {
    replicas: replicasOf(parts),
    replicaAddresses: () => parts.copies.holders(),
    replicaState: parts.ha.raft?.node.tables ?? parts.replicaState,
  }
  return {
    firstPulls,
    lookups,
    returning: new ReturningConsumers({ ...parts, groupStarts }, clock),
    positions: new PositionGuard({ ...parts, ...replication, clock, log, firstPulls, lookups }),
  }
}

function popService(
  base: BaseServices,
  groupStarts: GroupStarts,
  { env, log }: StartDeps,
): PopService {
  const { advertised, config, decodeGuard, deleted, expiry, fences, groups, longPolling } = base
  const { offsets, receiveLimits, requests, retryOwners, stats, store, subscriptions, topics } =
    base
  return new PopService(config, {
    clock: env.clock,
    decodeGuard,
    deleted,
    expiry,
    fences,
    groups,
    groupStarts,
    host: advertised.bornHost,
    log,
    longPolling,
    offsets,
    receiveLimits,
    rehearsalHosts: base.rehearsalHosts,
    requests,
    retryOwners,
    stats,
    store,
    subscriptions,
    topics,
  })
}
