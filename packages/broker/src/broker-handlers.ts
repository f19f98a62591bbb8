import type { Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import {
  encodeSettingList,
  OPEN_TAILS_KEY,
  SITE_STATUS_KEY,
  UNCONSUMED_FROM_KEY,
  UniqKeySource,
} from '@apogee/protocol'
import type { Handler } from '@apogee/remoting'
import { acceptLossHandler } from './admin/accept-loss.ts'
import { brokerConfigHandlers } from './admin/broker-config-admin.ts'
import { brokerStatsHandlers } from './admin/broker-stats-admin.ts'
import { clientAdminHandlers } from './admin/client-admin.ts'
import { consumeStatsHandlers } from './admin/consume-stats.ts'
import { groupAdminHandlers } from './admin/group-admin.ts'
import { haStatusHandlers } from './admin/ha-status.ts'
import { listHandlers } from './admin/list-handlers.ts'
import { offsetAdminHandlers } from './admin/offset-admin.ts'
import { permittedListHandler } from './admin/permitted-lists.ts'
import { queryMessageHandlers } from './admin/query-message.ts'
import { requestModeAdminHandlers } from './admin/request-mode-admin.ts'
import { divergenceHandlers } from './admin/resolve-divergence.ts'
import { silentFailuresHandler } from './admin/silent-failure-admin.ts'
import { storeAdminHandlers } from './admin/store-admin.ts'
import { timerAdminHandlers } from './admin/timer-admin.ts'
import { topicAdminHandlers } from './admin/topic-admin.ts'
import { backupHandlers } from './backup/backup-handlers.ts'
import type { BrokerDeps } from './broker-deps.ts'
import type { BrokerMachine } from './broker-options.ts'
import type { BrokerServices } from './broker-services.ts'
import { clientManageHandlers } from './clients/client-manage.ts'
import { lockQueueHandlers } from './clients/lock-queue.ts'
import { deadLetterHandlers } from './dead-letters/dead-letter-handlers.ts'
import { runtimeInfo } from './metrics/runtime-info.ts'
import { assignmentHandlers } from './pop/assignment/assignment-handlers.ts'
import { TopicQueues } from './pop/assignment/topic-queues.ts'
import { liteHandlers } from './pop/lite/lite-handlers.ts'
import { popHandlers } from './pop/pop-handlers.ts'
import { consumerOffsetHandlers } from './position/consumer-offset.ts'
import { queueOffsetHandlers } from './position/queue-offset.ts'
import { TimestampInquiries } from './position/timestamp-inquiries.ts'
import { pullHandlers } from './pull/pull-message.ts'
import { EXPIRED_BELOW_KEY } from './replication/shortening/expired-below.ts'
import { savedTailsHandler } from './replication/standby/saved-tails.ts'
import { siteHandlers } from './replication/standby/site-handlers.ts'
import { recallHandlers } from './send/recall-message.ts'
import { sendBackHandlers } from './send/send-back.ts'
import { sendHandlers } from './send/send-message.ts'
import { sendReplyHandlers } from './send/send-reply.ts'
import { endTransactionHandlers } from './transaction/end-transaction.ts'

export interface HandlerDeps {
  env: Env
  log: Logger
  machine: BrokerMachine
  /** The fast port in use; null until the broker listens there. */
  fastPort: () => number | null
  keepConfig: BrokerDeps['keepConfig']
}

/** The handlers of all requests that a master serves; `forRole` makes those of a slave from them. */
export function allHandlers(services: BrokerServices, deps: HandlerDeps): Handler[] {
  const { clock } = deps.env
  const { config, role, stats, store, timers, topics } = services
  return [
    ...sendPath(services, deps),
    ...pullPath(services, deps),
    ...recallHandlers({ clock, config, role, stats, store, timers, topics }),
    ...popPath(services, deps),
    ...sendBackPath(services, deps),
    ...deadLetterHandlers({ ...services, clock, liteTopics: services.pop.lite.topics }),
    ...endTransactionHandlers(services),
    ...replyPath(services, deps),
    ...clientManageHandlers(services),
    ...consumerOffsetHandlers({
      ...services,
      inquiries: new TimestampInquiries(clock, services.consumers),
    }),
    ...queueOffsetHandlers(services),
    ...queryMessageHandlers({ ...services, clock }),
    ...lockQueueHandlers(services),
    ...adminHandlers(services, deps),
  ]
}

function sendPath(services: BrokerServices, deps: HandlerDeps): Handler[] {
  const { env, log } = deps
  const { config, deleted, groups, locks, pop, recentProducers, recentSends } = services
  const { requests, role, schedule, stats, store, timers, topics } = services
  const { storeHost, uniqKeys } = sendFacts(services, deps)
  return sendHandlers({
    clock: env.clock,
    config,
    delayLevels: schedule.levels,
    deleted,
    groups,
    liteTopics: pop.lite.topics,
    locks,
    log,
    recentProducers,
    recentSends,
    requests,
    role,
    stats,
    store,
    storeHost,
    timers,
    topics,
    uniqKeys,
  })
}

function pullPath(services: BrokerServices, { env, machine }: HandlerDeps): Handler[] {
  const { access, config, consumers, decodeGuard, expiry, groups, ha, longPolling } = services
  const { masterWatch, offsets, positions, receiveLimits, requests, retryOwners } = services
  const { returning, role, stats, store, subscriptions, topics } = services
  return pullHandlers({
    access,
    clock: env.clock,
    config,
    consumers,
    decodeGuard,
    expiry,
    groups,
    ha,
    longPolling,
    masterWatch,
    memoryBytes: machine.memoryBytes ?? Number.POSITIVE_INFINITY,
    offsets,
    positions,
    receiveLimits,
    requests,
    retryOwners,
    returning,
    role,
    stats,
    store,
    subscriptions,
    topics,
  })
}

function popPath(services: BrokerServices, { env: { clock }, log }: HandlerDeps): Handler[] {
  const { client, config, consumers, groups, modes, offsets } = services
  const { pop, requests, returning, store, topics } = services
  const topicQueues = new TopicQueues(config, { client, clock, topics })
  return [
    ...popHandlers({ clock, pop, requests }),
    ...liteHandlers({ clock, groups, offsets, pop, store, topics }),
    ...assignmentHandlers({ config, consumers, log, modes, returning, topicQueues }),
  ]
}

function sendBackPath(services: BrokerServices, { env }: HandlerDeps): Handler[] {
  const { config, consumers, deleted, fences, groups, offsets, retryOwners } = services
  const { role, schedule, stats, store, topics } = services
  return sendBackHandlers({
    clock: env.clock,
    config,
    consumers,
    delayLevels: schedule.levels,
    deleted,
    fences,
    groups,
    offsets,
    retryOwners,
    role,
    stats,
    store,
    topics,
  })
}

function replyPath(services: BrokerServices, { env }: HandlerDeps): Handler[] {
  const { advertised, client, config, groups, locks, peers } = services
  const { recentProducers, role, stats, store, topics } = services
  return sendReplyHandlers({
    client,
    clock: env.clock,
    config,
    groups,
    locks,
    peers,
    recentProducers,
    role,
    stats,
    store,
    storeHost: advertised.storeHost,
    topics,
  })
}

function adminHandlers(services: BrokerServices, deps: HandlerDeps): Handler[] {
  const { env, log } = deps
  const { clock, disk } = env
  const brokerAddr = (): string => services.advertised.brokerAddr
  return [
    ...topicAdminHandlers({ ...services, clock }),
    ...groupAdminHandlers({ ...services, clock }),
    permittedListHandler({ ...services, clock }),
    ...requestModeAdminHandlers({ ...services, clock }),
    ...brokerConfigHandlers({ ...services, log, keep: deps.keepConfig }),
    ...brokerStatsHandlers({
      ...services,
      clock,
      runtimeInfo: async (header) => {
        const info = await runtimeInfo({ ...services, clock, disk, build: deps.machine.build })
        for (const [key, value] of services.logUsers.answer(header)) info.set(key, value)
        info.set(EXPIRED_BELOW_KEY, String(services.store.expiredBelow))
        if (header.withUnconsumedFrom === true)
          info.set(UNCONSUMED_FROM_KEY, String(await services.unread.unconsumedFrom()))
        if (header.withUnread === true)
          info.set('openTransactions', String(await services.transactions.countOpen()))
        info.set(OPEN_TAILS_KEY, String(services.countOpenTails()))
        const { grpcAddress, remotingAddress } = services.advertised.proxy
        if (grpcAddress !== null) info.set('proxyGrpcAddress', grpcAddress)
        if (remotingAddress !== null) info.set('proxyRemotingAddress', remotingAddress)
        const { unsupported } = services.config
        if (unsupported.size > 0) info.set('unsupportedSettings', encodeSettingList(unsupported))
        const site = services.site.status()
        if (site !== null) info.set(SITE_STATUS_KEY, JSON.stringify(site))
        const port = deps.fastPort()
        return port === null ? info : info.set('fastListenPort', String(port))
      },
    }),
    ...consumeStatsHandlers({ ...services, clock, brokerAddr }),
    silentFailuresHandler(services.silentFailures),
    ...listHandlers({ ...services, clock }),
    ...offsetAdminHandlers({ ...services, clock }),
    ...timerAdminHandlers({ ...services, clock }),
    ...clientAdminHandlers({ ...services, clock }),
    ...storeAdminHandlers(services),
    savedTailsHandler({ ...services, disk }),
    ...haStatusHandlers(services),
    ...divergenceHandlers({ ...services, clock }),
    acceptLossHandler({ ...services, clock, log }),
    ...backupHandlers({ ...services, clock, disk }),
    ...siteHandlers(services),
    ...services.users.handlers(),
  ]
}

/** This broker's address as message ids contain it, and the source of unique keys for messages that come without one. */
function sendFacts(
  { advertised }: BrokerServices,
  { env, machine }: HandlerDeps,
): { storeHost: Uint8Array; uniqKeys: UniqKeySource } {
  const { address } = advertised.bornHost
  const hash = env.random.below(0x7fffffff)
  const zoneOffsetMs = machine.zoneOffsetMs ?? 0
  const uniqKeys = new UniqKeySource(address, machine.processId ?? 0, hash, zoneOffsetMs)
  return { storeHost: advertised.storeHostBytes, uniqKeys }
}
