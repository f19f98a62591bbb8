const CHECK_DISK = "Check `err` and the store's free disk space, file permissions and disk health."
const RETRIED = 'The store retries automatically. If this repeats, check `err` and the disk.'
const STRAY_FILE = 'Move the file `name` out of `folder`, which is reserved for the store.'
const AFTER_CRASH = 'Expected after a crash or commit log truncation.'
const REPAIRED =
  'No message is lost. Check disk health, and whether another program changes the store.'
const NEEDS_COPY =
  'Start every replica that may have an intact copy, and plan to replace the disk. See [Messages are damaged](../operating/recovery.md#messages-are-damaged).'

/** The advice to an operator for each warning and error of `packages/store`. */
export const STORE_ADVICE: Readonly<Record<string, string>> = {
  config_checksums_failed: `${CHECK_DISK} The metadata files themselves are not affected.`,
  config_file_changed:
    'If you edited `path`, restart the server to clear the finding. Otherwise check the disk, compare the file with its `.bak` copy, and correct the entries with the admin commands.',
  config_file_damaged:
    'Check the disk. `config_file_repaired` or `config_file_lost` follows. A file that the server did not use is kept with the suffix `.damaged` or `.rejected`.',
  config_file_edit_pending:
    'Restart the server now. Next time, stop it before the edit, or use the admin commands. See [Tables](../operating/damage.md#tables).',
  config_file_rejected:
    'Compare the files in `kept` with `path`, repeat any missing changes with the admin commands, and delete the kept files. See [Tables](../operating/damage.md#tables).',
  config_file_lost:
    'Check the disk, and the topics, groups, offsets or users in `path`. Repeat the missing changes or restore a backup, and restart the server to clear the finding.',
  abort_file_write_failed:
    'Replace or repair the disk. Reboot the machine before starting the broker, so that recovery reads from disk instead of the page cache.',
  checked_ranges_lost: CHECK_DISK,
  checked_ranges_save_failed: RETRIED,
  checkpoint_failed: RETRIED,
  checkpoint_rewind_failed: `${CHECK_DISK} Do not kill the broker while it rebuilds.`,
  consume_queue_advance_failed: CHECK_DISK,
  consume_queue_cleanup_failed: RETRIED,
  consume_queue_delete_failed: `${CHECK_DISK} Remove the topic's directory under \`consumequeue/\` while the broker is stopped.`,
  consume_queue_expiry_failed: RETRIED,
  consume_queue_file_missing:
    'Find out what removed the file. To rebuild the queues from the commit log, stop the broker, remove `consumequeue/`, and start it again.',
  consume_queue_flush_failed: RETRIED,
  consume_queue_hole: `The messages between queue offsets \`from\` and \`to\` are in a corrupt part of the commit log. ${NEEDS_COPY}`,
  consume_queue_load_failed: `${CHECK_DISK} For EMFILE, raise the open file limit.`,
  consume_queue_min_offset_failed: RETRIED,
  consume_queue_offset_reused:
    'The master has lost the end of this consume queue, and runs Apache RocketMQ or an earlier version. Stop it, remove its `consumequeue/` directory, and start it again. The record can still be read by its message ID.',
  consume_queue_offset_damaged:
    'Check disk health. The message is still delivered, at the queue offset shown in `at`.',
  consume_queue_rebuild_failed: RETRIED,
  consume_queue_repaired: REPAIRED,
  consume_queue_stray_file: STRAY_FILE,
  consume_queue_sync_failed:
    'Check disk health, then restart the broker. The longer you wait, the more of the commit log it must replay at startup.',
  consume_queue_truncate_failed: CHECK_DISK,
  consume_queue_truncated: `${AFTER_CRASH} Otherwise check whether commit log files were removed or restored from a backup.`,
  disk_full:
    'Free space, enlarge the disk, or lower `fileReservedTime`; sends then resume automatically. `apogee doctor` reports what is blocking cleanup. See [A disk is full](../operating/recovery.md#a-disk-is-full).',
  disk_space_read_failed: "Check `err`, and verify that the store's volume is still mounted.",
  dispatch_failed: RETRIED,
  file_ages_load_failed:
    'The store recreates the file automatically. If this recurs at later startups, check disk health.',
  file_ages_read_failed: RETRIED,
  file_ages_save_failed: RETRIED,
  index_catch_up_failed: RETRIED,
  index_check_failed: RETRIED,
  index_cleanup_failed: RETRIED,
  index_damaged:
    'No message is lost. Check the health of the disk, and find out whether something else changes the files in `index/`.',
  index_file_dropped: `${AFTER_CRASH} With the reason \`size-mismatch\`, check whether \`maxHashSlotNum\` or \`maxIndexNum\` was changed.`,
  index_file_read_failed: `${CHECK_DISK} Queries by key may miss the messages of that file.`,
  index_file_truncated: `${AFTER_CRASH} The store reindexes the keys from the commit log.`,
  index_flush_failed: RETRIED,
  index_load_failed: `${CHECK_DISK} Then restart the broker.`,
  index_query_failed: CHECK_DISK,
  index_query_truncated:
    'Retry with a shorter time range. Avoid using the same key for a large number of messages.',
  index_slots_read_failed: CHECK_DISK,
  index_stalled:
    'Look for `index_flush_failed`, and check disk space and latency. The index catches up automatically once writes succeed.',
  index_stray_file: STRAY_FILE,
  log_cleanup_failed: RETRIED,
  log_damaged: NEEDS_COPY,
  log_discarded:
    'No action needed: the broker copies the commit log from its master or leader. The file in `keep`, if any, holds the discarded records; delete it when you no longer need them.',
  log_file_deleted:
    'Free disk space on this broker. The lagging replica discards its commit log and recopies it; an Apache slave must be restarted with an empty store.',
  log_file_referenced:
    'If this persists, free disk space by other means. See [Retention](../operating/servers.md#retention) for what delays the deletion of a file.',
  log_file_check_failed: RETRIED,
  log_file_restored: 'No message was lost. Find out what deleted or replaced the file.',
  log_file_set_aside:
    'Expected after you restore a backup over a store. To use the copy, stop the broker and put it back under its original name, together with the other files of its time. Otherwise delete it.',
  log_file_truncated: `Find out what truncated the file or replaced it with an older version. ${NEEDS_COPY}`,
  log_files_missing:
    'If the files still exist elsewhere, for example under another `storePathCommitLog`, stop the broker immediately and copy them back, on one replica at a time. A broker with replicas recovers the messages from them. To free disk space, lower `fileReservedTime` instead of deleting files.',
  log_files_returned:
    'No action needed. Consumers may receive later messages of the same queues again.',
  log_padding_cleared: REPAIRED,
  log_range_lost: NEEDS_COPY,
  log_start_moved:
    'Expected if you deleted the oldest files. Otherwise, see `log_files_missing`. Consumers that had not read these messages skip them.',
  log_hole: NEEDS_COPY,
  log_hole_copied: "Check the master's disk, and start every replica that may have an intact copy.",
  log_hole_search_failed: CHECK_DISK,
  log_holes_file_failed: CHECK_DISK,
  log_references_read_failed: CHECK_DISK,
  log_truncated:
    'The removed records are saved in the file shown in `keep`. Delete it if you do not need them.',
  queue_unit_damaged:
    'Check disk health. The store rebuilds the entries, and then logs `consume_queue_repaired`.',
  missing_log_file_failed:
    'If the files return, reset the offsets of their consumer groups. If `config/missingLog.json` is damaged, delete it.',
  read_hung:
    'Check the kernel log and the health of the disk. If this continues, fail over to another copy and replace the disk.',
  store_restored:
    'Expected after a restore. Otherwise, stop the broker and check which volumes are mounted.',
  queues_rebuilt:
    'Expect a slower startup. If you did not remove or restore files of the store, find out what did.',
  damaged_bytes_not_saved: CHECK_DISK,
  record_copy_awaited: 'Start the replicas that are down, or restore the connection to them.',
  record_damaged: `No data is lost if \`record_repaired\` follows, but check disk health. ${NEEDS_COPY}`,
  record_repair_failed: `${CHECK_DISK} Make sure that the replicas are running.`,
  record_repaired: 'Check the health of the disk, and replace it if more records need repair.',
  replica_stuck:
    "Check the master's log and disk. Replication resumes automatically once the master logs `record_repaired` or `log_hole`. If it does not, move this replica's store aside, and start it empty.",
  lost_messages_unknown: `${CHECK_DISK} \`apogee store check\` lists the messages on a stopped broker.`,
  messages_lost: `Each entry of \`messages\` names a topic, a queue and its offsets from \`from\` up to but excluding \`to\`. ${NEEDS_COPY}`,
  queue_checksums_damaged: `${REPAIRED} This start takes longer than usual.`,
  queue_checksums_rewritten: REPAIRED,
  scrub_failed: RETRIED,
  scrub_position_failed: RETRIED,
  store_is_copy:
    'Expect a slower startup. Use [`apogee backup`](../operating/backup.md) to take a consistent copy of a running broker.',
  store_maybe_in_use:
    'Make sure that no Apache broker is using the same store directory. This warning is expected if that broker crashed or was killed.',
}
