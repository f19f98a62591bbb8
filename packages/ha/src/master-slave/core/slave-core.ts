import { assert } from '@apogee/base'
import {
  apacheRequestOffset,
  HA_CHECK_MAX,
  type HaGreeting,
  type HaRefusal,
  type HaStoreNote,
  type HaVerdict,
} from '@apogee/protocol'
import type { HaProtocol, HaSlaveOptions } from '../ha-options.ts'
import type { HaSlaveState } from '../ha-status.ts'
import { checkIdentity } from './identity-check.ts'
import { PrefixSearch } from './prefix-search.ts'

/** An empty slave waits for this many retries to learn where the master's log starts, and then takes what it is sent. */
const UNKNOWN_STARTS_MAX = 10

/** Address of a master's replication port, and the protocol that the master speaks. */
export interface HaTarget {
  /** host:port. */
  readonly address: string
  readonly protocol: HaProtocol
  /** The recent range of an Apache master's log, which its protocol does not report. */
  readonly log?: { readonly min: number; readonly end: number }
  /** Only the replication port is known, so the master could not be asked for that range. */
  readonly isUnidentified?: true
}

/** The slave's log when a connection begins. All of it is stored, and nothing else writes to it. */
interface SlaveLog {
  readonly minOffset: number
  readonly end: number
  /** The log holds no records, wherever it begins. */
  readonly isEmpty: boolean
  /**
   * Only matters for an empty log: its start is fixed at `end`, since bytes have arrived
   * there, which the store could not keep.
   */
  readonly isBegun: boolean
}

/** An action that the core asks its driver to perform. */
export type SlaveAction =
  | { readonly kind: 'connect'; readonly target: HaTarget }
  | { readonly kind: 'disconnect' }
  /** Send the first bytes: the magic to an Apogee master, the end of the log to an Apache master. */
  | { readonly kind: 'open'; readonly offset: number }
  | { readonly kind: 'hello'; readonly minOffset: number; readonly endOffset: number }
  | { readonly kind: 'proof' }
  /** Ask the master for the hash of a range, compare it with this slave's hash, and call `compared`. */
  | { readonly kind: 'compare'; readonly from: number; readonly length: number }
  /** Find the last record boundary at or below `offset`, and call `boundaryFound`. */
  | { readonly kind: 'find-boundary'; readonly offset: number }
  /** Let the empty log begin at `offset`. */
  | { readonly kind: 'start-at'; readonly offset: number }
  | { readonly kind: 'follow'; readonly offset: number }
  | { readonly kind: 'diverged'; readonly at: number; readonly end: number }
  /** Tell the master why this log cannot follow its log, and call `verdictSent`. This log's own part begins at `from`. */
  | { readonly kind: 'verdict'; readonly verdict: HaVerdict['kind']; readonly from: number }
  /** The next bytes have expired at the master: the log must be emptied. */
  | { readonly kind: 'reseed' }

/**
 * A slave's side of replication, without I/O. Each input may add to `actions`, which the driver takes after each input. The
 * driver must not pass on inputs of a connection that has ended.
 *
 *   idle ─ follow → connecting ─ connected → handshake ─ WELCOME → checking ─ FOLLOW, first frame → following
 *                       ↑                        │                    │                                 │
 *                       └──────── retryMs ───────┴─ refused ──────────┴─ diverged → stopped             │
 *                       └───────────────────────────── closed, silent ──────────────────────────────────┘
 */
