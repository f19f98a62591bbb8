// Connects the parts of a broker with its replication, between a master and its slaves or within a Raft group.

import { ApogeeError, type Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { DiskWatch, isInRaftGroup, type StoreRole, type TableDamage } from '@apogee/ha'
import type { RemotingClient } from '@apogee/remoting'
import type { RecoveryReport } from '@apogee/store'
import type { StartDeps } from './broker-deps.ts'
import { rewindProgress } from './broker-rewind.ts'
import type { BaseServices, OpenedStore } from './broker-store.ts'
import { flushTables } from './broker-tables.ts'
import { raftFolder } from './config/raft-group.ts'
import type { Role } from './config/role.ts'
import { apacheReplicaOf } from './handover/apache-replica.ts'
import { boundOffsets, lowerOffsets } from './offset/bound-offsets.ts'
import { anyReplica } from './peers/addressee.ts'
import { lacksEndOf } from './replication/apache-master-log.ts'
import { advanceToProgress } from './replication/emptied-queues.ts'
import { type HaServices, haServices } from './replication/ha-services.ts'
import { MasterWatch } from './replication/master-watch.ts'
import { OffsetHandover } from './replication/raft/offset-handover.ts'
import { OffsetQuorum } from './replication/raft/offset-quorum.ts'
import { RaftMember } from './replication/raft/raft-member.ts'
import type { RaftTables } from './replication/raft/raft-tables.ts'
import { RecordCopies } from './replication/record-copies.ts'
import { repairBeforeServing } from './replication/repair-before-serving.ts'
import { roleOf } from './replication/roles.ts'
import { SlaveService } from './replication/slave/slave-service.ts'
import { TailRecovery, type TailRecoveryResult } from './replication/tail-recovery.ts'
import { recoverTopics } from './topic/topic-recovery.ts'

export interface ReplicationServices {
  ha: HaServices
  role: Role
  masterWatch: MasterWatch
  diskWatch: DiskWatch
  copies: RecordCopies
}

/**
 * Makes the tables fit the recovered log, and waits until the topics are on disk. A master first takes back what only
 * its slaves have.
 */
export async function reconcileTables(
  base: BaseServices,
  { crashed, endMissing, isOlder, lacksQueueBounds }: RecoveryReport,
  { answer, env, log }: StartDeps,
): Promise<TailRecoveryResult> {
  const { config, files, identity, replicaState, slaveOffsets, store, timers, topics } = base
  const { repairs } = base
  const isRaft = config.values.enableDLegerCommitLog
  if (!isRaft || store.maxPhysicalOffset === 0) replicaState.setConverted(undefined)
  if (isRaft && replicaState.converted === undefined && storeRoleOf(base) !== 'empty') {
    replicaState.setConverted(apacheReplicaOf(base, env.disk))
    // The steps below remove the evidence.
    if (replicaState.converted !== undefined) await files.replicaState.saveSoon()
  }
  identity.open()
  // No replica has a copy of these.
  await repairs.end(false, ['slaveOffsets', ...(isRaft ? [] : ['queueLocks', 'offsetResets'])])
  const isMaster = config.values.brokerRole !== 'SLAVE'
  let result: TailRecoveryResult = { recoversTail: false, truncation: null, haPort: null }
  // A master that has discarded its side of a divergence fills the rest of its log with other messages.
  const divergedAt =
    isMaster && replicaState.tailRecovery?.isChosen ? store.maxPhysicalOffset : null
  if (isMaster) {
    if (replicaState.wasSlave) topics.takeOver()
    if (endMissing || isOlder || replicaState.wasSlave || replicaState.tailRecovery !== null) {
      // Tail recovery clears this evidence.
      base.logBreaks.markLoss()
      await files.logBreaks.saveSoon()
    }
    const flush = (): Promise<Error[]> => flushTables(files)
    const copies = recordCopies(base, env, null)
    // A lost file takes long to fetch, so that begins before a slave connects.
    if (store.damageReport.open.some(({ kind }) => kind === 'log_file')) copies.serve(store)
    const deps = { ...base, answer, copies, env, log, flush, endMissing }
    result = await new TailRecovery(config, deps).run()
    if (result.truncation === null) await giveUpRepairs(base)
    if (result.truncation === null && lacksQueueBounds)
      await repairBeforeServing(config.values.haTakeBackTimeout, { ...deps, clock: env.clock })
    advanceToProgress(base, log)
    boundOffsets(base.offsets, store)
  } else adjustToSite(base, log)
  base.logBreaks.started(
    {
      position: divergedAt ?? store.maxPhysicalOffset,
      atMs: env.clock.wallMs(),
      kind: crashed ? 'kill' : 'unknown',
    },
    env.disk.fileId?.(`${config.values.storePathRootDir}/lock`) ?? null,
    isMaster,
  )
  await recoverTopics({ ...base, clock: env.clock, log })
  await files.deleted.saveSoon()
  await files.topics.saveSoon()
  timers.addApacheProgress()
  await base.missingLog.takeReturned(store, (range, saved) =>
    rewindProgress(base, range, saved, log),
  )
  // Apache's checkpoint is replaced, so what it says must be in a file of this broker.
  if ((await files.timers.saveSoon()) === null) timers.forgetApacheFiles()
  if (isRaft) {
    slaveOffsets.join(isInRaftGroup(raftFolder(config.values.storePathRootDir), env.disk))
    await files.slaveOffsets.saveSoon()
  } else replicaState.started(!isMaster, identity.replicaSetId !== null)
  if (isMaster) identity.found()
  await Promise.all(
    [files.replicaState, files.identity, files.logBreaks].map((one) => one.saveSoon()),
  )
  return result
}

/** Prepares the tables of a standby, or of a promoted one that founds a Raft group like a master. */
function adjustToSite(base: BaseServices, log: Logger): void {
  const { logBreaks, offsets, siteFile, slaveOffsets, store, topics } = base
  const isFounder = siteFile.state.promotion === 'founder'
  if (!isFounder && !siteFile.isStandby) return
  // Offsets that this broker accepted as a replica may count messages that the other site never had.
  slaveOffsets.clear()
  base.lockOwners.clear()
  if (isFounder || siteFile.state.ownFrom >= 0) lowerOffsets(offsets, store)
  if (!isFounder) return
  topics.takeOver()
  logBreaks.markLoss()
  advanceToProgress(base, log)
}

/** Ends the repairs that no slave has completed. Rejects with CONFIG_FILE_DAMAGED instead of serving without a table. */
async function giveUpRepairs({ repairs }: BaseServices): Promise<void> {
  const paths = repairs.unusable
  if (paths.length === 0) return await repairs.end(false)
  const message = `no slave has provided a copy of the damaged ${paths.join(', ')}: start a slave first, restore each file from a backup, or move it and its .bak file away to start without their content`
  throw new ApogeeError('CONFIG_FILE_DAMAGED', message)
}

/** Makes the replication for this broker's role. Nothing listens or connects yet. */
export function replicationServices(
  base: BaseServices,
  opened: OpenedStore,
  { haPort, recoversTail }: TailRecoveryResult,
  deps: StartDeps,
): ReplicationServices {
  const { config, store } = base
  const { diverged: truncateAndRestart, env, log } = deps
  const agreesAfterRepair = (at: number): Promise<boolean> => copies.agreesAfterRepair(store, at)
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
          truncateAndRestart,
        })
      : joinRaftGroup(base, opened.raftTables, opened, { ...deps, diskWatch })
  const { raft } = ha
  const masterWatch = new MasterWatch(ha)
  const copies = recordCopies(base, env, raft)
  copies.serve(store)
  return { ha, role: roleOf(ha, base), masterWatch, diskWatch, copies }
}

