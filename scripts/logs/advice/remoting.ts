/** The advice for the warnings and errors of connections of the remoting protocol. */
export const REMOTING_ADVICE: Readonly<Record<string, string>> = {
  callback_failed:
    'If the stack trace in `err` points to your code, fix it. Otherwise report a bug and include the full log line.',
  connection_closed:
    'Harmless if `reason` is `idle`. `no_first_frame` means that a connection limit is reached, and a silent connection has made room. Otherwise check the network and the process at `peer`, which was unreachable, stopped reading or sent an incomplete frame.',
  connection_half_open:
    'Check the server at `address` and the network path to it. The next request opens a new connection.',
  connection_refused:
    'Expected during shutdown. Otherwise look for a connection leak in the client at `address`, or raise `connectionsMax` or `connectionsPerAddressMax`.',
  connections_closed:
    'Check the client at `peer`, which held the most memory. If the load is legitimate, raise `connectionMemoryMax`.',
  connections_paused:
    'Expected during short bursts. If it persists, look for clients that read responses slowly, or raise `connectionMemoryMax`.',
  frame_malformed:
    'Identify the process at `peer`. The usual cause is an HTTP, gRPC or TLS client connecting to a remoting port.',
  handler_failed:
    'On a server, check the disk if `err` is an I/O error; otherwise report a bug with the full log line. In a client, fix the application handler that threw.',
  request_answered_twice: 'Report a bug and include the full log line.',
  request_code_unsupported:
    'Harmless if the client at `peer` works, because some clients probe for features. Otherwise check that it uses the correct port, and look up the code in [Protocol compatibility](compatibility.md).',
  request_shed:
    "Check the server's CPU usage and disk latency. Reduce the load or add masters. `waitTimeMillsInSendQueue` and related settings limit how long a request can be queued.",
}
