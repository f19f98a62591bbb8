// An Apache master treats every connection to its replication port as a slave. A backup stays out of its decisions:
//
// - The requested offset acknowledges everything below it. So on a SYNC_MASTER the backup first lets those sends time out.
// - Another broker would be acknowledged too. So the backup first checks whose port it is, with a request for offset 0.
// - 5.x counts a connection as in sync if its last report is near the end of the log. So the backup requests no such
//   offset, and reads records from the client port instead. For the later reports, see LogStream.
// - A 4.x SYNC_MASTER waits for a slave whenever any connection exists, instead of returning SLAVE_NOT_AVAILABLE at once.
//   So the backup connects only while a real slave is replicating, and otherwise uses the client port.
// - In controller mode, the master tracks every connection for its sync-state set. So the backup uses only the client port.

import { readInt64 } from '@apogee/base'
import { type Clock, sleep, within } from '@apogee/env'
import { RECORD_MIN_SIZE, RECORD_PHYSICAL_OFFSET } from '@apogee/protocol'
import { hostAndPort, parseAddress } from '@apogee/remoting'
import { BackupError } from '../backup-error.ts'
import { markOf } from '../record-cursor.ts'
import { type ApacheSource, interrupted, lost, type SourceLost } from '../remote-snapshot.ts'
import { ApacheBroker, type BrokerState, isVersion5 } from './apache-broker.ts'
import { LogStream } from './log-stream.ts'

/** How often the master and its slave are checked during a copy, and how long the slave may take to respond. */
const CHECK_MS = 1000
/** 4.x checks the deadline of a send only once a second. */
const DEADLINE_MARGIN_MS = 2000
const BATCH_BYTES = 64 << 10
/** A smaller gap, such as the blank end of a file, is read and discarded to keep the connection. */
const SKIP_BYTES_MAX = 16 << 20
const NOTHING = { offset: 0, bytes: Buffer.alloc(0) as Buffer }

export interface ApacheLogDeps {
  readonly source: ApacheSource
  readonly clock: Clock
  readonly signal?: AbortSignal | undefined
  readonly master: ApacheBroker
  readonly settings: ReadonlyMap<string, string>
  readonly warn: (text: string) => void
}

/** Reads the commit log of an Apache master, up to its end in `state`. */
export class ApacheLog {
  private readonly deps: ApacheLogDeps
  private readonly state: BrokerState
  /** The monotonic time from which no send waits for a record of this log. */
  private readonly settledMs: number
  private usesReplicationPort: boolean | null = null
  /** The slave without which the replication port must not be used. */
  private slave: ApacheBroker | null = null
  private checked: { atMs: number; end: number }
  private stream: LogStream | null = null
  private last = NOTHING

  constructor(state: BrokerState, deps: ApacheLogDeps) {
    this.deps = deps
    this.state = state
    const atMs = deps.clock.monotonicMs()
    const keys = ['slaveTimeout', 'syncFlushTimeout']
    const timeoutMs = Math.max(...keys.map((key) => Number(deps.settings.get(key)) || 0))
    this.settledMs = this.isSync ? atMs + timeoutMs + DEADLINE_MARGIN_MS : atMs
    this.checked = { atMs, end: state.end }
  }

  /** `offset` is the start of a record, or the end of the previous result. Rejects with SourceLost or a BackupError. */
  async read(offset: number): Promise<Buffer> {
    const { end } = this.state
    if (offset >= end) return NOTHING.bytes
    this.usesReplicationPort ??= await this.mayConnect()
    if (this.deps.clock.monotonicMs() - this.checked.atMs >= CHECK_MS) await this.check(offset)
    const isNear = offset >= this.last.offset && offset - this.lastEnd < SKIP_BYTES_MAX
    if (!isNear) this.disconnect()
    if (!this.usesReplicationPort || (this.stream === null && this.wouldBeInSync(offset))) {
      return await this.readRecords(offset)
    }
    const stream = this.stream ?? (await this.connect(offset))
    while (offset >= this.lastEnd) this.last = await stream.next()
    return this.last.bytes.subarray(offset - this.last.offset, end - this.last.offset)
  }

  /** A later `read` connects again. */
  disconnect(): void {
    this.stream?.close()
    this.stream = null
    this.last = NOTHING
  }

  private get isSync(): boolean {
    return this.deps.settings.get('brokerRole') === 'SYNC_MASTER'
  }

  private get lastEnd(): number {
    return this.last.offset + this.last.bytes.length
  }

