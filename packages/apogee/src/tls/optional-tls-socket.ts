import { type ConnectOptions, ForwardingSocket, type Net } from '@apogee/env'

/** Codes of connections that have failed before a handshake could. Plain text would fail in the same way. */
const UNREACHED =
  /^(?:ECONNREFUSED|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|EADDRNOTAVAIL|ENOTFOUND|EAI_\w+)$/

export interface PlainWatcher {
  /** The peer has answered in plain text, after its handshake had failed with `cause`. */
  began(cause: Error): void
  /** That connection has ended. */
  ended(): void
}

/** A connection that tries TLS, and connects again in plain text when the handshake fails. */
export class OptionalTlsSocket extends ForwardingSocket {
  private readonly watcher: PlainWatcher
  /** Connects without TLS. Null once it is too late for that. */
  private connectPlain: (() => void) | null
  /** Writes that wait for the handshake. */
  private held: [Uint8Array, (() => void) | undefined][] = []
  private handshakeError: Error | null = null
  private hasAnswered = false

  constructor(net: Net, options: ConnectOptions, watcher: PlainWatcher) {
    super(net.connect(options))
    const { tls: _tls, ...plain } = options
    this.watcher = watcher
    this.connectPlain = () => this.wrap(net.connect(plain))
  }

  override get pendingBytes(): number {
    let bytes = this.inner.pendingBytes
    for (const [held] of this.held) bytes += held.length
    return bytes
  }

  override write(bytes: Uint8Array, sent?: () => void): boolean {
    if (this.connectPlain === null) return this.inner.write(bytes, sent)
    this.held.push([bytes, sent])
    return true
  }

  override end(): void {
    this.settle()
    super.end()
  }

  override destroy(error?: Error): void {
    super.destroy(error)
    this.settle()
  }

  protected override connected(): void {
    this.settle()
    super.connected()
  }

  protected override came(bytes: Buffer, isLent: boolean): void {
    if (!this.hasAnswered && this.handshakeError !== null) this.watcher.began(this.handshakeError)
    this.hasAnswered = true
    super.came(bytes, isLent)
  }

  protected override closed(error: Error | null): void {
    const { code = '' } = (error ?? {}) as { code?: string }
    if (this.connectPlain !== null && !UNREACHED.test(code)) {
      this.handshakeError = error ?? new Error('the peer closed the connection')
      this.connectPlain()
      this.settle()
      return
    }
    this.settle()
    if (this.hasAnswered && this.handshakeError !== null) this.watcher.ended()
    // When the peer refuses plain text too, the operator needs to know why the handshake has failed.
    super.closed(this.hasAnswered ? error : (this.handshakeError ?? error))
  }

  /** Stays with the current connection. */
  private settle(): void {
    const { held } = this
    this.connectPlain = null
    this.held = []
    for (const [bytes, sent] of held) this.inner.write(bytes, sent)
  }
}
