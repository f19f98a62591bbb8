export const APOGEE_ADVICE: Readonly<Record<string, string>> = {
  access_dry_run:
    'Run `apogee access status` to see which clients would be denied. When none remain, run `apogee access enforce`.',
  acl_file_invalid:
    'Fix the lines listed in `errors`, or the next startup will fail. The broker reloads the files automatically.',
  acl_file_note:
    'Review the reported line. `apogee config check FILE` lists all notes for a file, and the [migration guide](../operating/migrating.md#access-control) explains them.',
  name_servers_unusable:
    'Correct the list at the address server, or start the NameServers in `nameServers`. Keep those in `kept` running until then.',
  address_server_failed:
    'Check that the URL returns status 200 with host:port entries in its first line. See [NameServer lookup by HTTP](../operating/servers.md#nameserver-lookup-by-http).',
  advertised_name_unknown:
    'Make the name resolvable on the broker and on its clients, or set `brokerIP1` to an address. Then restart the broker.',
  broker_restart:
    'No action needed: clients reconnect automatically. The preceding log lines explain why the commit logs differed.',
  witness_failed: 'Fix the disk error in `err`, and restart the witness.',
  broker_restart_failed: 'Fix the cause in `err`, and restart the broker.',
  config_change_waits_for_restart:
    'Restart the server to apply the new value of `key`. The [configuration reference](configuration.md) shows which settings can change at runtime.',
  config_invalid:
    'Fix the problems in the preceding `config_problem` lines. With `--strict`, warnings also prevent startup.',
  config_problem:
    'Correct or remove the setting `key` at `place`. `apogee config check FILE` validates a file without starting a server.',
  config_reload_failed: 'Fix the file, or the next startup will fail. Then send SIGHUP again.',
  context_not_saved:
    'Check `err`. The credentials are in the `secrets` directory at `place`; pass them to the CLI in APOGEE_ACCESS_KEY and APOGEE_SECRET_KEY.',
  dns_lookup_failed:
    'Check `host` and the DNS server. The lookup is retried, so no action is needed if the name does not exist yet, for example while a pod starts.',
  dns_lookup_slow:
    'Check the DNS servers and the search domains in /etc/resolv.conf, or use addresses instead of names.',
  dry_run_overridden:
    'Remove the flag or environment variable shown in `place` before the next restart.',
  grpc_failed:
    'Check `err` for an incomplete installation or an exhausted open file limit. The server retries on the next gRPC connection.',
  grpc_port_taken:
    'Set `grpcServerPort` to a free port, or to -1 if you have no gRPC clients. Remoting clients are unaffected.',
  grpc_second_port_taken:
    'Set `remotingListenPort` to a free port, or to -1 if all clients use `grpcServerPort`.',
  remoting_proxy_failed:
    'Check `err` for an incomplete installation or an exhausted open file limit. The server retries on the next remoting connection.',
  console_failed:
    'The console restarts on the next visit, without its sessions and history. For ERR_WORKER_OUT_OF_MEMORY, give the process more memory or run `apogee console` elsewhere. Report any other error as a bug.',
  http_port_taken:
    'If probes or Prometheus need a fixed port, set `--http-port`, or change `metricsPromExporterPort` from 5557.',
  inner_credentials_missing:
    'Give all brokers, NameServers and proxies in the cluster the same `innerClientAuthenticationCredentials` or APOGEE_CLUSTER_SECRET. This is unnecessary for a single broker whose NameServer has no access control.',
  log_rotation_failed:
    'Check `err`. A rotation needs free space for a copy of the file. If another program has moved the file, restart the node.',
  master_incomplete:
    'Run `apogee cluster add-master` again to copy the topics and groups. Until then, clients may not use that master.',
  masters_differ_from_cores:
    'No data is affected. If `cores` is lower than `masters`, the masters share cores: check the CPU limit and affinity of the process. If it is higher, you can [add masters](../operating/local-clusters.md#adding-a-master).',
  no_access_control:
    'Run `apogee access enable`, or restrict access to trusted machines with a firewall or client certificates (`--tls-mode enforcing` and `--tls-ca`).',
  notify_failed:
    'Install `systemd-notify`, and give the unit `NotifyAccess=all`. In a container, unset NOTIFY_SOCKET (podman: `--sdnotify=conmon`).',
  open_files_few:
    'Raise the limit to at least `connectionsMax` plus 1000, or lower `connectionsMax`.',
  plain_connection_refused:
    'Enable TLS in the client at `remoteAddress`, or use `--tls-mode permissive` until all clients use TLS.',
  process_failed:
    'Follow `hint` if present; otherwise report a bug with this log line. The store is recovered at the next startup.',
  proxy_header_refused:
    'Check `reason`. `proxyProtocolAllowedPeers` must list exactly the load balancers that send the PROXY header.',
  node_restart_failed:
    'Fix the cause in `err`, usually a full disk or a process or open file limit.',
  node_restarting:
    'Check the end of `logFile`. If it shows no error, look for the OOM killer in the kernel log. `apogee cluster stop NODE` stops the restarts.',
  reboot_failed:
    'Only `startCluster()` logs this. It is expected if the test killed the node during a restart; otherwise check `err`.',
  server_not_recorded:
    'Give the container a writable /dev/shm, as Docker, podman and Kubernetes do by default.',
  shutdown_forced:
    'Expected if you sent a second signal; otherwise check `reason`. The store is recovered at the next startup.',
  shutdown_read_hung:
    'See `read_hung`. If `exitCode` is 0, the store was closed cleanly, although the process ends with a signal.',
  shutdown_timeout:
    'Check for a slow or stalled disk, and raise `--shutdown-timeout` if the server needs more time. The store is recovered at the next startup.',
  slave_not_in_sync:
    "Wait for the slave to catch up. If its lag in `apogee cluster status` does not decrease, check the log in the slave's directory.",
  start_failed:
    'Follow `hint` if present. `code` is a stable error code; if it is `INTERNAL`, report a bug and include `err`.',
  stop_failed:
    'Fix the cause in `err`, usually a full or failing disk. The store is recovered at the next startup.',
  tls_certificate_not_valid:
    'Replace the certificate identified in `reason`, or correct the system clock.',
  tls_client_reload_failed:
    'Fix the file identified in `err` before the old certificate expires. Files are reloaded every 30 s and on SIGHUP.',
  tls_identity_reload_failed:
    'Fix the certificate or key problem in `err`, and reload before the old certificate expires.',
  tls_peer_plain:
    'Expected during an upgrade or certificate rollout. Otherwise fix the cause in `reason` before you switch to `--tls-mode enforcing`, which rejects these connections.',
  tls_plain_allowed: 'Remove `--tls-mode permissive` when all clients have certificates.',
  tls_self_signed:
    'Acceptable for testing. In production, configure a certificate with `--tls-cert` and `--tls-key`.',
  variable_unknown:
    'Correct the name in `variable`: use `ROCKETMQ_` followed by the setting name in UPPER_SNAKE_CASE. Use a different prefix for your own variables.',
  windows_not_for_production:
    'Acceptable for development and tests. Run production servers on Linux; see [Platforms](../guide/install.md#windows).',
}
