import { type Broker, replicaDiskProblem } from '@apogee/broker'
import type { RaftNode } from '@apogee/ha'

/**
 * A replica that lacks more of the log is not ready, so that a rolling upgrade does not stop the next broker yet. A replica
 * that keeps up can lack what is in flight, which is half of this.
 */
const BEHIND_BYTES_MAX = 16 << 20

/** Returns why a broker must not get traffic; null when it is ready. */
export function brokerNotReady({ services }: Broker): string | null {
  if (services === null) return 'starting'
  const { config, ha, outer, store } = services
  if (store.failure !== null) return 'the store has failed'
  const diskProblem = replicaDiskProblem(services)
  if (diskProblem !== null) return `cannot take over: ${diskProblem.message}`
  const slave = ha.slave?.status
  const isFollowing = slave === undefined || slave.state === 'following'
  const notFollowing = isFollowing
    ? null
    : `is not replicating from its master: ${slave.problem?.code ?? (slave.state === 'idle' ? 'none is known' : slave.state)}`
  // A member of a Raft group registers only when it has found its group, so that the group is the first reason.
  if (ha.raft !== null) {
    const { hasLeft, isDoubtful, isLeading, isSettled, membership, unfitness } = ha.raft.node
    if (notFollowing !== null) return notFollowing
    if (hasLeft) return 'is not a member of its Raft group: RAFT_NOT_MEMBER'
    if (!isLeading && !isSettled) return 'is still joining its Raft group'
    const isVoter = !isDoubtful && membership.voters.includes(config.values.dLegerSelfId)
    if (!isLeading && (!isVoter || isBehindLeader(ha.raft.node)))
      return 'is still catching up with its leader'
    if (!isLeading && unfitness !== null) return `cannot take over: ${unfitness}`
    if (!ha.raft.node.tables.isComplete) return 'is still waiting for a metadata snapshot'
    if (isLeading && config.values.brokerId !== 0) return 'is still taking over as the master'
  }
  const { refusedFor, registeredCount } = outer
  const { brokerId } = config.values
  const place = brokerId === 0 ? 'the master' : `the slave with brokerId=${brokerId}`
  if (refusedFor !== null)
    return `cannot register as ${place}: the broker at ${refusedFor} has that role`
  if (config.hasNameServers && config.nameServers.length === 0) {
    return `has no NameServers yet: no valid response from ${config.addressServer}`
  }
  if (config.values.namesrvAddr !== '' && registeredCount === 0) {
    return 'not registered with any NameServer'
  }
  // A switch needs the standby most when its primary is gone.
  if (services.site.status()?.canBePromoted) return null
  const isBehind = slave !== undefined && slave.masterOffset - slave.maxOffset > BEHIND_BYTES_MAX
  return notFollowing ?? (isBehind ? 'is still catching up with its master' : null)
}

function isBehindLeader({ admission, heardCommit, replication }: RaftNode): boolean {
  const missing = heardCommit - replication.stored
  // Only a witness lets the commit pass what this member has synced, so ordinary load does not affect the result.
  if (admission.witnesses.needsAllCopies) return heardCommit === 0 || missing > 0
  return missing > BEHIND_BYTES_MAX
}
