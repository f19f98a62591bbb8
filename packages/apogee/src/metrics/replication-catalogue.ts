import { families, type MetricSection } from './metric-family.ts'

const REPLICATION: MetricSection = {
  title: 'Replication',
  introduction:
    'A Raft leader reports as a master, and every other member as a slave. Offsets are byte positions in the commit log.',
  families: [
    ...families('gauge', ['role', 'broker_id'], {
      apogee_broker_role: 'Always 1; role is async_master, sync_master or slave.',
    }),
    ...families('gauge', [], {
      apogee_replication_log_end_offset: 'End offset of the commit log.',
      apogee_replication_confirmed_offset:
        'Commit log offset up to which messages are visible to consumers.',
      apogee_replication_slaves: 'On a master: the connected slaves.',
      apogee_replication_in_sync_replicas: 'On a master: the in-sync replicas, including itself.',
    }),
    ...families('gauge', ['slave', 'address', 'protocol'], {
      apogee_replication_slave_ack_offset: 'On a master: the offset that a slave has acknowledged.',
      apogee_replication_slave_gap_bytes: 'On a master: the replication lag of a slave, in bytes.',
      apogee_replication_slave_in_sync: 'On a master: 1 if a slave is in sync, otherwise 0.',
      apogee_replication_slave_bytes_per_second:
        'On a master: the replication throughput to a slave.',
      apogee_replication_link_round_trip_seconds:
        'On a master: the lowest recent round trip to a slave.',
      apogee_replication_link_delay_seconds:
        'On a master: how long data for a slave waits beyond that round trip.',
      apogee_replication_link_saturated:
        'On a master: 1 if the link to a slave has been the bottleneck for some seconds, otherwise 0.',
      apogee_replication_link_slows_sends:
        'On a master: 1 if the link to a slave is saturated and sends must wait for it, otherwise 0.',
    }),
    ...families('gauge', ['state', 'protocol'], {
      apogee_replication_state: 'On a slave: always 1; the labels give its replication state.',
    }),
    ...families('gauge', ['code'], {
      apogee_replication_problem:
        'On a slave: 1 with the code of the error that blocks replication, otherwise 0 with an empty code.',
    }),
    ...families('gauge', [], {
      apogee_replication_following:
        'On a slave: 1 if it is replicating from its master, otherwise 0.',
      apogee_replication_master_offset:
        'On a slave: the last known commit log end offset of its master.',
      apogee_replication_lag_bytes: 'On a slave: its replication lag, in bytes.',
      apogee_replication_received_bytes_per_second:
        'On a slave: the incoming replication throughput; 0 in a Raft group.',
    }),
  ],
}

const RAFT: MetricSection = {
  title: 'Raft group',
  introduction: 'Only members of a Raft group report these.',
  families: [
    ...families('gauge', ['role'], {
      apogee_raft_role:
        'Always 1; the label gives the role of this member, such as leader or follower.',
    }),
    ...families('gauge', [], {
      apogee_raft_client_address_up:
        '1 if dLegerClientAddress reached the leader when the previous scrape probed it, otherwise 0.',
      apogee_raft_has_leader: '1 if this member knows the current leader, otherwise 0.',
      apogee_raft_voters: 'Voting members of the group, as far as this member knows.',
      apogee_raft_voters_in_sync:
        'On the leader: the voting members that are connected and in sync, including itself.',
      apogee_raft_single_copy:
        'On the leader: 1 while a witness stands in for the other data member, so that writes are committed on one disk; otherwise 0.',
      apogee_raft_witness_mark_bytes:
        'On a witness: the commit log offset that a member must have reached to get its vote.',
      apogee_raft_term: 'The current term.',
      apogee_raft_commit_offset:
        'Highest commit log offset that this member knows to be committed.',
    }),
    ...families('gauge', ['member', 'peer'], {
      apogee_raft_members_cut:
        'On the leader, for each pair of voting members: 1 if both are running but one cannot connect to the other, otherwise 0.',
    }),
    ...families('counter', [], {
      apogee_raft_elections_total: 'Elections in which this member was a candidate.',
      apogee_raft_leader_changes_total:
        'Leader changes seen by this member, including the first leader.',
      apogee_raft_forwarded_requests_total:
        'Client requests that this member forwarded to the leader.',
    }),
    ...families('histogram', [], {
      apogee_raft_commit_latency_milliseconds:
        'Commit latency on the leader, sampled one write at a time.',
    }),
  ],
}

const STANDBY: MetricSection = {
  title: 'Standby site',
  introduction:
    'Only brokers that know another site report these, except for the unreplicated ranges. A standby reports its own lag, and a master that of its most current standby.',
  families: families('gauge', [], {
    apogee_broker_is_standby: '1 on a standby, and 0 at the primary site.',
    apogee_standby_connected:
      '1 if this standby, or any standby of this master, is replicating; otherwise 0.',
    apogee_standby_ready:
      '1 if this standby, or any standby of this master, could take over now without a loss; otherwise 0. Absent if unknown.',
    apogee_standby_lag_seconds:
      'Age of the oldest message that the standby lacks. On a disconnected standby, the time since it was last current.',
    apogee_standby_lag_messages:
      'Records that the standby lacks, including those of system topics. Estimated for a large backlog, and absent if unknown.',
    apogee_standby_unreplicated_ranges:
      'Parts of its commit log that this broker has set aside in diverged/, and that are not yet resent or dismissed.',
  }),
}

export const REPLICATION_SECTIONS: readonly MetricSection[] = [REPLICATION, RAFT, STANDBY]
