// Connects the parts of a broker with its replication, between a master and its slaves or within a Raft group.

import type { Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { DiskWatch, type TableDamage } from '@apogee/ha'
import type { RemotingClient } from '@apogee/remoting'
import type { RecoveryReport } from '@apogee/store'
import type { StartDeps } from './broker-deps.ts'
import { type BaseServices, type OpenedStore, storeRoleFacts } from './broker-store.ts'
import { flushTables } from './broker-tables.ts'
import type { Role } from './config/role.ts'
import { anyReplica } from './peers/addressee.ts'
import { lacksEndOf } from './replication/apache-master-log.ts'
import { type HaServices, haServices } from './replication/ha-services.ts'
import { MasterWatch } from './replication/master-watch.ts'
import { OffsetHandover } from './replication/raft/offset-handover.ts'
import { OffsetQuorum } from './replication/raft/offset-quorum.ts'
import { RaftMember } from './replication/raft/raft-member.ts'
import type { RaftTables } from './replication/raft/raft-tables.ts'
import { RecordCopies } from './replication/record-copies.ts'
import { roleOf } from './replication/roles.ts'
import { SlaveService } from './replication/slave/slave-service.ts'
import type { TailRecoveryResult } from './replication/tail-recovery.ts'
import { sendObstacle } from './send/send-obstacle.ts'
import { storeRoleOf } from './start/start-roles.ts'
import { recoverTopics } from './topic/topic-recovery.ts'

export interface ReplicationServices {
  ha: HaServices
  role: Role
  masterWatch: MasterWatch
  diskWatch: DiskWatch
  copies: RecordCopies
}

/** Makes the replication for this broker's role. Nothing listens or connects yet. */
export function replicationServices(
  base: BaseServices,
  opened: OpenedStore,
  { haPort, recoversTail }: TailRecoveryResult,
  deps: StartDeps,
): ReplicationServices {
  const { config, store } = base
  const { env, log, restart } = deps
  const agreesAfterRepair = (at: number): Promise<boolean | null> =>
    copies.agreesAfterRepair(store, at)
  const probePath = `${config.values.storePathRootDir}/apogee.probe`
  const diskWatch = new DiskWatch(probePath, deps, store.replication)
  const ha =
    opened.raftTables === null
      ? haServices(config, {
          ...base,
          env,
          log,
          haPort,
          recoversTail,
          agreesAfterRepair,
          restart,
        })
      : joinRaftGroup(base, opened.raftTables, opened, { ...deps, diskWatch })
  const { raft } = ha
  const masterWatch = new MasterWatch(ha)
  const copies = recordCopies(base, env, raft)
  copies.serve(store)
  return { ha, role: roleOf(ha, base), masterWatch, diskWatch, copies }
}

export function recordCopies(
  base: BaseServices,
  { clock }: Env,
  raft: RaftMember | null,
): RecordCopies {
  const peers = raft === null ? base.peers.forCopies() : base.peers
  const replicas = peers.to(() => anyReplica(base))
  return new RecordCopies(base.config, { ...base, clock, replicas, raft })
}

/** Returns a client whose requests reach only the replicas of this broker. */
export function replicasOf(base: BaseServices): Pick<RemotingClient, 'invoke'> {
  return base.peers.to(() => anyReplica(base))
}

/** Makes the member of a Raft group, and connects the group's tables with its log and with their files. */
function joinRaftGroup(
  base: BaseServices,
  tables: RaftTables,
  { committed, report }: OpenedStore,
  deps: StartDeps & { diskWatch: DiskWatch },
): RaftMember {
  const { advertised, config, files, identity, offsets, schedule, slaveOffsets, store, timers } =
    base
  const { env, keepConfig, log } = deps
  const firstTerm = base.topics.dataVersion.stateVersion
  const sending = { clock: env.clock, config, diskWatch: deps.diskWatch, store }
  const parts = {
    advertised,
    identity,
    keepConfig,
    offsets,
    store,
    tables,
    firstTerm,
    storeRole: storeRoleOf(storeRoleFacts(base)),
    converted: base.replicaState.converted,
    trust: base.trust,
    replicas: replicasOf(base),
    sendObstacle: () => sendObstacle(sending),
    wasStoppedCleanly: !report.crashed,
    committedAtStart: report.dispatchedThrough,
    tableDamage: tableDamageOf(base, report),
  }
  if (report.damaged.length > 0) tables.skipped(report.damaged[0]!.from)
  const member = new RaftMember(config, { ...deps, ...parts })
  // The store's previous role is overwritten only now that the Raft state has it.
  base.replicaState.started(true, identity.replicaSetId !== null, store.maxPhysicalOffset)
  // Save changed topics and groups, and answer their requests, only once every later master has the change.
  committed.ready = (done) => member.whenCommitted(done)
  const { node } = member
  // A founder has no other copy of its tables.
  const isRepairable = node.tables.current.source !== 'master'
  const common = { client: replicasOf(base), clock: env.clock, log, node }
  const applied = (): number => store.watermarks.dispatched
  tables.open({
    store,
    missingLog: base.missingLog,
    schedule,
    timers,
    origin: node.tables,
    append: (body) => node.append(body),
    hasLegacyMember: () => node.peers.some(({ controlRevision }) => controlRevision === 0),
    leader: node,
    handover: new OffsetHandover(config, { ...common, committed: slaveOffsets, applied }),
    quorum: new OffsetQuorum({
      ...common,
      offsets,
      saveCommitted: () => files.slaveOffsets.saveSoon(),
    }),
    save: async () => {
      const { current, wasAccepted } = node.tables
      if (current.source === 'group') await base.repairs.end(isRepairable && !wasAccepted)
      const [failed] = await flushTables(files)
      if (failed) throw failed
    },
  })
  return member
}

function tableDamageOf(
  { repairs }: BaseServices,
  { damaged }: RecoveryReport,
): TableDamage | undefined {
  const skippedTo = damaged.at(-1)?.to ?? 0
  return repairs.isDue || skippedTo > 0 ? { hasDamagedFile: repairs.isDue, skippedTo } : undefined
}

/** Returns null for a master and for a member of a Raft group. */
export function slaveService(
  parts: BaseServices & ReplicationServices,
  common: { clock: Env['clock']; log: Logger },
): SlaveService | null {
  const { config, ha, masterWatch: watch, slaveOffsets: committed } = parts
  // In a Raft group any node can become the master while it runs; RoleChanges sees to that.
  if (ha.raft !== null) return null
  // Consumers go on without the group, so that its next master must not send them back to these offsets.
  parts.offsetResets.clear()
  if (ha.slave === null) {
    // Clients committed these while this broker was a slave; they were kept only to be sent to its master.
    committed.clear()
    return null
  }
  const master = parts.peers.to(() => ({ ...anyReplica(parts), brokerId: 0, replicaSetId: null }))
  const service = new SlaveService(config, {
    ...parts,
    ...common,
    committed,
    replication: ha.slave,
    lacksOwnEnd: (address, runtime) =>
      lacksEndOf(parts.store.replication, { address, runtime }, master),
    watch,
    recoverTopics: () => recoverTopics({ ...parts, ...common }),
  })
  ha.changed = () => service.replicationChanged()
  return service
}
