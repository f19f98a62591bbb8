import { ApogeeError } from '@apogee/base'
import type { Clock, Env } from '@apogee/env'
import { HaMaster, type HaPeerStatus, HaSlave } from '@apogee/ha'
import type { HaStoreNote } from '@apogee/protocol'
import { hostAndPort, type Logger, RemotingError } from '@apogee/remoting'
import type { LogReplication } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { StoreIdentity } from '../versions/store-identity.ts'
import type { GroupMember } from './group/group-member.ts'
import { haMasterOptions, haSlaveOptions } from './ha-options.ts'
import type { LogCut } from './mend-log.ts'

/** Replication of the log, either between a master and its slaves or within a Raft group. */
export type HaServices = ReplicationPair | GroupMember

/** Replication between a master and its slaves. The broker's role decides which of `master` and `slave` is set. */
export interface ReplicationPair {
  readonly master: HaMaster | null
  readonly slave: HaSlave | null
  readonly group: null
  /** Called when a slave's replication changes its state. */
  changed: () => void
}

export interface HaServiceDeps {
  env: Env
  log: Logger
  replication: LogReplication
  identity: StoreIdentity
  /** Called when the slave's log differs from its master's. The log must then be cut while the store is closed. */
  diverged: (cut: LogCut) => void
  /**
   * Called with the brokerId of a slave that begins to follow this master. With a promise, the slave counts as in sync only
   * once that is fulfilled.
   */
  follows: (brokerId: number) => void | Promise<void>
}

/** Creates the replication for this broker's role. Nothing listens or connects yet. */
export function haServices({ values }: BrokerConfig, deps: HaServiceDeps): ReplicationPair {
  const { env, identity, log, replication } = deps
  const storeNote = (): HaStoreNote => {
    const { replicaSetId, storeId } = identity
    return { storeId, replicaSetId, takesBack: false }
  }
  if (values.brokerRole !== 'SLAVE') {
    const { follows: onFollows } = deps
    const master = new HaMaster(haMasterOptions(values), {
      env,
      log,
      replication,
      storeNote,
      onFollows,
    })
    return { master, slave: null, group: null, changed: () => {} }
  }
  const slave = new HaSlave(haSlaveOptions(values), {
    env,
    log,
    replication,
    storeNote,
    onDiverged: deps.diverged,
    onVerified: (master) => {
      if (master?.replicaSetId) identity.join(master.replicaSetId)
    },
    // Replication logs its own state changes; nothing to log here.
    onChange: () => services.changed(),
  })
  const services: ReplicationPair = { master: null, slave, group: null, changed: () => {} }
  return services
}

/** How long a master that stops waits at most until its slaves have the end of the log. */
const DRAIN_MAX_MS = 2000
const DRAIN_LOOK_MS = 10

/**
 * Makes a master listen for slaves. From then on, a SYNC_MASTER with inSyncReplicas > 1 acknowledges a message only when
 * enough slaves have it. Resolves to the port, 0 on a slave. Rejects with REMOTING_BIND_FAILED.
 */
export async function startReplication(
  { master }: ReplicationPair,
  { values }: BrokerConfig,
  replication: LogReplication,
): Promise<number> {
  if (master === null) return 0
  const { brokerRole, inSyncReplicas, slaveTimeout } = values
  if (brokerRole === 'SYNC_MASTER' && inSyncReplicas > 1) replication.requireReplicas(slaveTimeout)
  try {
    return await master.start()
  } catch (cause) {
    const place = hostAndPort(values.bindAddress, values.haListenPort)
    const text = `cannot listen for slaves on ${place} (haListenPort): ${(cause as Error).message}`
    throw new ApogeeError(RemotingError.BIND_FAILED, text, { cause })
  }
}

/** Stops replication. Before that, slaves that are not far behind get the rest of the log, if they take it by `untilMs`. */
export async function stopReplication(
  { master, slave }: ReplicationPair,
  { values }: BrokerConfig,
  clock: Clock,
  untilMs: number,
): Promise<void> {
  slave?.stop()
  if (master === null) return
  const endMs = Math.min(untilMs, clock.monotonicMs() + DRAIN_MAX_MS)
  const isNear = ({ gap }: HaPeerStatus): boolean => gap > 0 && gap <= values.haMaxGapNotInSync
  while (clock.monotonicMs() < endMs && master.peers.some(isNear)) {
    await new Promise<void>((resolve) => clock.after(DRAIN_LOOK_MS, resolve))
  }
  master.stop()
}