export class SlaveCore {
  state: HaSlaveState = 'idle'
  target: HaTarget | null = null
  /**
   * The problem that keeps the slave from following. It stays while the slave tries again,
   * and is null while the slave follows.
   */
  problem: HaRefusal | null = null
  /** End of the master's log, as last heard. */
  masterOffset = 0
  /** Start of the master's log when the last connection began. */
  masterStart = 0
  /** brokerId of the last peer that proved its identity; −1 before the first. */
  masterId = -1
  /** The store of the master on the last connection; null when that master has not told it. */
  masterStore: HaStoreNote | null = null
  /** Offset up to which the master knows that this log is stored. */
  acked = 0
  lastReadMs = 0
  lastWriteMs = 0
  readonly actions: SlaveAction[] = []
  private readonly options: HaSlaveOptions
  private readonly fileSize: number
  private readonly mayReseed: (master: HaStoreNote) => boolean
  private log: SlaveLog = { minOffset: 0, end: 0, isEmpty: true, isBegun: false }
  /** A connection is being made. */
  private connecting = false
  private search: PrefixSearch | null = null
  /** Lowest offset that both logs hold. Only valid while checking. */
  private floor = 0
  /** End of the master's log in the WELCOME of this connection. */
  private masterEnd = 0
  /** Time at which the next connection is due; Infinity: none is wanted, or there is one. */
  private connectAtMs = Number.POSITIVE_INFINITY
  private handshakeSinceMs = 0
  /** The driver reads nothing from the master, since the store is full. */
  private paused = false
  private unknownStarts = 0

  /** `mayReseed`: whether this log may be emptied for that of a master with which it has no overlap. */
  constructor(
    options: HaSlaveOptions,
    fileSize: number,
    mayReseed: (master: HaStoreNote) => boolean = () => false,
  ) {
    this.mayReseed = mayReseed
    this.options = options
    this.fileSize = fileSize
  }

  /** Whether there is a connection, or one is being made. */
  get isConnected(): boolean {
    const { state } = this
    return state === 'handshake' || state === 'checking' || state === 'following' || this.connecting
  }

  follow(target: HaTarget | null, nowMs: number): void {
    if (this.state === 'stopped' || isSameTarget(target, this.target)) return
    this.disconnect()
    this.target = target
    this.problem = null
    this.masterOffset = target?.log?.end ?? 0
    this.state = target === null ? 'idle' : 'connecting'
    this.connectAtMs = target === null ? Number.POSITIVE_INFINITY : nowMs
  }

  stop(): void {
    if (this.state === 'stopped') return
    this.disconnect()
    this.state = 'stopped'
    this.connectAtMs = Number.POSITIVE_INFINITY
  }

  /** Whether a connection is due. If so, the driver calls `connect` as soon as the store is idle. */
  wantsConnect(nowMs: number): boolean {
    return this.target !== null && !this.isConnected && nowMs >= this.connectAtMs
  }

  /** Begins a connection. `log` describes this slave's log, of which everything must be stored. */
  connect(log: SlaveLog): void {
    assert(this.target !== null && !this.isConnected, 'a second connection', this.state)
    this.log = log
    this.masterStore = null
    this.connecting = true
    this.connectAtMs = Number.POSITIVE_INFINITY
    this.actions.push({ kind: 'connect', target: this.target })
  }

  connected(nowMs: number): void {
    assert(this.connecting, 'connected without a connect', this.state)
    this.connecting = false
    this.state = 'handshake'
    this.handshakeSinceMs = nowMs
    this.lastReadMs = nowMs
    this.lastWriteMs = nowMs
    this.paused = false
    this.acked = this.log.end
    const range = this.options.fromLastFile ? undefined : this.target?.log
    const start = range === undefined ? 0 : apacheRequestOffset(range.min)
    this.actions.push({ kind: 'open', offset: this.log.isEmpty ? start : this.log.end })
  }

  /** The connection was lost, or could not be made. */
  closed(message: string, nowMs: number): void {
    if (this.state !== 'stopped') this.fail({ code: 'HA_CONNECTION_LOST', message }, nowMs)
  }

  /**
   * Ends a connection that cannot go on: malformed bytes, a gap in the offsets, a store that takes
   * nothing. The slave connects again after retryMs.
   */
  fail(problem: HaRefusal, nowMs: number): void {
    this.retry(problem, 'connecting', nowMs)
  }

