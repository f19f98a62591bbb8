import { isMalformed } from '@apogee/base'
import type { Socket } from '@apogee/env'
import {
  APACHE_FIRST_BYTE,
  APACHE_REPORT_SIZE,
  ApacheTransferReader,
  TRANSFER_HEADER,
  TRANSFER_NONE,
  writeApacheReport,
} from '@apogee/protocol'
import { SlaveSession, type SlaveSessionHost } from './slave-session.ts'

/** Flow control also causes empty transfers, but for at most a second. */
const STALL_MS = 3000

/**
 * A connection to an Apache master (Java: DefaultHAClient). The slave opens with the end of its log, and the
 * master sends what follows. An empty slave opens with the start of the master's log, or with 0 for its last
 * file. Apache's frames carry no checksum. Therefore the store verifies the CRC of each message body, and
 * every header must name the offset that comes next.
 */
export class ApacheSession extends SlaveSession {
  private readonly reader = new ApacheTransferReader()
  /** When the current series of heartbeats began; null after a transfer with data. */
  private idleSinceMs: number | null = null

  constructor(socket: Socket, host: SlaveSessionHost) {
    super(socket, host, APACHE_REPORT_SIZE)
  }

  open(offset: number): void {
    this.acknowledge(offset)
  }

  protected writeAck(into: Buffer, offset: number): void {
    writeApacheReport(into, 0, offset)
  }

  protected parse(bytes: Buffer): void {
    this.reader.push(bytes)
    this.readOn()
  }

  protected readOn(): void {
    const { reader } = this
    while (!this.isPaused && !this.isOver) {
      const event = reader.next()
      if (isMalformed(event)) {
        this.failMalformed(event)
        return
      }
      if (event === TRANSFER_NONE) return
      if (event === TRANSFER_HEADER) this.headerRead(reader.offset, reader.size)
      else this.append(reader.offset, reader.bytes, true)
    }
  }

  private headerRead(offset: number, size: number): void {
    const { core, replication } = this.host
    if (size === 0 && offset < (core.target?.log?.end ?? 0)) return this.checkStall(offset)
    this.idleSinceMs = null
    const start = core.awaitsStart && offset === 1 ? 0 : offset
    if (core.awaitsStart) {
      const refusal = size > 0 ? core.startAt(start) : null
      if (refusal !== null) {
        this.isOver = true
        core.refuse(refusal, this.nowMs)
        this.host.run()
        return
      }
      // run() performs `start-at`: the log must begin at `offset` before the first bytes are appended.
      this.host.run()
      if (size > 0 && start < offset) this.append(0, APACHE_FIRST_BYTE, true)
      if (this.isOver) return
    } else if (offset !== replication.replica.received) {
      const message = `the master is sending from offset ${offset}, but the commit log of this slave ends at ${replication.replica.received}`
      this.fail({ code: 'HA_OFFSET_GAP', message })
      return
    }
    core.followed(size === 0 ? start : offset + size)
    this.host.run()
  }

  /** A master that has deleted the requested file reports no error, and sends only heartbeats. */
  private checkStall(offset: number): void {
    this.idleSinceMs ??= this.nowMs
    if (this.nowMs - this.idleSinceMs < STALL_MS) return
    const remedy = this.host.core.awaitsStart ? '' : ": empty the slave's store"
    const message = `the master no longer has commit log offset ${offset}${remedy}`
    this.fail({ code: 'HA_LOG_GONE', message })
  }
}
