import { LimitedLog, type Logger } from '@apogee/base'
import type { Env, TlsIdentity } from '@apogee/env'
import { type ReloadableTlsIdentity, tlsIdentityFromFiles } from '@apogee/remoting'
import { ClientTls, type ConnectTls } from './client-tls.ts'
import { defaultIdentity } from './self-signed.ts'
import { tlsOnlyNet } from './tls-only-net.ts'
import type { TlsSettings } from './tls-settings.ts'

/** How often the files are read again, so that a renewed certificate is used without a signal. */
const CHECK_MS = 30_000
/** At most one refused connection is logged in this time, because clients without TLS try again and again. */
const REFUSED_LOG_MS = 10_000

/** Dependencies of the servers and clients in this process, with TLS as it is configured. */
export interface TlsPorts {
  /** The environment. Its Net refuses plain connections when the TLS mode is `enforcing`. */
  env: Env
  tls?: () => TlsIdentity | null
  clientTls?: ConnectTls
}

/**
 * The certificates of this process. They are read again when `reload` is called, and at the latest 30 s after a change.
 */
export class ProcessTls {
  readonly ports: TlsPorts
  private readonly identity: ReloadableTlsIdentity | null
  private readonly client: ClientTls | null

  /** Reads the certificates. Throws TLS_FILE_UNREADABLE, TLS_IDENTITY_INVALID. */
  constructor(settings: TlsSettings, env: Env, log: Logger) {
    const { client, clientEnabled, mode, selfSigned, server } = settings
    const { disk } = env
    this.identity = server === null ? null : tlsIdentityFromFiles(server, { disk, log })
    this.client = clientEnabled ? new ClientTls(client, log) : null
    this.ports = { env }
    if (mode === 'enforcing') {
      const limited = new LimitedLog(log, () => env.clock.monotonicMs(), REFUSED_LOG_MS)
      const refused = (remoteAddress: string): void => {
        const reason = 'tls.server.mode is enforcing'
        limited.warn(
          'plain_connection_refused',
          { remoteAddress, reason },
          'A connection without TLS is refused',
        )
      }
      this.ports.env = { ...env, net: tlsOnlyNet(env.net, refused) }
    }
    if (this.identity !== null) this.ports.tls = this.identity.current
    else if (selfSigned) {
      if (mode === 'enforcing') {
        log.warn(
          { event: 'tls_self_signed' },
          'The TLS certificate is self-signed and new at each start (tls.test.mode.enable), so clients cannot verify it',
        )
      }
      this.ports.tls = defaultIdentity
    }
    if (this.client !== null) this.ports.clientTls = this.client.options
    this.checkSoon(env)
  }

  reload(): void {
    this.identity?.reload()
    this.client?.reload()
  }

  private checkSoon(env: Env): void {
    env.clock.after(CHECK_MS, () => {
      this.reload()
      this.checkSoon(env)
    })
  }
}
