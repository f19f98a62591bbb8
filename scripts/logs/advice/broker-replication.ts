const CHECK_DISK = "Check the store's free disk space, file permissions and disk health."
const DIVERGED = '[Logs have diverged](../operating/recovery.md#logs-have-diverged)'

/** For the replication of a broker, between a master and its slaves or within a Raft group. */
export const BROKER_REPLICATION_ADVICE: Readonly<Record<string, string>> = {
  diverged_log_truncated:
    'The broker restarts in place and catches up automatically. The removed messages are saved in the file shown in `keep`. If its name ends in `-kept.log`, list them with `apogee standby unreplicated`.',
  diverged_tail_removed:
    'No action needed. Of the files in `diverged/` that have only unacknowledged records, the broker keeps the newest 16, up to 2 GiB in total.',
  group_creation_at_master_failed:
    'Check `remark`, and create the group with `apogee group create`. Otherwise its offsets are dropped, and messages may be redelivered.',
  ha_apache_slave_ahead:
    'To keep the messages, stop this master before it accepts sends, and [promote the slave](../operating/recovery.md#a-master-is-lost-for-good). To discard them, start the slave with an empty store.',
  ha_diverged_side_discarded:
    "Expected after `apogee broker resolve-divergence`. Run `apogee standby resend` to send its messages again, and then delete the file in the store's `diverged/` directory.",
  ha_logs_diverged: `Run \`apogee doctor\` to see the messages unique to each side, and choose which side to keep. See ${DIVERGED}.`,
  ha_master_unusable:
    'Follow the instructions in `reason`. See [A slave does not follow](../operating/recovery.md#a-slave-does-not-follow).',
  ha_slave_ahead:
    'The master copies the missing messages and resumes service automatically. If you did not restore or replace its store, check its disk.',
  ha_slave_only_entries:
    'If the master has lost the topics or groups in `names`, create them there. If they are obsolete, delete them on the master, which also removes them from the slave.',
  ha_table_recovery_failed:
    "Check that the master can reach the slave's main port, and restart the master. Then verify the topics, groups and offsets, and recreate any that are missing.",
  ha_table_sync_failed:
    "Expected while the master restarts. If `ha_table_sync_resumed` does not follow, check `reason` and that the slave can reach the master's main port.",
  ha_tail_recovery_incomplete: `Start the slaves in \`missing\`, and check them with \`apogee cluster replicas\`. If one reports a divergence, see ${DIVERGED}.`,
  ha_tail_recovery_started:
    'Expected after a power failure, or with a restored or empty store. Make sure that the slaves are running: the master waits up to `haTakeBackTimeout` for them.',
  log_file_released_by_master:
    'Free disk space on this replica, and do not promote it until it has caught up. See [A disk is full](../operating/recovery.md#a-disk-is-full).',
  log_repair_awaited:
    'Make sure that the slaves are running. The master waits while the repair progresses, and fails after `haTakeBackTimeout` without progress.',
  log_reseed:
    "No action needed: the broker was offline for longer than its master's retention period. The replica is incomplete until `apogee cluster replicas` shows that it has caught up.",
  queue_advance_failed: `${CHECK_DISK} Then restart the broker.`,
  raft_bootstrap_left_on:
    "Remove `dLegerBootstrap` from this broker's configuration. It is needed only the first time a Raft group starts.",
  raft_client_not_served:
    'Check `reason`. If there is no leader, restore the quorum. Otherwise check that this member can reach the main port of `leader`, and that both have the same TLS settings and credentials.',
  raft_client_port_failed:
    'Stop the process that bound `dLegerClientPort` while this member had no leader.',
  raft_left:
    'Stop the broker if you removed it intentionally. Otherwise add it back with `apogee broker add-member`; it can keep its store.',
  raft_members_save_failed:
    "Copy the logged `dLegerPeers` value into the broker's configuration file, or make that file writable.",
  raft_peers_edited:
    'Revert the change to `dLegerPeers`, or run the commands in `reason` while a quorum of the old members is up. See [Members](../operating/clusters.md#members).',
  raft_preferred_leader_unknown:
    'Use `apogee broker set-config` to set `preferredLeaderId` to IDs listed in `dLegerPeers`.',
  raft_commit_stalled:
    'Check the disks of the followers, and their links to the leader. Producers use the other masters until the group commits again.',
  raft_stop_without_successor:
    'Expected when you stop the whole Raft group. Otherwise restart this member, and check `/readyz` and the log of each member in `reason` before the next stop.',
  raft_snapshot_queues_failed: `${CHECK_DISK} The leader retries at its next snapshot.`,
  raft_table_append_failed:
    "Expected during a leader change; retry any failed admin command. If it persists, check the leader's disk, and verify the quorum with `apogee broker members`.",
  raft_table_apply_failed:
    'If `err` is a disk error, check the disk. Otherwise report a bug with this line. A leadership transfer (`apogee broker lead`) makes the new leader write a snapshot.',
  raft_table_too_large:
    'Finish the rolling upgrade. Until then, do not transfer leadership to a member running the earlier version.',
  raft_tables_save_failed: `${CHECK_DISK} Commit log files with unsaved metadata changes are retained until a save succeeds.`,
  replica_offsets_not_lowered:
    'Check the disk. If you promote this slave within a minute, reset the offsets of its consumer groups.',
  replica_offset_dropped:
    'Expected if the topic or group was deleted. Otherwise create it on the master, and expect messages below `commitOffset` to be redelivered.',
  topic_recovery_failed: `${CHECK_DISK} Then restart the broker, or create the missing topics with \`apogee topic create\`.`,
  site_fenced:
    'Expected after a switch. After a disaster, [resend the unreplicated messages](../operating/standby.md#when-the-old-site-returns).',
  site_promoted:
    'Expected after `apogee standby switch`. [Move the applications](../operating/standby.md#move-the-applications) to this site.',
  site_switch_abandoned:
    'Run `apogee doctor` at the standby site, and repeat `apogee standby switch`.',
  site_writes_stopped:
    'Expected during `apogee standby switch`. If nothing follows within 20 s, see [An interrupted switch](../operating/standby.md#an-interrupted-switch).',
  standby_order_config_failed: 'Check that all NameServers of the standby site are running.',
  standby_port_failed: 'Free the port, or change `haListenPort` and restart the broker.',
  standby_reseed:
    "Watch `apogee standby status` until it has caught up. To tolerate longer outages, raise the primary's `fileReservedTime`.",
}