  /**
   * Ends a connection because one side does not accept the other. The slave connects again after retryMs all the same,
   * since an operator may have removed the cause by then.
   */
  refuse(problem: HaRefusal, nowMs: number): void {
    this.retry(problem, 'refused', nowMs)
  }

  /** Bytes have arrived from the master. */
  onBytesReceived(nowMs: number): void {
    this.lastReadMs = nowMs
  }

  wrote(nowMs: number): void {
    this.lastWriteMs = nowMs
  }

  /**
   * The driver has paused reading, or reads again. The master cannot be heard during a pause,
   * so that silence does not count.
   */
  pausedReading(isPaused: boolean, nowMs: number): void {
    this.paused = isPaused
    this.lastReadMs = nowMs
  }

  /**
   * The master has lost the end of its log, and copies it from this slave over this connection. Until the connection
   * closes, the driver handles everything that arrives on it, and this core must not take that for silence.
   */
  tailRecoveryStarted(nowMs: number): void {
    const message =
      'the master is starting and is recovering the tail of its commit log from this slave'
    this.problem = { code: 'HA_MASTER_TAKES_BACK', message }
    this.pausedReading(true, nowMs)
  }

  /** Takes the master's first eight bytes: `isOurs` tells whether they are the magic of an Apogee master. */
  magicRead(isOurs: boolean, nowMs: number): void {
    if (isOurs) {
      const { minOffset, end } = this.log
      this.actions.push({ kind: 'hello', minOffset: Math.min(minOffset, end), endOffset: end })
    } else {
      const message =
        "the master does not support Apogee's replication protocol: it may be an Apache broker"
      this.refuse({ code: 'HA_PROTOCOL_MISMATCH', message }, nowMs)
    }
  }

  welcomeRead(welcome: HaGreeting, proofIsRight: boolean, nowMs: number): void {
    if (this.state !== 'handshake') {
      this.fail({ code: 'HA_FRAME_MALFORMED', message: 'unexpected WELCOME' }, nowMs)
      return
    }
    if (!proofIsRight) {
      const message =
        'the master has a different haSharedSecret (or, if that is unset, innerClientAuthenticationCredentials)'
      this.refuse({ code: 'HA_SECRET_WRONG', message }, nowMs)
      return
    }
    const { identity, isReversed } = this.options
    const role = isReversed === true ? 'slave' : 'master'
    const refusal = checkIdentity(welcome, { identity, fileSize: this.fileSize, role })
    if (refusal !== null) {
      this.refuse(refusal, nowMs)
      return
    }
    this.masterOffset = this.masterEnd = welcome.endOffset
    this.masterStart = welcome.minOffset
    this.masterId = welcome.brokerId
    this.state = 'checking'
    this.actions.push({ kind: 'proof' })
    this.startCheck(welcome, nowMs)
  }

  /** Takes the result of the last `compare`; null: the master does not have this range any more. */
  compared(isSame: boolean | null, nowMs: number): void {
    const { search } = this
    assert(this.state === 'checking' && search !== null, 'compared out of turn', this.state)
    if (isSame === null) {
      const message = 'the master has deleted the range of the commit log that was to be compared'
      this.fail({ code: 'HA_LOG_GONE', message }, nowMs)
      return
    }
    search.answer(isSame)
    this.searchOn(search)
  }

  /** Takes the last record boundary at or below the first byte that differs: the log has to be cut there. */
  boundaryFound(offset: number): void {
    assert(this.state === 'checking', 'a boundary out of turn', this.state)
    const { end } = this.log
    if (offset <= this.floor) return this.emitVerdict('unrelated')
    if (end - offset > this.options.divergedTailMax) return this.emitVerdict('diverged', offset)
    this.stop()
    const message = `the commit log differs from the master's from offset ${offset} to its end at ${end}`
    this.problem = { code: 'HA_DIVERGED', message }
    this.actions.push({ kind: 'diverged', at: offset, end })
  }

