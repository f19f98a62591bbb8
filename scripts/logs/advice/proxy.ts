const BUG = 'Report a bug and include the full log line.'

/** The advice for the warnings and errors of the proxy and its gRPC port. */
export const PROXY_ADVICE: Readonly<Record<string, string>> = {
  grpc_call_expired:
    'The client at `peer` did not finish sending a request. Check its network connection.',
  grpc_call_failed: BUG,
  grpc_call_refused:
    'Reduce the number of concurrent large messages from the client at `peer`, or raise `connectionMemoryMax`.',
  grpc_connection_closed:
    'Harmless if rare, because the SDKs reconnect. Otherwise compare `reason` with the [gRPC limits](../operating/grpc.md#limits-of-the-port), and check the client at `peer`.',
  grpc_connection_refused:
    'Expected during shutdown. Otherwise look for a connection leak in the client at `address`, or raise `connectionsMax` or `connectionsPerAddressMax`.',
  grpc_method_failed: BUG,
  proxy_heartbeat_failed:
    "Check that the broker at `address` is running and reachable from the proxy. If `client` is present, reduce the number or size of that client's subscriptions.",
  proxy_message_undeliverable:
    'Fix the producer problem described in `reason`. `apogee dlq list` shows the message.',
  proxy_namespace_ignored:
    'Set `enableGrpcNamespace=true` to isolate namespaces, or remove the namespace from the client.',
  proxy_brokers_unknown:
    'Check `namesrvAddr` and the NameServers. Until one responds, the proxy misses new brokers and new Raft leaders.',
  proxy_relay_not_admitted:
    'Give the proxy `authenticationEnabled` and the `innerClientAuthenticationCredentials` of a Super user. With access control, the broker must also be an Apogee broker that knows PROXY_CONNECTION: upgrade it.',
  proxy_store_host_unknown:
    'Set `remotingAccessAddr` to an IPv4 address, or to a name that the proxy resolves as its clients do. Java 5.3.1 and later do not need this.',
  proxy_oneway_send_dropped:
    'Resolve the cause in `reason`. If the topic needs no message order, list it in `remotingUnorderedTopics`. Send messages that must not be lost synchronously.',
  proxy_request_refused:
    'Expected while a broker is down. Otherwise resolve the cause in `reason`. Clients repeat offset commits and send-backs, and brokers check undecided transactions.',
  proxy_not_admitted:
    'Give the proxy `authenticationEnabled=true` and the `innerClientAuthenticationCredentials` of the broker at `address`.',
  proxy_receive_failed:
    'Expected while the broker restarts or fails over. Otherwise check `err` and run `apogee doctor`.',
  proxy_renewal_failed: `This is a warning only when the error is unexpected. ${BUG}`,
}
