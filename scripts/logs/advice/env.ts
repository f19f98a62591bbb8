/** The advice for the warnings of the network layer. */
export const ENV_ADVICE: Readonly<Record<string, string>> = {
  tls_handshake_failed:
    'Nothing if `address` is a port scanner. Otherwise `reason` says whether that client has no certificate of the authority in `--tls-ca`, or does not trust the certificate of this server.',
  tls_handshake_refused:
    'Nothing while many clients reconnect at once, because they retry. If it lasts, look for a client that reconnects in a loop at `address`.',
  tls_handshake_timeout:
    'Nothing if `address` is a port scanner or a probe. Otherwise check the network and the TLS settings of that client.',
}
