import { isMalformed } from '@apogee/base'
import type { Clock, Env, Socket, Timer } from '@apogee/env'
import {
  APACHE_FIRST_BYTE,
  APACHE_REPORT_SIZE,
  ApacheTransferReader,
  apacheRequestOffset,
  TRANSFER_BYTES,
  TRANSFER_NONE,
  writeApacheReport,
} from '@apogee/protocol'
import { interrupted } from '../remote-snapshot.ts'

/** The socket is paused while this much is unread, so the master sends no faster than the backup reads. */
const BUFFERED_BYTES_MAX = 1 << 20
/** A master sends only heartbeats when the requested file has been deleted. */
const STALL_MS = 10_000
/** The master closes a connection that is silent for haHousekeepingInterval. */
const REPORT_MS = 1000
/** Acknowledges nothing, and is further behind every log than haMaxGapNotInSync, a 32-bit integer, can allow. */
const NEVER_IN_SYNC = -(2 ** 31)

/**
 * A connection to the replication port of an Apache master. Only the first report selects the start of the transfer, so
 * all later ones are NEVER_IN_SYNC. The caller must make sure that no send waits for an offset up to the first one.
 */
export class LogStream {
  private readonly clock: Clock
  private readonly socket: Socket
  private readonly reader = new ApacheTransferReader()
  private chunks: Buffer[] = []
  private bufferedBytes = 0
  /** The offset of the next byte from the master; null until the master has chosen it. */
  private received: number | null
  private failure: string | null = null
  private reports: Timer | null = null
  private wake = (): void => {}

  /** With null for `from`, the stream starts at the master's last file, and acknowledges nothing at all. */
  constructor(
    { clock, net }: Pick<Env, 'clock' | 'net'>,
    endpoint: { readonly host: string; readonly port: number },
    from: number | null,
  ) {
    this.clock = clock
    this.received = from
    this.socket = net.connect({ ...endpoint, purpose: 'apache-replication' })
    this.socket.events = {
      connected: () => this.report(from === null ? 0 : apacheRequestOffset(from)),
      data: (bytes) => this.parse(bytes),
      drained() {},
      closed: (error) => this.close(error?.message ?? 'the master closed the connection'),
    }
  }

  /** Resolves to the next bytes of the log. Rejects with SourceLost. */
  async next(): Promise<{ offset: number; bytes: Buffer }> {
    if (this.bufferedBytes === 0 && this.failure === null) {
      const timer = this.clock.after(STALL_MS, () => this.close(`no data for ${STALL_MS} ms`))
      await new Promise<void>((resolve) => {
        this.wake = resolve
      })
      timer.cancel()
    }
    if (this.failure !== null) throw interrupted(`the commit log transfer failed: ${this.failure}`)
    const bytes = Buffer.concat(this.chunks)
    this.chunks = []
    this.bufferedBytes = 0
    this.socket.resume()
    return { offset: this.received! - bytes.length, bytes }
  }

  close(reason = 'the stream is closed'): void {
    this.failure ??= reason
    this.reports?.cancel()
    this.socket.destroy()
    this.wake()
  }

  private parse(bytes: Buffer): void {
    const { reader } = this
    if (this.failure !== null) return
    // The master uses only the last of the reports that it reads together, so the second must wait for its response.
    if (this.reports === null) this.keepAlive()
    reader.push(bytes)
    for (let event = reader.next(); event !== TRANSFER_NONE; event = reader.next()) {
      if (isMalformed(event)) return this.close(`invalid ${event.detail}`)
      if (event !== TRANSFER_BYTES) continue
      if (this.received === 0 && reader.offset === 1) this.append(0, APACHE_FIRST_BYTE)
      if (reader.offset !== (this.received ?? reader.offset))
        return this.close(`expected offset ${this.received}, but received ${reader.offset}`)
      this.append(reader.offset, reader.bytes)
    }
    if (this.bufferedBytes >= BUFFERED_BYTES_MAX) this.socket.pause()
  }

  private append(offset: number, bytes: Buffer): void {
    this.chunks.push(bytes)
    this.bufferedBytes += bytes.length
    this.received = offset + bytes.length
    this.wake()
  }

  private keepAlive(): void {
    if (this.socket.pendingBytes <= APACHE_REPORT_SIZE) this.report(NEVER_IN_SYNC)
    this.reports = this.clock.after(REPORT_MS, () => this.keepAlive())
  }

  private report(offset: number): void {
    const bytes = Buffer.alloc(APACHE_REPORT_SIZE)
    writeApacheReport(bytes, 0, offset)
    this.socket.write(bytes)
  }
}