function recordCopies(base: BaseServices, { clock }: Env, raft: RaftMember | null): RecordCopies {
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
  const parts = {
    advertised,
    identity,
    keepConfig,
    offsets,
    store,
    tables,
    firstTerm,
    storeRole: storeRoleOf(base),
    converted: base.replicaState.converted,
    trust: base.trust,
    wasStoppedCleanly: !report.crashed,
    tableDamage: tableDamageOf(base, report),
  }
  if (report.damaged.length > 0) tables.skipped(report.damaged[0]!.from)
  const member = new RaftMember(config, { ...deps, ...parts })
  // The store's previous role is overwritten only now that the Raft state has it.
  base.replicaState.started(true, identity.replicaSetId !== null)
  // Save changed topics and groups, and answer their requests, only once every later master has the change.
  committed.ready = (done) => member.whenCommitted(done)
  const { node } = member
  // A founder has no other copy of its tables.
  const isRepairable = node.tables.current.source !== 'master'
  const common = { client: replicasOf(base), clock: env.clock, log, node }
  const applied = (): number => store.watermarks.dispatched
  tables.open({
    store,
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

function storeRoleOf({ groups, replicaState, siteFile, store, topics }: BaseServices): StoreRole {
  if (siteFile.state.promotion === 'founder') return 'master'
  const hasTopics = [...topics.all()].some(({ topicName }) => !topics.isSystemTopic(topicName))
  if (store.replication.appended === 0 && !hasTopics && !groups.hasUserGroups) return 'empty'
  return replicaState.wasSlave || replicaState.converted ? 'slave' : 'master'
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
