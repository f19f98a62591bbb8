import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { followerId } from '../config/raft-group.ts'
import type { HaServices } from '../replication/ha-services.ts'
import { linkSlowsSends } from '../replication/link-load.ts'
import type { RaftMember } from '../replication/raft/raft-member.ts'
import { lagOf, slaveName } from '../replication/replication-info.ts'
import type { Site } from '../replication/standby/site.ts'
import { standbyNumbers } from './standby-numbers.ts'

/** A gauge without the labels that all metrics of a broker have. */
export interface ReplicationNumber {
  readonly name: string
  readonly labels: Record<string, string>
  readonly value: number
}

export interface ReplicationNumbersDeps {
  config: BrokerConfig
  store: MessageStore
  ha: HaServices
  site: Pick<Site, 'status'>
}

/** The metrics of replication. Their names are Apogee's own, since RocketMQ 5.x has none for them. */
export function* replicationNumbers(deps: ReplicationNumbersDeps): Generator<ReplicationNumber> {
  const { config, ha, store } = deps
  const { brokerId, brokerRole } = config.values
  const role = { role: brokerRole.toLowerCase(), broker_id: String(brokerId) }
  yield { name: 'apogee_broker_role', labels: role, value: 1 }
  const { appended, confirmed } = store.watermarks
  yield { name: 'apogee_replication_log_end_offset', labels: {}, value: appended }
  yield { name: 'apogee_replication_confirmed_offset', labels: {}, value: confirmed }
  for (const [name, value] of standbyNumbers(deps.site.status())) yield { name, labels: {}, value }
  if (ha.raft !== null) yield* ofRaftGroup(ha.raft)
  if (ha.master !== null) yield* ofMaster(deps, ha.master)
  if (ha.slave !== null) yield* ofSlave(ha.slave)
}

function* ofRaftGroup({ master, node }: RaftMember): Generator<ReplicationNumber> {
  yield { name: 'apogee_raft_role', labels: { role: node.role }, value: 1 }
  yield { name: 'apogee_raft_has_leader', labels: {}, value: node.leader === null ? 0 : 1 }
  yield { name: 'apogee_raft_term', labels: {}, value: node.term }
  yield { name: 'apogee_raft_commit_offset', labels: {}, value: node.commit }
  const { voters } = node.membership
  yield { name: 'apogee_raft_voters', labels: {}, value: voters.length }
  if (master === null) return
  const inSync = master.peers.filter((peer) => peer.inSync).map((peer) => peer.identity?.brokerId)
  const value = voters.filter((id) => id === node.leader || inSync.includes(followerId(id))).length
  const marked = node.witnesses.filter((one) => one.stored > 0 && !one.isLearner).length
  yield { name: 'apogee_raft_voters_in_sync', labels: {}, value: value + marked }
  const isSingle = node.admission.witnesses.reducedCopies === 1
  yield { name: 'apogee_raft_single_copy', labels: {}, value: Number(isSingle) }
  const { cuts } = node.admission.problems
  for (const [member, peer] of cuts.pairs) {
    const value = Number(cuts.separates(member, peer))
    yield { name: 'apogee_raft_members_cut', labels: { member, peer }, value }
  }
}

function* ofMaster(
  deps: ReplicationNumbersDeps,
  master: NonNullable<HaServices['master']>,
): Generator<ReplicationNumber> {
  yield { name: 'apogee_replication_slaves', labels: {}, value: master.connected }
  yield { name: 'apogee_replication_in_sync_replicas', labels: {}, value: master.inSyncReplicas }
  const { peers } = master
  for (const peer of peers) {
    const labels = { slave: slaveName(peer), address: peer.address, protocol: peer.protocol }
    yield { name: 'apogee_replication_slave_ack_offset', labels, value: peer.ackOffset }
    yield { name: 'apogee_replication_slave_gap_bytes', labels, value: peer.gap }
    yield { name: 'apogee_replication_slave_in_sync', labels, value: peer.inSync ? 1 : 0 }
    yield { name: 'apogee_replication_slave_bytes_per_second', labels, value: peer.bytesPerSecond }
    const { delayMs, isSaturated, roundTripMs } = peer.load
    const slowsSends = linkSlowsSends(deps, peer, peers)
    yield { name: 'apogee_replication_link_round_trip_seconds', labels, value: roundTripMs / 1000 }
    yield { name: 'apogee_replication_link_delay_seconds', labels, value: delayMs / 1000 }
    yield { name: 'apogee_replication_link_saturated', labels, value: Number(isSaturated) }
    yield { name: 'apogee_replication_link_slows_sends', labels, value: Number(slowsSends) }
  }
}

function* ofSlave({ status }: NonNullable<HaServices['slave']>): Generator<ReplicationNumber> {
  const { bytesPerSecond, masterOffset, problem, protocol, state } = status
  yield { name: 'apogee_replication_state', labels: { state, protocol }, value: 1 }
  yield { name: 'apogee_replication_following', labels: {}, value: state === 'following' ? 1 : 0 }
  yield {
    name: 'apogee_replication_problem',
    labels: { code: problem?.code ?? '' },
    value: problem ? 1 : 0,
  }
  yield { name: 'apogee_replication_master_offset', labels: {}, value: masterOffset }
  yield { name: 'apogee_replication_lag_bytes', labels: {}, value: lagOf(status) }
  yield { name: 'apogee_replication_received_bytes_per_second', labels: {}, value: bytesPerSecond }
}
