const CODES = 'the [replication error codes](replication-errors.md)'

/** The advice to an operator for each warning and error of `packages/ha`. */
export const HA_ADVICE: Readonly<Record<string, string>> = {
  ha_diverged:
    "If you need the truncated messages, their raw records are in the store's `diverged/` directory. `haDivergedTailMax` limits how much a slave truncates automatically.",
  ha_in_sync:
    "Start the missing slaves, or check their logs for replication errors. `apogee broker replication` shows each slave's lag.",
  ha_log_start_unknown:
    'Do not promote this slave. Give it a NameServer with which the master registers, and restart it with an empty store.',
  ha_not_following: `Expected while the master restarts. Otherwise look up \`code\` in ${CODES}. For HA_DIVERGED_TOO_FAR, run \`apogee broker resolve-divergence\`.`,
  ha_peer_not_allowed:
    'If `address` belongs to a slave, add it to `haAllowedPeers` on the master. Otherwise find out what connects to `haListenPort`.',
  ha_peer_refused: `Look up \`code\` in ${CODES}. Master and slave need the same \`brokerClusterName\`, \`brokerName\`, \`mappedFileSizeCommitLog\` and \`haSharedSecret\`.`,
  ha_too_many_connections:
    'Find out what is connecting to `haListenPort` from `address`, and restrict `haAllowedPeers` to the slaves.',
  replica_disk_unusable:
    'Check the volume that contains `path`. Do not stop the leader or master until this member is ready again. See [A disk is full](../operating/recovery.md#a-disk-is-full).',
  raft_append_failed:
    "Check this member's log for `disk_full` or disk errors, and free space or replace the disk. The member then catches up automatically.",
  raft_elected_in_doubt:
    'Messages after commit log offset `end` are lost; check whether producers need to resend them. Find out why a majority of members lost their stores.',
  raft_loss_accepted:
    'Check whether producers need to resend messages. Start the other data member with an empty store.',
  raft_log_doubtful:
    'Keep all members running until this one has caught up. If the warning recurs after crashes, check that the disk honors fsync.',
  raft_log_read_failed:
    "ENOENT in `err` is harmless: retention has just deleted the file. Otherwise check this member's disk. It steps down if a range stays unreadable for several seconds.",
  raft_log_truncated:
    'Expected after a leader change. The truncated records were never committed or acknowledged to producers.',
  raft_member_rejected:
    'Depending on `reason`, add the broker with `apogee broker add-member`, or stop it and correct its `dLegerPeers`.',
  raft_peer_connection_failed: `For RAFT_PEER_AWAY or RAFT_PEER_SILENT, check that \`peer\` is running and reachable at its \`dLegerPeers\` address. Otherwise see \`reason\` and ${CODES}.`,
  raft_peer_refused: `If \`address\` belongs to a member, correct the setting identified in \`reason\`; see ${CODES}. Otherwise find out what is connecting to the Raft port.`,
  raft_state_damaged: 'Check the disk. The member rewrites `path` from its other copies.',
  raft_state_lost:
    'Check the disk. The member catches up by itself; keep the other members running until it has.',
  raft_store_lost:
    'Expected if you replaced the disk or emptied the store; keep the other members running until this one has caught up. Otherwise check `storePathRootDir` and its volume.',
  raft_store_older:
    'Expected if you restored a backup; keep the other members running until this one has caught up. Otherwise check that the disk honors fsync.',
  raft_tables_unverified:
    'Check the disks of all members. Verify the topics, groups and consumer offsets, and repeat the changes that are missing.',
  raft_members_cut:
    'Check firewalls, routes and DNS between the two members, and keep the leader running until they are connected. `apogee doctor` shows whether the group could elect another leader.',
  raft_waits_for_members:
    'Start the members listed in `reason`. Set `dLegerBootstrap=true` only if the Raft group is new and must start without them.',
}
