/** The advice for the warnings and errors of a NameServer. */
export const NAMESRV_ADVICE: Readonly<Record<string, string>> = {
  broker_address_replaced:
    'Nothing after a failover or a move of the broker. If it repeats, two brokers share a name and id, or an address: run `apogee doctor`.',
  broker_connection_lost:
    'Check whether the broker at `brokerAddr` has crashed, and restart it. A running broker registers again by itself.',
  broker_expired:
    'Check whether the broker at `brokerAddr` hangs or is cut off from the network. It registers again by itself when it recovers.',
  broker_register_conflict:
    'Run `apogee doctor`, which names both brokers. Give each broker its own `brokerName` or `brokerId`, or stop the one that should not run.',
  broker_registration_corrupt:
    'Nothing if it happens once, because the broker registers again. Otherwise check the network and any proxy between `remoteAddress` and the NameServer.',
  kv_config_from_backup: 'Check the disk, and repeat the last change of the KV configuration.',
  kv_config_save_failed:
    'Make `kvConfigPath` writable or free disk space, according to `reason`, and repeat the change.',
  min_broker_id_notice_dropped:
    'Nothing if it is rare, because brokers also poll for the members of their name. Otherwise look for brokers that are unreachable or restart in a loop.',
  min_broker_id_notice_failed:
    'Nothing if the broker at `brokerAddr` is down. Otherwise check that the NameServer can connect to it.',
  topic_of_unknown_broker:
    'Nothing while a broker starts, because its registration brings its topics. Otherwise check the broker name with `apogee cluster list`.',
}
