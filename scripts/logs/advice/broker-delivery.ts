const DISK =
  'Check `err`, the disk and the open file limit. No further action is needed unless this repeats.'
const STORE =
  'Check free disk space and earlier store warnings, and run `apogee cluster replicas` to verify that enough replicas are in sync. The broker resumes automatically once the store accepts writes.'
const DAMAGE = 'Check the disk and earlier store errors.'
const DROPPED =
  'Resend the message if you need it. If `reason` reports a damaged or unreadable record, check the disk.'

/** The advice for the warnings and errors of the broker's delivery services, topics and groups. */
export const BROKER_DELIVERY_ADVICE: Readonly<Record<string, string>> = {
  assignment_strategy_unknown:
    'Configure the consumers of `group` with the allocation strategy `AVG` or `AVG_BY_CIRCLE`.',
  config_change_refused:
    'Correct the reported settings or values, and retry. The [configuration reference](configuration.md) shows which settings can change at runtime.',
  config_save_failed:
    'Make the configuration file writable and repeat the change, or add the settings in `keys` manually before the next restart.',
  dedup_load_failed: DISK,
  dedup_read_failed: DISK,
  delay_offset_corrected:
    'Expected after a power failure or restore. If `to` is greater than `from`, the delayed messages in between were deleted before delivery: check free disk space.',
  delayed_copy_refused: STORE,
  delayed_delivery_failed: STORE,
  delayed_message_dropped: DROPPED,
  delayed_message_read_failed: DISK,
  delayed_retries_read_failed: DISK,
  deleted_queue_cleanup_failed: DISK,
  deleted_topic_cleanup_failed: DISK,
  fence_lost: `${DAMAGE} If a group receives retries from before a reset, repeat \`apogee group reset-offset\`.`,
  fence_queue_read_failed: DISK,
  fence_record_read_failed: DISK,
  half_message_check_failed: DISK,
  half_message_discard_failed: STORE,
  half_message_read_failed: `${DAMAGE} If the transaction was committed in the producer's database, resend its message.`,
  half_message_renewal_failed: STORE,
  lite_topic_deletion_failed: DISK,
  offset_check_failed: DISK,
  offset_goes_back:
    'Expected after a rebalance or seek, and when the broker rewinds groups (`log_files_returned`). If it repeats, run `apogee group clients` and look for two consumers reading the same queue.',
  consumer_position_lost:
    'Expected after a [restore, power failure or slave promotion](../operating/recovery.md#consumers-that-were-ahead-of-the-log). Otherwise check that the broker is using the correct store. To move a group forward, use `apogee group reset-offset`.',
  group_start_failed: 'Check `err` and the disk.',
  group_survey_failed:
    "Check that the brokers can reach each other at their advertised addresses and accept each other's credentials.",
  filter_text_ignored:
    'Correct the expression, which probably lacks an `AND`. See [Filters](../guide/filters.md#invalid-filters).',
  send_option_ignored:
    'Remove the property from the message, or send it without a batch. See [Options](../guide/sending.md#options).',
  start_timestamp_unknown:
    'Upgrade the Go client 2.1.1 to 2.1.2, and check the format of the timestamp. C++ cannot send one. Use `apogee group reset-offset` to move the group.',
  pop_timestamp_unknown:
    'Use `apogee group reset-offset` to move the group to the timestamp. See [Starting position](../guide/starting-position.md#pop-and-grpc).',
  offsets_full:
    'Delete unused groups and their offsets with `apogee group delete GROUP -r true`, or raise `offsetsMax`.',
  offsets_of_deleted_topic:
    'Expected after `consumerOffset.json` was damaged, edited or restored, or a slave was promoted just after the topic was recreated. The group receives all messages of the new topic again. If the offsets in `before` were those of the new topic, return to them with `apogee group reset-offset`.',
  offsets_predate_deletion:
    'The named groups start at their configured position, which can be the end of the topic. If a group was consuming a recreated topic, check its position, and rewind it with `apogee group reset-offset`.',
  offsets_truncated:
    'Expected if the end of the commit log was lost, for example in a power failure with `ASYNC_FLUSH`. Otherwise check that the broker is using the correct store. See [Recovery](../operating/recovery.md#consumers-that-were-ahead-of-the-log).',
  pop_checkpoint_refused: STORE,
  pop_copy_refused: STORE,
  pop_in_flight_limit:
    'Run `apogee group why` to see why the group is not acknowledging messages. If it needs this many in flight, raise `popCkMaxBufferSize` or `popInflightMessageThreshold`.',
  pop_load_failed: DISK,
  pop_message_gone:
    'Resend the message if you need it. Check whether a full disk forced the deletion of commit log files, or the store reported corruption.',
  pop_message_read_failed: DISK,
  pop_ordered_messages_expire:
    'Use `apogee group lag` to find the group that is not acknowledging its ordered messages. Add disk space or raise `fileReservedTime`.',
  pop_queue_load_failed: DISK,
  pop_record_lost: `${DAMAGE} To redeliver missed messages to a group, use \`apogee group reset-offset\`.`,
  pop_record_read_failed: DISK,
  pop_renewal_failed: DISK,
  pop_request_failed: 'Report a bug and include the full log line.',
  pop_retry_unwanted:
    'Give all consumers in `group` the same filter. If you changed the filter intentionally, find the old retries with `apogee dlq list`.',
  pop_revive_failed: DISK,
  pop_revive_queue_read_failed: DISK,
  producer_expired:
    'Expected if the producer has stopped. Otherwise check for a network problem or a hung process.',
  timer_checkpoint_read_failed:
    'Expect a one-time redelivery of timer messages. To avoid it, make a new, complete copy of the Apache store. See the [migration guide](../operating/migrating.md).',
  timer_delivery_failed: STORE,
  timer_message_dropped: DROPPED,
  timer_message_stuck:
    'If `reason` is `read_failed`, check the disk. Otherwise check earlier store warnings.',
  timer_messages_waiting:
    'Set `timerWheelEnable=true` and restart the broker, unless these messages are no longer needed.',
  timer_queue_read_failed: DISK,
  timer_record_read_failed: DISK,
  timer_roll_failed: DISK,
  topic_creation_refused:
    'Create the topic with `apogee topic create`, or set `autoCreateTopicEnable=true`. If a limit is reached, delete unused topics or raise `topicsMax` or `queuesMax`.',
  topic_queues_recovered:
    'Set the queue counts with `apogee topic create`. If there is a `detail`, the broker could not raise them: fix that cause first.',
  topic_recovered:
    "Verify the topic's queue count, permissions and message type, and correct them with `apogee topic create`.",
  topic_recreation_failed:
    'Fix the cause in `detail`, usually by raising `topicsMax` or `queuesMax`, and restart the broker.',
  topic_spread_failed:
    'Run `apogee cluster list` to verify that all masters are reachable, then create the topic with `apogee topic create`.',
  topic_spread_refused:
    'Fix the cause in `remark` on the master at `address`, then create the topic with `apogee topic create`.',
  transaction_check_failed:
    'On a broker, check `err` and the disk. In a client, fix the `check` function that threw.',
  request_refused:
    'Fix the cause in `detail`. A refused one-way send is lost; clients repeat most other requests. `apogee group why` lists the refusals of `group`.',
  message_unchecked:
    'Check that `group` has received the message: Java drops a corrupt body silently. Prefer smaller messages.',
  message_undecodable:
    'Fix the producer that sets a wrong compression flag or sends corrupt data. `detail` has the offset, and `apogee dlq list` shows the dead letter.',
  message_check_failed:
    'Check that the broker has enough memory. Otherwise this is a bug; report it with `err`.',
  transaction_decision_rejected:
    'See `reason`. If the transaction is still open, the next transaction check asks a producer in `group` again.',
  transaction_decided_twice:
    'Make sure that producers in `group` return the same outcome from the local transaction and the transaction check. Compare `first` with their database.',
  transaction_discarded:
    'Find out why producers in `group` do not resolve [transaction checks](../guide/transactions.md). If the transaction was committed in their database, resend its message.',
  transaction_offset_corrected:
    "Expected after a power failure or restore. If `lost` is greater than 0, reconcile the producers' recent transactions with the delivered messages.",
  transaction_op_read_failed: `${DAMAGE} If a transaction is committed again, consumers receive a duplicate.`,
  transaction_ops_refused: STORE,
  transaction_producer_gone:
    'Start a producer in `group` that handles transaction checks. The half message stays pending until then.',
  unread_messages_check_failed: 'Check `err` and the disk.',
  unread_messages_deleted:
    'Notify the owner of `group` that it missed `count` messages, and [prevent further loss](../operating/servers.md#unread-messages). `groups` counts the affected group and topic pairs; at most 20 are logged.',
}
