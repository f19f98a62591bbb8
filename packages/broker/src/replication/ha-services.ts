import { ApogeeError } from '@apogee/base'
import { type Clock, type Env, sleep } from '@apogee/env'
import { HaMaster, type HaPeerStatus, HaSlave, type PeerTrust } from '@apogee/ha'
import type { HaStoreNote } from '@apogee/protocol'
import { hostAndPort, RemotingError } from '@apogee/remoting'
import type { LogReplication } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { TableFile } from '../persist/table-file.ts'
import { haMasterOptions, haSlaveOptions, storeNoteOf } from './ha-options.ts'
import { LogConflicts, type LogConflictsDeps } from './log-conflicts.ts'
import type { RaftMember } from './raft/raft-member.ts'
import { UNNAMED } from './replica-state.ts'
import { standbyReplication } from './standby/standby-log.ts'

/** Replication of the log, either between a master and its slaves or within a Raft group. */
export type HaServices = ReplicationPair | RaftMember

/** Replication between a master and its slaves. The broker's role decides which of `master` and `slave` is set. */
export interface ReplicationPair {
  readonly master: HaMaster | null
  readonly slave: HaSlave | null
  readonly raft: null
  readonly conflicts: LogConflicts
  /** Called when a slave's replication changes its state. */
  changed: () => void
}

export interface HaServiceDeps extends Omit<LogConflictsDeps, 'clock'> {
  env: Env
  trust: PeerTrust
  files: { readonly replicaState: TableFile }
  advertised: { readonly brokerAddr: string }
  /** See TailRecoveryResult. */
  haPort: number | null
}

/** Pause before the master saves again which slaves follow it. */
const SAVE_AGAIN_MS = 1000

/** Creates the replication for this broker's role. Nothing listens or connects yet. */
export function haServices(config: BrokerConfig, deps: HaServiceDeps): ReplicationPair {
  const { values } = config
  const { advertised, env, log, store, trust } = deps
  const conflicts = new LogConflicts(config, { ...deps, clock: env.clock })
  const storeNote = (): HaStoreNote =>
    storeNoteOf(deps, advertised.brokerAddr, conflicts.recoversTail)
  const common = { env, log, replication: store.replication, storeNote }
  if (values.brokerRole !== 'SLAVE') {
    const master = new HaMaster(
      { ...haMasterOptions(values), trust, port: deps.haPort ?? values.haListenPort },
      {
        ...common,
        conflicts: conflicts.ofMaster,
        onFollows: (brokerId, logEnd) => {
          conflicts.agreed(brokerId)
          return saveFollower(brokerId, logEnd, deps)
        },
        // Offset commits rarely change the table's version. Raise it when a slave disconnects, so that a table repair can
        // tell that later saves are newer than that slave's copy.
        onLeaves: () => deps.offsets.dataVersion.next(),
      },
    )
    return { master, slave: null, raft: null, conflicts, changed: () => {} }
  }
  const options = { ...haSlaveOptions(values), trust }
  // Replication logs its own state changes; nothing to log here.
  const onChange = (): void => services.changed()
  const slave = deps.siteFile.isStandby
    ? standbyReplication(options, { ...common, onChange }, conflicts, deps)
    : new HaSlave(options, {
        ...common,
        conflicts: conflicts.ofSlave,
        onDiverged: ({ at }) => deps.restart({ cause: 'diverged', at }),
        onVerified: conflicts.verified,
        onChange,
      })
  const services: ReplicationPair = {
    master: null,
    slave,
    raft: null,
    conflicts,
    changed: () => {},
  }
  return services
}

/** Resolves once the master's next start is sure to know of this slave. Only then does the slave count as in sync. */
async function saveFollower(
  brokerId: number,
  logEnd: number,
  { env, files, replicaState }: HaServiceDeps,
): Promise<void> {
  replicaState.follows(brokerId, logEnd)
  while ((await files.replicaState.saveSoon()) !== null) {
    await sleep(env.clock, SAVE_AGAIN_MS)
  }
}

/** Tells a master's ReplicaState which slaves are connected. */
export function observeSlaves({
  ha,
  replicaState,
  store,
}: Pick<HaServiceDeps, 'replicaState' | 'store'> & { ha: HaServices }): void {
  if (ha.raft !== null || ha.master === null) return
  const connected = ha.master.peers.map(({ identity }) => identity?.brokerId ?? UNNAMED)
  replicaState.observe(connected, {
    start: store.minPhysicalOffset,
    end: store.replication.appended,
  })
}

/** How long a master that stops waits at most until its slaves have the end of the log. */
const DRAIN_MAX_MS = 2000
const DRAIN_POLL_MS = 10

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
    throw haPortFailure(values, cause as Error)
  }
}

/** Returns the error for a replication port that cannot be listened on. */
export function haPortFailure(values: BrokerConfig['values'], cause: Error): ApogeeError {
  const place = hostAndPort(values.bindAddress, values.haListenPort)
  const text = `cannot listen for slaves on ${place} (haListenPort): ${cause.message}`
  return new ApogeeError(RemotingError.BIND_FAILED, text, { cause })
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
    await sleep(clock, DRAIN_POLL_MS)
  }
  master.stop()
}
