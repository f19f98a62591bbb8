import type { Clock } from '@apogee/env'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'
import type { ConsumerLag } from '../lag/consumer-lag.ts'
import type { BrokerOuterApi } from '../name-servers/broker-outer-api.ts'
import type { LastBackup } from '../persist/last-backup.ts'
import type { HaServices } from '../replication/ha-services.ts'
import { type SendObstacleDeps, sendObstacle } from '../send/send-obstacle.ts'

export interface HealthDeps {
  config: BrokerConfig
  role: Role
  clock: Clock
  store: MessageStore
  diskWatch: SendObstacleDeps['diskWatch']
  ha: HaServices
  lag: ConsumerLag
  lastBackup: LastBackup
  outer: BrokerOuterApi
}

/**
 * Whether the broker acts as the master. A Raft leader does so only while it has its lease, which ends before another
 * member can be elected: so no two members do at one time, even when the old leader has not heard of the new one.
 */
export function actsAsMaster({ ha, lag }: Pick<HealthDeps, 'ha' | 'lag'>): boolean {
  return lag.isMaster && (ha.raft === null || ha.raft.isSoleLeader)
}

/** Returns the gauges that say whether a broker can do its work, by name. For `isServing`, see BrokerMetrics.collect. */
export function healthNumbers(deps: HealthDeps, isServing: boolean): Map<string, number> {
  const { config, outer, store } = deps
  const { freeBytes, usedRatio } = store.measureDisk()
  // A broker has no links before it has joined its Raft group, and after it has left.
  const configured = outer.nameServerCount || config.nameServers.length
  const numbers = new Map([
    ['apogee_broker_is_master', Number(actsAsMaster(deps))],
    ['apogee_broker_accepts_sends', Number(isServing && acceptsSends(deps))],
    ['apogee_nameservers_configured', configured],
    ['apogee_nameservers_registered', outer.registeredCount],
    ['apogee_storage_disk_used_ratio', usedRatio],
    ['apogee_storage_disk_full_ratio', store.options.retention.fullRatio],
    ['apogee_storage_disk_free_bytes', freeBytes],
  ])
  const atMs = deps.lastBackup.completedAtMs
  if (atMs !== null) numbers.set('apogee_backup_last_success_timestamp_seconds', atMs / 1000)
  return numbers
}

function acceptsSends(deps: HealthDeps): boolean {
  const { commitLog } = deps.store
  return (
    actsAsMaster(deps) &&
    sendObstacle(deps) === null &&
    deps.role.writeRefusal(true) === null &&
    !(commitLog.ended || commitLog.isSealed || commitLog.isBusy(1))
  )
}
