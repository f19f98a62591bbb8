import type { Clock } from '@apogee/env'
import type { DiskWatch } from '@apogee/ha'
import { isWriteable } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'

export interface SendObstacleDeps {
  config: BrokerConfig
  clock: Clock
  store: MessageStore
  diskWatch: Pick<DiskWatch, 'problem'>
}

export interface SendObstacle {
  readonly kind: 'disk' | 'setting'
  /** A clause that follows "it would reject sends, because". */
  readonly reason: string
}

/**
 * Returns why this broker would reject sends as a master, whatever its role is now; null if it would accept them. Every
 * check of whether a server can take over must use this. The caller adds what depends on other servers, such as a quorum.
 */
export function sendObstacle({
  clock,
  config,
  diskWatch,
  store,
}: SendObstacleDeps): SendObstacle | null {
  const { brokerPermission, startAcceptSendRequestTimeStamp: opensAtMs } = config.values
  if (store.failure !== null) return { kind: 'disk', reason: 'its store has failed' }
  if (store.commitLog.full) return { kind: 'disk', reason: 'its disk is full' }
  if (diskWatch.problem !== null) return { kind: 'disk', reason: diskWatch.problem.message }
  // Without the permission, the routes give producers no queue of this broker.
  if (!isWriteable(brokerPermission))
    return { kind: 'setting', reason: `it has brokerPermission=${brokerPermission}, and needs 6` }
  if (opensAtMs !== 0 && clock.wallMs() < opensAtMs)
    return { kind: 'setting', reason: `it has startAcceptSendRequestTimeStamp=${opensAtMs}` }
  return null
}
