// Apache's stores do not record their role, and a slave's tables can be stale or empty although its log is complete. So a
// member that starts on such a store collects evidence, from which `founderOf` identifies the master.
import { ApogeeError, silentLogger } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { type ConvertedMember, isInRaftGroup } from '@apogee/ha'
import { type Host, MessageConst, type MessageExt, MessageSysFlag } from '@apogee/protocol'
import {
  CONFIG_CHECKSUMS,
  ConfigChecksums,
  hasApacheRun,
  type MessageStore,
  readCheckpoints,
  readOnlyDisk,
  readWhole,
} from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { ownRaftHost, raftFolder } from '../config/raft-group.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { ReplicaState } from '../replication/replica-state.ts'
import { ApacheTimers } from '../timer/apache-timers.ts'
import { LogFolder } from './log-folder.ts'

interface Replica {
  advertised: { readonly listenPort: number; readonly storeHost: Host }
  config: BrokerConfig
  groups: { readonly size: number }
  identity: { readonly storeId: string }
  offsets: ConsumerOffsetManager
  replicaState: ReplicaState
  store: MessageStore
  topics: { readonly size: number }
}

const COPY_PROPERTIES = [
  MessageConst.TIMER_DEQUEUE_MS,
  MessageConst.TIMER_ENQUEUE_MS,
  MessageConst.TRANSACTION_CHECK_TIMES,
  MessageConst.TRANSACTION_PREPARED_QUEUE_OFFSET,
]

/** RocketMQ 5 creates this file at each start, and Apogee removes it. */
function hasTimerWheel({ storePathRootDir }: BrokerConfigValues, disk: Disk): boolean {
  return disk.exists(`${storePathRootDir}/timerwheel`)
}

/** Requires two signs: a failed start also leaves a timer wheel, and earlier versions do not renew the lock's mark. */
function hasApacheServed(values: BrokerConfigValues, disk: Disk): boolean {
  const root = values.storePathRootDir
  if (hasTimerWheel(values, disk))
    return hasApacheRun(disk, root) || readCheckpoints(readOnlyDisk(disk), root).own === null
  if (!hasApacheRun(disk, root)) return false
  // RocketMQ 4 has no timer wheel.
  const checksums = new ConfigChecksums(`${root}/${CONFIG_CHECKSUMS}`, { disk, log: silentLogger })
  return ['topics', 'consumerOffset'].some(
    (name) => checksums.stateOf(`${root}/config/${name}.json`) === 'rewritten',
  )
}

/** Throws RAFT_STATE_OUTDATED after a rollback, because the group's old tables would replace Apache's. */
export function checkRaftState(values: BrokerConfigValues, disk: Disk): void {
  const root = values.storePathRootDir
  if (!hasApacheServed(values, disk) || !isInRaftGroup(raftFolder(root), disk)) return
  const text = `an Apache broker has used ${root} since it was in a Raft group: first run Apogee on the former master's store as a master, and on the others as its slaves, and then restore the Raft settings`
  throw new ApogeeError('RAFT_STATE_OUTDATED', text)
}

/**
 * Returns undefined unless an Apache master or slave has used the store last. Call it before the store gets its identity,
 * and before Apache's timer files are removed. Throws a DiskError.
 */
export function apacheReplicaOf(base: Replica, disk: Disk): ConvertedMember | undefined {
  const { config, groups, identity, offsets, replicaState, store, topics } = base
  const { values } = config
  const root = values.storePathRootDir
  const isNew = identity.storeId === '' && replicaState.slaves === null && !replicaState.wasSlave
  if (!isNew && !hasTimerWheel(values, disk)) return undefined
  if (isInRaftGroup(raftFolder(root), disk)) return undefined
  const epochStart = lastEpochStart(base, disk)
  const wasMaster = hasStoredLast(base, disk, epochStart ?? 0)
  // The operator does not want to wait for the other members.
  if (wasMaster && values.dLegerBootstrap) return undefined
  // A slave copies this time from its master. Outside controller mode, a slave that acts as the master advances it too.
  const timers = epochStart === null ? null : new ApacheTimers(root, disk).checkpoint()
  let consumed = 0
  for (const row of offsets.all())
    for (const [, offset] of row.offsets.entries()) consumed += offset + 1
  const progress = [timers?.dueMs ?? 0, consumed, topics.size + groups.size]
  const end = store.maxPhysicalOffset
  return { id: values.dLegerSelfId, term: 0, vote: '', end, wasMaster, progress }
}

/** In controller mode, the log offset at which the last master took over. Each epoch is a line `EPOCH-OFFSET`. */
function lastEpochStart({ config }: Replica, disk: Disk): number | null {
  const path =
    config.dump().get('storePathEpochFile') ||
    `${config.values.storePathRootDir}/epochFileCheckpoint`
  const line = /-(\d+)\s*$/.exec(readWhole(disk, path, { readOnly: true })?.toString() ?? '')
  return line === null ? null : Number(line[1])
}

/** Whether the newest original record lies at or above `from`, and names this broker as its store host. */
function hasStoredLast({ advertised, config, store }: Replica, disk: Disk, from: number): boolean {
  const { values } = config
  const log = new LogFolder(disk, [values.storePathCommitLog])
  const hosts = [advertised.storeHost.address, ownRaftHost(values)]
  for (const record of log.recordsBefore(store.maxPhysicalOffset)) {
    if (record.physicalOffset < from) break
    const { address, port } = record.storeHost
    if (!isCopy(record)) return hosts.includes(address) && port === advertised.listenPort
  }
  return false
}

/** Apache's copies of delayed and transactional messages keep the store host of the original, even after a failover. */
function isCopy({ properties, sysFlag, topic }: MessageExt): boolean {
  return (
    (sysFlag & MessageSysFlag.TRANSACTION_MASK) !== 0 ||
    properties.get(MessageConst.REAL_TOPIC) === topic ||
    COPY_PROPERTIES.some((name) => properties.has(name))
  )
}