  /** Ends the connection after a `verdict`. The log stays as it is, and the slave compares it again after retryMs. */
  verdictSent(verdict: HaVerdict['kind'], nowMs: number): void {
    const ends = `the log, which ends at ${this.log.end},`
    const masters = `the master's, which ends at ${this.masterEnd}`
    if (verdict === 'ahead') {
      const message = `${ends} extends beyond ${masters}: the master is asked to recover the missing tail`
      this.refuse({ code: 'HA_MASTER_BEHIND', message }, nowMs)
    } else {
      const message = `${ends} has a part that is not in ${masters}: an operator must choose the side to keep`
      this.refuse({ code: 'HA_DIVERGED_TOO_FAR', message }, nowMs)
    }
  }

  /**
   * The master has sent bytes of its log or a heartbeat: the slave follows from the first of them on. `masterOffset` is
   * the end of the master's log, as far as known.
   */
  followed(masterOffset: number): void {
    this.masterOffset = Math.max(this.masterOffset, masterOffset)
    if (this.state === 'following') return
    this.state = 'following'
    this.problem = null
  }

  /**
   * Begins an empty log at the offset of the first bytes from an Apache master. Returns why it cannot begin there, or null.
   */
  startAt(offset: number): HaRefusal | null {
    if (offset % this.fileSize !== 0) {
      const message = `no commit log file of the master starts at ${offset}: mappedFileSizeCommitLog differs`
      return { code: 'HA_FILE_SIZE_DIFFERS', message }
    }
    if (offset > 0 && this.isStartUnknown && this.unknownStarts++ < UNKNOWN_STARTS_MAX) {
      const message = `the master sends its commit log from offset ${offset}, and may have earlier files: waiting for a NameServer to identify the master`
      return { code: 'HA_LOG_START_UNKNOWN', message }
    }
    this.log = { minOffset: offset, end: offset, isEmpty: false, isBegun: true }
    if (offset > 0) this.actions.push({ kind: 'start-at', offset })
    return null
  }

  /** Whether the slave wants the whole log of a master that may send only its last file. */
  get isStartUnknown(): boolean {
    const { options, target } = this
    return target?.protocol === 'apache' && target.isUnidentified === true && !options.fromLastFile
  }

  /** Whether the log is empty, so that the first bytes from an Apache master decide where it begins. */
  get awaitsStart(): boolean {
    return this.log.isEmpty
  }

  /** Returns what to acknowledge when the log is stored up to `stored`; −1: nothing new. */
  ackOffset(stored: number): number {
    return this.state === 'following' && stored > this.acked ? stored : -1
  }

  acknowledged(offset: number, nowMs: number): void {
    this.acked = offset
    this.lastWriteMs = nowMs
  }

  /**
   * Returns what is due: a new connection, or a sign of life. Ends the connection if the master was silent for too long.
   */
  tick(nowMs: number): 'heartbeat' | 'connect' | null {
    if (this.wantsConnect(nowMs)) return 'connect'
    if (nowMs >= this.silentAtMs) {
      const message = `no data received from the master for ${Math.round(nowMs - this.silentSinceMs)} ms`
      this.fail({ code: 'HA_PEER_SILENT', message }, nowMs)
      return null
    }
    const isDue = nowMs >= this.beatAtMs
    return isDue ? 'heartbeat' : null
  }

  /** Time at which `tick` has something to do next; Infinity: never. */
  get nextDeadlineMs(): number {
    return Math.min(this.connectAtMs, this.silentAtMs, this.beatAtMs)
  }

  private get beatAtMs(): number {
    if (this.state !== 'following') return Number.POSITIVE_INFINITY
    return this.lastWriteMs + this.options.heartbeatMs
  }

  private get silentAtMs(): number {
    const { connectTimeoutMs, housekeepingMs } = this.options
    if (this.paused) return Number.POSITIVE_INFINITY
    if (this.state === 'following' || this.state === 'checking')
      return this.lastReadMs + housekeepingMs
    if (this.state !== 'handshake') return Number.POSITIVE_INFINITY
    // An Apache master does not answer at once: its first bytes are those of the log, or a heartbeat.
    const isOurs = this.target?.protocol === 'apogee'
    return this.handshakeSinceMs + (isOurs ? connectTimeoutMs : housekeepingMs)
  }

