const UNREACHABLE =
  'Expected during a restart or failover. If it repeats, check `err` and run `apogee doctor`.'
const BUG = 'This is probably a client bug. Report it and include `err`.'

export const CLIENT_ADVICE: Readonly<Record<string, string>> = {
  acks_lost:
    'Expect these messages to be redelivered. Check the broker identified in `err`. A longer `invisibleMs` allows more time to acknowledge.',
  consumer_not_started: 'Fix the cause in `err`. The message iterator throws the same error.',
  dead_letter:
    'Fix the cause in the `handler_failed` lines, then resend the [dead letter](../guide/retries.md#dead-letters) with `apogee dlq resend`.',
  drain_timed_out:
    'Expect these messages to be redelivered. Raise `drainTimeoutMs`, or make handlers finish sooner. See [Graceful shutdown](../guide/nodejs/graceful-shutdown.md).',
  consumer_refused:
    "Set the client's `credentials`, or grant the missing permission with `apogee access grant`. The consumer then resumes automatically.",
  group_not_registered:
    'Create the group with `apogee group create`, or set `autoCreateSubscriptionGroup=true` on the brokers.',
  handler_failed:
    "Check the handler's exception in `err`. The message is [retried](../guide/retries.md), except in broadcast mode.",
  handler_slow:
    "Find out what is blocking the handler. The queue's committed offset cannot advance past this message until it finishes.",
  handler_timed_out:
    'Raise `consumeTimeoutMs`, or make the handler stop when its signal is aborted.',
  heartbeat_failed: UNREACHABLE,
  lock_failed: `${UNREACHABLE} An ordered consumer reads a queue only while it holds its lock.`,
  message_kept:
    'Run `apogee doctor` to verify that a master is accepting messages. `err` contains the last failure.',
  offset_illegal:
    'Messages expired before the group read them, or a failover shortened the queue. Compare `offset` with `corrected`; if messages were skipped, consume faster or raise `fileReservedTime`.',
  offset_not_known: UNREACHABLE,
  offsets_not_stored:
    'Expect messages after the last committed offset to be redelivered. Check the broker identified in `err`.',
  offsets_not_written:
    'Check free space and permissions for `path`, or set a different directory in `offsetStore`.',
  offsets_reset: 'Expected after an intentional reset, such as `apogee group reset-offset`.',
  offsets_unreadable:
    'The client falls back to the `.bak` file, or starts as a new consumer if that is also unreadable. Check the disk, and expect duplicate or skipped messages.',
  oneway_lost: 'Check the broker at `address`. Use `send` for messages that must not be lost.',
  oneway_no_route: 'Create the topic, or check the NameServers if `err` reports them unreachable.',
  option_unknown: 'Correct or remove the option. The log line suggests the closest valid name.',
  pop_failed: UNREACHABLE,
  pull_failed: UNREACHABLE,
  pull_refused:
    "Check `remark` for the broker's reason, such as a missing permission, topic or group.",
  queue_not_started: UNREACHABLE,
  rebalance_failed: 'If this repeats, check `err` and the `allocate` option.',
  route_failed:
    'Check the NameServer addresses with `apogee doctor`. Meanwhile, the client uses its cached route.',
  route_listener_failed: BUG,
  send_back_failed: UNREACHABLE,
  sharded_queues_missing:
    'Restart the brokers listed in `brokers`, or remap their sharding keys with `apogee broker drain`. See [Ordered messages](../guide/ordered.md#broker-failures-and-scaling).',
  start_waiting:
    'Start the servers, or correct their addresses. Startup fails after `startTimeoutMs`.',
  topic_not_found:
    'Check the topic name. Unless a producer will auto-create the topic, run `apogee topic create`.',
  trace_failed:
    'Only trace records are lost. Check that the trace topic exists and that its broker can be reached.',
  transaction_check_dropped: 'Make `check` faster, or raise `checkQueueMax`.',
  transaction_check_failed:
    'Fix `check` using the stack trace in `err`. The broker checks each transaction at most `transactionCheckMax` times.',
  transaction_check_outcome: "Return `'commit'`, `'rollback'` or `'unknown'` from `check`.",
  transaction_check_unwanted:
    'Keep a transaction producer running in this group to resolve its open transactions.',
  transaction_end_dropped:
    'No action needed if `check` can determine the outcome. Delivery is delayed until that check.',
  unlock_failed:
    'No action needed: another consumer takes over these queues when the locks expire.',
  unregister_failed: BUG,
}