  private wouldBeInSync(offset: number): boolean {
    return this.state.end - offset <= Number(this.deps.settings.get('haMaxGapNotInSync') ?? 0)
  }

  private async mayConnect(): Promise<boolean> {
    const { clock, master, settings, source, warn } = this.deps
    if (source.apache.haAddress === null) return false
    if (settings.get('enableControllerMode') === 'true') {
      warn(
        `${master.address} runs in controller mode, so its commit log is read from the client port, which is slower`,
      )
      return false
    }
    const countsConnections =
      !isVersion5(settings) || settings.get('enableSlaveActingMaster') === 'true'
    if (!this.isSync || !countsConnections) return true
    await sleep(clock, CHECK_MS)
    for (const address of await source.apache.slaves().catch(lost)) {
      const slave = new ApacheBroker(source, address)
      if (!(await this.isReplicating(slave))) continue
      this.slave = slave
      return true
    }
    warn(
      `no replicating slave of the SYNC_MASTER ${master.address} was found, so its commit log is read from the client port, which is slower`,
    )
    return false
  }

  /** A slave that does not respond counts as down. */
  private isReplicating(slave: ApacheBroker): Promise<boolean> {
    const hasCaughtUp = slave.state().then(
      ({ end }) => end >= this.checked.end,
      () => false,
    )
    return within(this.deps.clock, CHECK_MS, hasCaughtUp, false)
  }

  /** Rejects with SourceLost if the backup needs a new snapshot. */
  private async check(offset: number): Promise<void> {
    const { clock, master } = this.deps
    const { bootTimestamp, end, min } = await master.state()
    if (bootTimestamp !== this.state.bootTimestamp)
      throw interrupted(`${master.address} has restarted`)
    if (offset < min) throw interrupted(`${master.address} has deleted commit log offset ${offset}`)
    if (clock.monotonicMs() - this.checked.atMs < CHECK_MS) return
    if (this.slave !== null && !(await this.isReplicating(this.slave)))
      throw interrupted(`the slave ${this.slave.address} has stopped replicating`)
    this.checked = { atMs: clock.monotonicMs(), end }
  }

  private async readRecords(offset: number): Promise<Buffer> {
    const records: Buffer[] = []
    for (let at = offset; at < Math.min(this.state.end, offset + BATCH_BYTES); ) {
      const record = await this.deps.master.record(at)
      if (record.length === 0) await this.check(at)
      records.push(record)
      // The master does not validate offsets, so the size of anything but a record must not lead to another request.
      if (record.length < RECORD_MIN_SIZE || readInt64(record, RECORD_PHYSICAL_OFFSET) !== at) break
      at += record.length
    }
    return Buffer.concat(records)
  }

  private async connect(offset: number): Promise<LogStream> {
    const { clock, master, settings, signal, source } = this.deps
    const { haAddress, net } = source.apache
    while (offset > 0 && clock.monotonicMs() < this.settledMs) {
      signal?.throwIfAborted()
      await sleep(clock, CHECK_MS)
      await this.check(offset)
    }
    const { host } = parseAddress(master.address)!
    const endpoint = haAddress ?? { host, port: Number(settings.get('haListenPort')) }
    const problem = await this.probe(new LogStream({ clock, net }, endpoint, null))
    await this.check(offset)
    if (problem !== null) {
      const text = `cannot use ${hostAndPort(endpoint.host, endpoint.port)} as the replication port of ${master.address}: ${problem}`
      throw new BackupError('BACKUP_REPLICATION_PORT', text)
    }
    this.stream = new LogStream({ clock, net }, endpoint, offset)
    return this.stream
  }

  /** Compares the first record of the last file on both ports. Returns the problem, or null. */
  private async probe(stream: LogStream): Promise<string | null> {
    const { master, settings } = this.deps
    let first = NOTHING
    try {
      first = await stream.next()
      while (first.bytes.length < RECORD_MIN_SIZE) {
        first.bytes = Buffer.concat([first.bytes, (await stream.next()).bytes])
      }
    } catch (error) {
      return ((error as SourceLost).cause as Error).message
    } finally {
      stream.close()
    }
    const isFileStart = first.offset % Number(settings.get('mappedFileSizeCommitLog')) === 0
    const own = isFileStart ? await master.record(first.offset) : NOTHING.bytes
    const isSame = markOf(0, own).checksum === markOf(0, first.bytes).checksum
    return isSame ? null : 'it serves a different commit log'
  }
}
