import type { AccessControl } from '@apogee/access'
import { LimitedLog } from '@apogee/base'
import type { PeerTrust } from '@apogee/ha'
import type { RehearsalMark } from '@apogee/store'
import { AdvertisedAddress } from './advertised-address.ts'
import { checkRehearsal } from './backup/rehearsal-isolation.ts'
import { accessControl } from './broker-access.ts'
import type { BrokerDeps } from './broker-deps.ts'
import { dayOf } from './broker-options.ts'
import type { TableOwners } from './broker-tables.ts'
import { ConsumerManager } from './clients/consumer-manager.ts'
import { FilterCompiler } from './clients/filter-compiler.ts'
import { ProducerManager } from './clients/producer-manager.ts'
import { ProxiedClients } from './clients/proxied-clients.ts'
import { PullSubscriptions } from './clients/pull-subscriptions.ts'
import { RebalanceLockManager } from './clients/rebalance-lock-manager.ts'
import { RecentProducers } from './clients/recent-producers.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import { RehearsalHosts } from './delivery/rehearsal-hosts.ts'
import { ConsumerOffsetManager } from './offset/consumer-offset-manager.ts'
import { LastBackup } from './persist/last-backup.ts'
import { LogBreaks } from './position/log-breaks.ts'
import { LongPolling } from './pull/long-polling.ts'
import { peerTrust } from './replication/peer-trust.ts'
import { LockOwners } from './replication/raft/lock-owners.ts'
import { OffsetResets } from './replication/raft/offset-resets.ts'
import { ReplicaState } from './replication/replica-state.ts'
import { LoggedDeletions } from './replication/slave/logged-deletions.ts'
import { SlaveOffsets } from './replication/slave/slave-offsets.ts'
import { SiteFile } from './replication/standby/site-state.ts'
import { BrokerStats } from './stats/broker-stats.ts'
import { RequestMetrics } from './stats/request-metrics.ts'
import { SilentFailures } from './stats/silent-failures.ts'
import { DeletedGroups } from './subscription/deleted-groups.ts'
import { Fences } from './subscription/fences.ts'
import { MessageRequestModes } from './subscription/message-request-modes.ts'
import { SubscriptionGroupManager } from './subscription/subscription-group-manager.ts'
import { DeletedTopics } from './topic/deleted-topics.ts'
import { RetryOwners } from './topic/retry-owners.ts'
import { TopicConfigManager } from './topic/topic-config-manager.ts'
import { StoreIdentity } from './versions/store-identity.ts'

/** The parts of a broker that need neither port nor store. */
export interface MemoryServices extends TableOwners {
  config: BrokerConfig
  advertised: AdvertisedAddress
  /** Null unless the store is a copy for a rehearsal. */
  rehearsal: RehearsalMark | null
  /** On a rehearsal copy, every record for a client must pass through this. */
  rehearsalHosts: RehearsalHosts | null
  /** Null while access control is off. */
  access: AccessControl | null
  trust: PeerTrust
  retryOwners: RetryOwners
  fences: Fences
  loggedDeletions: LoggedDeletions
  siteFile: SiteFile
  consumers: ConsumerManager
  producers: ProducerManager
  recentProducers: RecentProducers
  proxied: ProxiedClients
  subscriptions: PullSubscriptions
  compiler: FilterCompiler
  locks: RebalanceLockManager
  longPolling: LongPolling
  stats: BrokerStats
  requests: RequestMetrics
  silentFailures: SilentFailures
}

export function memoryServices(
  config: BrokerConfig,
  { env, hasOwnNameServer = false, log, machine }: BrokerDeps,
): MemoryServices {
  const rehearsal = checkRehearsal(config.values, env.disk, hasOwnNameServer)
  const siteFile = new SiteFile(config, { ...env, log }, rehearsal !== null)
  const { clock } = env
  const common = { clock, log }
  const stats = new BrokerStats({ dayOf: dayOf(machine ?? {}) }, { clock })
  const silentFailures = new SilentFailures(common)
  const compiler = new FilterCompiler(config, clock, new LimitedLog(log, () => clock.monotonicMs()))
  const groups = new SubscriptionGroupManager(config, common)
  const consumers = new ConsumerManager(config, { ...common, compiler, stats })
  const producers = new ProducerManager(config, common)
  const longPolling = new LongPolling(config, { clock })
  consumers.onReplaced = ({ data, filter }) => longPolling.filterReplaced(data.topic, filter)
  const topics = new TopicConfigManager(config, common)
  const offsets = new ConsumerOffsetManager(config, common)
  const deletedGroups = new DeletedGroups(
    () => config.values.groupsMax,
    () => clock.wallMs(),
  )
  const deleted = new DeletedTopics(() => config.values.topicsMax)
  const fences = new Fences(deleted)
  const retryOwners = new RetryOwners(config, {
    fences,
    log,
    topics,
    groups,
    deletedGroups,
    offsets,
  })
  const access = accessControl(config, retryOwners, { env, log })
  const advertised = new AdvertisedAddress(config, env.net, machine ?? {})
  return {
    config,
    rehearsal,
    siteFile,
    rehearsalHosts: rehearsal && new RehearsalHosts(advertised.storeHostBytes),
    advertised,
    access,
    trust: peerTrust(config, access, env),
    topics,
    retryOwners,
    deleted,
    fences,
    groups,
    deletedGroups,
    loggedDeletions: new LoggedDeletions(config, { deleted, deletedGroups }),
    modes: new MessageRequestModes(config, common),
    offsets,
    slaveOffsets: new SlaveOffsets(),
    lastBackup: new LastBackup(),
    logBreaks: logBreaksFor(offsets, consumers),
    lockOwners: new LockOwners(),
    offsetResets: new OffsetResets(),
    replicaState: new ReplicaState(),
    identity: new StoreIdentity(env.random),
    consumers,
    producers,
    recentProducers: new RecentProducers(config, producers, clock),
    proxied: new ProxiedClients(),
    subscriptions: new PullSubscriptions(config, { clock, groups, consumers, compiler, stats }),
    compiler,
    locks: new RebalanceLockManager(
      { lockMaxLiveMs: config.values.rebalanceLockMaxLiveTime },
      { clock },
    ),
    longPolling,
    stats,
    silentFailures,
    requests: new RequestMetrics(silentFailures),
  }
}

/** LogBreaks drops the readers of deleted topics and groups, including deletions that are replayed at startup. */
function logBreaksFor(offsets: ConsumerOffsetManager, consumers: ConsumerManager): LogBreaks {
  const logBreaks = new LogBreaks()
  offsets.deletionListeners.push((topic, group) => {
    if (topic !== null && logBreaks.readers.topics.has(topic)) logBreaks.onChange()
    if (group === null || !consumers.get(group)) logBreaks.readers.delete(topic, group)
  })
  return logBreaks
}
