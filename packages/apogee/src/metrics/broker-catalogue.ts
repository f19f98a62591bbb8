import { families, type MetricSection } from './metric-family.ts'

const OF_TOPIC = ['topic', 'is_system']
const OF_GROUP = ['topic', 'consumer_group', 'is_system']
const OF_LAG = [...OF_GROUP, 'is_retry']
const OF_CLIENT = ['language', 'version', 'protocol_type']
const OF_STORE = ['storage_type', 'storage_medium']

const STATE: MetricSection = {
  title: 'Broker',
  introduction:
    'All broker series, in this and the following tables, also have the labels `cluster`, `node_type="broker"` and `node_id`. `node_id` is the brokerName, which the members of a replica set share; use `instance` to distinguish them.',
  families: [
    ...families('gauge', [], {
      apogee_broker_is_master:
        '1 if the broker is the active master, otherwise 0. It is 0 on a replaced master and on a Raft leader that has lost its quorum.',
      apogee_broker_main_thread_utilization:
        'Share of the last minute in which the thread that serves all requests was busy, from 0 to 1. It is 0 in the first minute.',
      apogee_broker_accepts_sends:
        '1 if the broker accepts sends, otherwise 0. It must be the master, have enough replicas and write permission, and not be draining or switching sites, and its disk must not be full, failing or overloaded.',
      apogee_nameservers_configured: 'Configured NameServers, after DNS resolution.',
      apogee_nameservers_registered: 'NameServers that the broker is registered with.',
      rocketmq_broker_permission:
        'The value of brokerPermission: 4 to read, 2 to write, 6 for both.',
      rocketmq_topic_number: 'Topics on the broker, including system topics.',
      rocketmq_consumer_group_number: 'Consumer groups on the broker, including system groups.',
    }),
    ...families('gauge', OF_CLIENT, {
      rocketmq_producer_connections: 'Producer connections, counted once per producer group.',
    }),
    ...families('gauge', [...OF_CLIENT, 'consumer_group', 'consume_mode', 'is_system'], {
      rocketmq_consumer_connections: 'Consumer connections of a group.',
    }),
    ...families('gauge', ['processor'], {
      rocketmq_processor_watermark: 'Long-polling pull requests waiting for a message.',
    }),
    ...families(
      'histogram',
      ['protocol_type', 'request_code', 'response_code', 'is_long_polling', 'result'],
      {
        rocketmq_rpc_latency_milliseconds: 'Request latency, from receipt to response.',
      },
    ),
    ...families('counter', ['kind', 'reason'], {
      apogee_silent_failures_total:
        'Failures that clients do not report to their applications: undecodable messages, and refused requests such as one-way sends.',
    }),
    ...families('counter', ['lane', 'reason'], {
      apogee_requests_shed_total:
        'Requests rejected by load shedding; reason is age or overload. NameServers also report this metric.',
    }),
    ...families('counter', [], {
      apogee_metrics_refresh_failures_total:
        'Times that a scrape timed out reading a value from disk.',
    }),
  ],
}

const TRAFFIC: MetricSection = {
  title: 'Messages',
  introduction:
    'Each broker counts its own traffic since startup. Replicas do not count replicated messages.',
  families: [
    ...families('counter', ['topic'], {
      apogee_dedup_duplicates_total: 'Messages that were dropped as duplicates.',
    }),
    ...families('gauge', ['topic'], {
      apogee_dedup_window_seconds: 'Effective window, limited by dedupEntriesMax.',
    }),
    ...families('counter', OF_TOPIC, {
      rocketmq_messages_in_total: 'Messages stored in a topic.',
      rocketmq_throughput_in_total: 'Bytes stored in a topic.',
      apogee_send_throttled_messages_total: 'Messages refused because of `max.send.tps`.',
    }),
    ...families('histogram', OF_TOPIC, {
      rocketmq_message_size: 'Size of the stored messages in bytes.',
    }),
    ...families('counter', OF_GROUP, {
      rocketmq_messages_out_total: 'Messages delivered to a group.',
      rocketmq_throughput_out_total: 'Bytes delivered to a group.',
      apogee_consumer_expired_messages_total: 'Messages that a group missed due to `message.ttl`.',
    }),
    ...families('counter', ['consumer_group'], {
      apogee_consumer_throttled_total: 'Times that a queue had to wait for `max.receive.tps`.',
    }),
    ...families('counter', [], {
      rocketmq_send_to_dlq_messages_total: 'Messages moved to dead-letter topics.',
      rocketmq_pop_revive_retry_messages_total:
        'Messages moved to retry topics because their invisible time expired.',
    }),
  ],
}

