/** How a server treats TLS and plain connections on its port (Java: TlsMode). */
export type TlsMode = 'disabled' | 'permissive' | 'enforcing'

export const tlsModes: readonly TlsMode[] = ['disabled', 'permissive', 'enforcing']

/** One key of RocketMQ's tls.properties. */
export interface TlsKey {
  readonly key: string
  readonly type: 'bool' | 'path' | 'secret' | 'choice' | 'list'
  readonly choices?: readonly string[]
  /** The description in the reference. */
  readonly help: string
}

/**
 * Every key of Java's TlsSystemConfig. Apache reads mode and `tls.enable` from the command line alone; here the file
 * may hold them too.
 */
export const tlsKeys: readonly TlsKey[] = [
  {
    key: 'tls.enable',
    type: 'bool',
    help: 'Encrypts connections to other servers. Defaults to true only on an enforcing server with tls.client.authServer=true or a client certificate.',
  },
  {
    key: 'tls.test.mode.enable',
    type: 'bool',
    help: 'Lets a server without a certificate use a self-signed one. Defaults to true.',
  },
  {
    key: 'tls.server.mode',
    type: 'choice',
    choices: tlsModes,
    help: 'Whether the server accepts plaintext (disabled), TLS (enforcing) or both (permissive). Defaults to permissive, or to disabled if there is no certificate and tls.test.mode.enable is false.',
  },
  {
    key: 'tls.server.need.client.auth',
    type: 'choice',
    choices: ['none', 'optional', 'require'],
    help: 'With require, TLS clients must present a certificate signed by a CA in tls.server.trustCertPath. Otherwise, no certificate is requested.',
  },
  {
    key: 'tls.server.keyPath',
    type: 'path',
    help: 'PEM file with the private key of the server certificate.',
  },
  {
    key: 'tls.server.keyPassword',
    type: 'secret',
    help: 'Password of tls.server.keyPath. Defaults to APOGEE_TLS_KEY_PASSWORD.',
  },
  { key: 'tls.server.certPath', type: 'path', help: 'PEM file with the server certificate.' },
  {
    key: 'tls.server.authClient',
    type: 'bool',
    help: 'No effect. Use tls.server.need.client.auth=require.',
  },
  {
    key: 'tls.server.trustCertPath',
    type: 'path',
    help: 'PEM file with the CAs that sign client certificates.',
  },
  {
    key: 'tls.client.keyPath',
    type: 'path',
    help: 'PEM file with the private key of tls.client.certPath.',
  },
  {
    key: 'tls.client.keyPassword',
    type: 'secret',
    help: 'Password of tls.client.keyPath. Defaults to APOGEE_TLS_KEY_PASSWORD.',
  },
  {
    key: 'tls.client.certPath',
    type: 'path',
    help: 'PEM file with the certificate presented to other servers. Defaults to the server certificate if client certificates are required, or with --tls-peer-ca.',
  },
  {
    key: 'tls.client.authServer',
    type: 'bool',
    help: 'Verifies the certificates and names of other servers. Defaults to false.',
  },
  {
    key: 'tls.client.trustCertPath',
    type: 'path',
    help: 'PEM file with the CAs that sign the certificates of other servers. Defaults to the public CAs.',
  },
  {
    key: 'tls.protocols',
    type: 'list',
    help: 'Does not restrict the protocols. A list without the lowest version that Node.js accepts prevents startup. To allow only TLS 1.3, set NODE_OPTIONS=--tls-min-v1.3.',
  },
  {
    key: 'tls.ciphers',
    type: 'list',
    help: 'Not supported: any value prevents startup. Use --tls-cipher-list in NODE_OPTIONS.',
  },
]

/** Other Java properties with the meaning of a key. RocketMQ's TLS guide uses the first one for brokers. */
export const tlsAliases: ReadonlyMap<string, string> = new Map([
  ['org.apache.rocketmq.remoting.ssl.mode', 'tls.server.mode'],
  ['org.apache.rocketmq.remoting.ssl.config.file', 'tls.config.file'],
  ['jdk.tls.server.protocols', 'tls.protocols'],
  ['jdk.tls.server.cipherSuites', 'tls.ciphers'],
])