  private get silentSinceMs(): number {
    return this.state === 'handshake' ? this.handshakeSinceMs : this.lastReadMs
  }

  private startCheck(master: HaGreeting, nowMs: number): void {
    const { minOffset, end, isEmpty } = this.log
    if (isEmpty) {
      this.startEmpty(master, nowMs)
      return
    }
    const masterIsEmpty = master.endOffset === master.minOffset
    if (masterIsEmpty && this.masterStore?.takesBack) return this.emitVerdict('ahead')
    if (!masterIsEmpty && end <= master.minOffset) return this.logGone(master.minOffset, nowMs)
    this.floor = Math.max(minOffset, master.minOffset)
    const bounds = { floor: this.floor, end, masterEnd: master.endOffset }
    const anchor = this.options.anchorFor?.(master.brokerId)
    this.search = new PrefixSearch({ ...bounds, anchor, windowMax: HA_CHECK_MAX })
    this.searchOn(this.search)
  }

  private startEmpty({ minOffset, endOffset }: HaGreeting, nowMs: number): void {
    const { end, isBegun } = this.log
    if (isBegun) {
      if (end < minOffset) this.logGone(minOffset, nowMs)
      else if (end > endOffset) this.emitVerdict('unrelated')
      else this.followFrom(end)
      return
    }
    const lastFile = endOffset - (endOffset % this.fileSize)
    const offset = this.options.fromLastFile ? Math.max(minOffset, lastFile) : minOffset
    if (offset !== end) this.actions.push({ kind: 'start-at', offset })
    this.followFrom(offset)
  }

  private searchOn(search: PrefixSearch): void {
    const { step } = search
    switch (step.kind) {
      case 'compare':
        this.actions.push(step)
        break
      case 'agreed':
        this.followFrom(this.log.end)
        break
      case 'differs':
        if (step.at === this.masterEnd && this.masterStore?.takesBack)
          this.emitVerdict('ahead', step.at)
        else this.actions.push({ kind: 'find-boundary', offset: step.at })
        break
      case 'unrelated':
        this.emitVerdict('unrelated')
    }
  }

  private followFrom(offset: number): void {
    this.search = null
    this.acked = offset
    this.actions.push({ kind: 'follow', offset })
  }

  private logGone(masterMinOffset: number, nowMs: number): void {
    const { masterStore } = this
    const message = `the commit log ends at ${this.log.end}, but the master's starts at ${masterMinOffset}`
    if (masterStore === null || this.options.isReversed) {
      this.refuse({ code: 'HA_LOG_GONE', message: `${message}: empty the slave's store` }, nowMs)
    } else if (this.mayReseed(masterStore)) {
      this.stop()
      this.problem = { code: 'HA_LOG_GONE', message: `${message}: the slave starts a full resync` }
      this.actions.push({ kind: 'reseed' })
    } else this.emitVerdict('unrelated')
  }

  private emitVerdict(verdict: HaVerdict['kind'], from = this.log.minOffset): void {
    this.search = null
    this.actions.push({ kind: 'verdict', verdict, from })
  }

  private retry(problem: HaRefusal, state: 'connecting' | 'refused', nowMs: number): void {
    if (this.target === null || this.state === 'stopped') return
    this.disconnect()
    this.state = state
    this.problem = problem
    this.connectAtMs = nowMs + this.options.retryMs
  }

  private disconnect(): void {
    if (this.isConnected) this.actions.push({ kind: 'disconnect' })
    this.connecting = false
    this.search = null
    this.paused = false
  }
}

function isSameTarget(a: HaTarget | null, b: HaTarget | null): boolean {
  return a?.address === b?.address && a?.protocol === b?.protocol
}