const LAG: MetricSection = {
  title: 'Consumer groups',
  introduction:
    'Only a master reports these: other brokers have no series, or 0. [lag.md](lag.md) defines the values.',
  families: [
    ...families('gauge', OF_LAG, {
      rocketmq_consumer_lag_messages:
        'Consumer lag: messages that are ready, in flight, or waiting for a retry.',
      rocketmq_consumer_ready_messages: 'Messages that a group has not received yet.',
      rocketmq_consumer_inflight_messages:
        'Messages that a group has received but not yet acknowledged.',
      apogee_consumer_retry_waiting_messages: 'Messages of a group waiting for a retry.',
      rocketmq_consumer_lag_latency_milliseconds:
        'Age of the oldest message that a group has not finished.',
    }),
    ...families('gauge', [...OF_LAG, 'reason'], {
      apogee_consumer_lag_unknown:
        '1 while the lag of a group is unknown and its other series are absent; reason is loading or unreadable.',
    }),
    ...families('gauge', ['topic', 'consumer_group', 'queue_id'], {
      apogee_consumer_queue_lag_messages:
        'Lag of a group in one queue. Only queues with lag have a series, 10,000 at most.',
    }),
    ...families('gauge', ['kind'], {
      apogee_metrics_left_out:
        'Topics or groups that have no series because of the series limits; kind is topics, lag, deliveries, connections, throttled or retention.',
    }),
    ...families('gauge', [], {
      apogee_consumer_queue_lag_left_out:
        'Queues with lag that are omitted because of the 10,000-series limit.',
      rocketmq_pop_checkpoint_buffer_size: 'Checkpoints of in-flight POP messages.',
      rocketmq_pop_revive_lag:
        'How long the next retry of an in-flight POP message is overdue, in milliseconds.',
      apogee_pop_waiting_requests: 'Long-polling POP requests waiting for a message.',
    }),
  ],
}

const WAITING: MetricSection = {
  title: 'Transactions and timers',
  introduction:
    'Only a master reports the gauges: other brokers have no series, or 0. Timers are messages with a delivery time.',
  families: [
    ...families('gauge', ['topic'], {
      rocketmq_half_messages: 'Pending transactions, neither committed nor rolled back.',
    }),
    ...families('counter', ['topic'], {
      rocketmq_commit_messages_total: 'Committed transactions.',
      rocketmq_rollback_messages_total: 'Transactions that were rolled back.',
    }),
    ...families('histogram', ['topic'], {
      rocketmq_finish_message_latency_milliseconds:
        'Time from the creation of a transactional message to its commit. The unit is seconds, despite the name.',
    }),
    ...families('counter', [], {
      apogee_transaction_checks_total: 'Transaction status checks sent to producers.',
      apogee_transactions_given_up_total:
        'Unresolved transactions moved to TRANS_CHECK_MAX_TIME_TOPIC.',
    }),
    ...families('gauge', [], { apogee_timer_messages: 'Pending timers, excluding recalled ones.' }),
    ...families('gauge', [...OF_STORE, 'topic'], {
      rocketmq_timing_messages: 'Pending timers per destination topic.',
    }),
    ...families('gauge', [...OF_STORE, 'timer_bound_s'], {
      rocketmq_timer_message_snapshot:
        'Timers that are due within timer_bound_s seconds, and not within the next lower bound.',
    }),
    ...families('gauge', OF_STORE, {
      rocketmq_timer_enqueue_lag: 'Timers that are stored but not yet scheduled.',
      rocketmq_timer_enqueue_latency_milliseconds:
        'How long stored timers have been waiting to be scheduled.',
      rocketmq_timer_dequeue_lag: 'Pending timers, whether due or not.',
      rocketmq_timer_dequeue_latency_milliseconds: 'How long the next timer is overdue.',
      rocketmq_timer_dequeue_latency: 'The same as rocketmq_timer_dequeue_latency_milliseconds.',
    }),
    ...families('counter', [...OF_STORE, 'topic'], {
      rocketmq_timer_enqueue_total: 'Timers that were scheduled.',
      rocketmq_timer_dequeue_total: 'Timers that were delivered.',
    }),
    ...families('histogram', [...OF_STORE, 'topic'], {
      rocketmq_delay_message_latency_seconds:
        'Requested delay of timers, from creation to delivery time.',
    }),
    ...families('histogram', [], {
      apogee_timer_late_milliseconds: 'How late timers were delivered.',
    }),
  ],
}

