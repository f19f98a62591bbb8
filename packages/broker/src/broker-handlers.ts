import type { Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { UniqKeySource } from '@apogee/protocol'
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
  const { env, log } = deps
  const { clock } = env
  return [
    ...sendHandlers({
      ...services,
      ...sendFacts(services, deps),
      log,
      clock,
      delayLevels: services.schedule.levels,
      liteTopics: services.pop.lite.topics,
    }),
    ...pullHandlers({
      ...services,
      clock,
      memoryBytes: deps.machine.memoryBytes ?? Number.POSITIVE_INFINITY,
    }),
    ...recallHandlers({ ...services, clock }),
    ...popHandlers({ ...services, clock }),
    ...liteHandlers({ ...services, clock }),
    ...assignmentHandlers({
      ...services,
      log,
      topicQueues: new TopicQueues(services.config, { ...services, clock }),
    }),
    ...sendBackHandlers({ ...services, clock, delayLevelMax: services.schedule.levels.maxLevel }),
    ...deadLetterHandlers({ ...services, clock, liteTopics: services.pop.lite.topics }),
    ...endTransactionHandlers(services),
    ...sendReplyHandlers({
      ...services,
      clock,
      storeHost: services.advertised.storeHost,
    }),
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
        if (header.withUnread === true) {
          info.set('openTransactions', String(await services.transactions.countOpen()))
          info.set('retirementStage', String(services.topics.retirementStage))
        }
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
    ...haStatusHandlers(services),
    ...divergenceHandlers({ ...services, clock }),
    acceptLossHandler({ ...services, clock, log }),
    ...backupHandlers({ ...services, clock, disk }),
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