const DISK_LOAD: MetricSection = {
  title: 'Disk load',
  introduction:
    'Reads that the page cache serves count too. `purpose` is consume, query, internal, replica, backup, scrub or repair. See [Saturated disks and links](../operating/monitoring.md#saturated-disks-and-links).',
  families: [
    ...families('counter', ['purpose'], {
      apogee_storage_read_bytes_total: 'Bytes read from the files of the store.',
      apogee_storage_reads_total: 'Read operations on the files of the store.',
    }),
    ...families('histogram', [], {
      apogee_storage_read_duration_seconds: 'Latency of reads, without their wait for a turn.',
    }),
    ...families('gauge', [], {
      apogee_storage_read_wait_seconds: 'Average recent wait of a background read for its turn.',
      apogee_storage_read_limit_bytes_per_second:
        'The rate to which background reads are limited to protect syncs; 0 while there is no limit.',
      apogee_storage_hung_reads:
        'Disk reads that have not returned for 3 s, up to 128. The log and `apogee doctor` name their files and positions.',
      apogee_storage_saturated:
        '1 if background reads have waited for the disk for most of the last seconds, otherwise 0.',
      apogee_storage_slows_sends:
        '1 if recent syncs of the commit log were slow enough to delay sends, otherwise 0.',
    }),
    ...families('gauge', ['consumer_group'], {
      apogee_storage_group_read_bytes_per_second:
        'Read rate in about the last minute, for the 20 groups that read most.',
    }),
  ],
}

const STORAGE: MetricSection = {
  title: 'Storage',
  introduction: 'The disk is the file system that holds the commit log.',
  families: [
    ...families('gauge', [], {
      apogee_storage_disk_used_ratio: 'Disk usage ratio, from 0 to 1.',
      apogee_storage_disk_full_ratio:
        'Disk usage ratio above which sends are rejected (diskSpaceWarningLevelRatio).',
      apogee_storage_disk_free_bytes: 'Free disk space.',
      apogee_backup_last_success_timestamp_seconds:
        'Unix time at which the last backup of this broker completed; absent before the first. Replicas do not share it, so take the maximum per broker name.',
    }),
    ...families('gauge', ['topic', 'consumer_group'], {
      apogee_retention_unread_expiry_seconds:
        'Minimum time until retention deletes the oldest message that a group has not read. Reported only by a master, and only if that message is not in the newest commit log file.',
    }),
    ...families('counter', ['topic', 'consumer_group'], {
      apogee_retention_unread_deleted_messages_total:
        'Messages that retention deleted before a group read them, while this broker was the master.',
    }),
    ...families('histogram', [], {
      apogee_storage_sync_duration_seconds: 'Latency of successful commit log flushes.',
    }),
    ...families('gauge', OF_STORE, {
      rocketmq_storage_size_bytes: 'Size of the commit log.',
      rocketmq_storage_message_reserve_time_milliseconds:
        'Age of the oldest message in the commit log.',
      rocketmq_storage_flush_behind_bytes: 'Commit log bytes not yet flushed to disk.',
      rocketmq_storage_dispatch_behind_bytes:
        'Commit log bytes not yet dispatched to the consume queues.',
    }),
    ...families('counter', OF_STORE, {
      apogee_storage_damaged_records_total: 'Damaged records that were found in the commit log.',
      apogee_storage_mended_records_total: 'Damaged records that were repaired from a replica.',
    }),
  ],
}

const INTEGRITY: MetricSection = {
  title: 'Scrub and damage',
  introduction:
    '`kind` is `record`, `log_file`, `queue`, `index`, `table` or `raft_state`. A damaged place is a file or a range in one. See [Monitoring](../operating/monitoring.md#scrub-and-damage).',
  families: [
    ...families('gauge', [], {
      apogee_storage_scrub_enabled: '1 unless scrubBytesPerSecond is 0.',
      apogee_storage_scrub_progress_ratio:
        'Share of the commit log that the current scrub pass has checked; 0 between passes.',
      apogee_storage_scrub_last_pass_timestamp_seconds:
        'Time at which the last scrub pass completed, also before a restart; 0 if none has.',
      apogee_storage_scrub_overdue:
        '1 if the scrub is enabled and has not completed a pass in the expected time, otherwise 0.',
      apogee_storage_lost_messages:
        'Messages that cannot be delivered because no intact copy was found.',
    }),
    ...families('counter', [], {
      apogee_storage_scrub_read_bytes_total: 'Bytes that the scrub has read.',
      apogee_storage_scrub_passes_total: 'Completed scrub passes.',
    }),
    ...families('counter', ['kind'], {
      apogee_storage_damage_found_total:
        'Damaged places that were found at startup, by a read or by the scrub.',
      apogee_storage_damage_repaired_total: 'Damaged places that were repaired or rebuilt.',
    }),
    ...families('gauge', ['kind'], {
      apogee_storage_damage_unrepaired:
        'Damaged places that are not repaired, including the lost ones.',
      apogee_storage_damage_lost: 'Damaged places for which no intact copy was found.',
    }),
  ],
}

export const BROKER_SECTIONS: readonly MetricSection[] = [
  STATE,
  TRAFFIC,
  LAG,
  WAITING,
  STORAGE,
  DISK_LOAD,
  INTEGRITY,
]
