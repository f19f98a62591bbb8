import { unreachable } from '@apogee/base'
import type { Socket, Timer } from '@apogee/env'
import type { HaLogPart, HaRefusal, HaStoreNote, HaVerdict } from '@apogee/protocol'
import { RateMeter } from '../core/rate-meter.ts'
import { ApacheSession } from './apache-session.ts'
import { ApogeeSession } from './apogee-session.ts'
import { type HaTarget, type SlaveAction, SlaveCore } from './core/slave-core.ts'
import type { HaMaster } from './ha-master.ts'
import type { HaDeps, HaSlaveOptions } from './ha-options.ts'
import type { HaSlaveState, HaSlaveStatus } from './ha-status.ts'
import type { SlaveSession, SlaveSessionHost } from './slave-session.ts'
import { tailServer } from './tail-server.ts'

export type { HaTarget } from './core/slave-core.ts'

/** The owner's part in a slave whose log is no prefix of its master's. */
export interface SlaveConflicts {
  /** Whether this log may be emptied, when it ends before the log of this master begins. */
  mayReseed(master: HaStoreNote): boolean
  /** Called at most once, after the slave has stopped. The owner closes the store, empties the log, and starts again. */
  reseed(master: HaStoreNote): void
  /** Called before an empty log starts at an offset above 0, so that it never gets the records below. */
  skipsLog?(master: HaStoreNote): void
  /**
   * Describes this log from `from` on. Resolves to null when the difference was damage, which is repaired now. Must not
   * reject.
   */
  describe(kind: HaVerdict['kind'], from: number): Promise<HaLogPart | null>
  /** Called after each such comparison. `masters` is null when the master is of a version that does not tell its part. */
  onVerdict(ours: HaVerdict, masters: HaLogPart | null): void
}

export interface HaSlaveDeps extends HaDeps {
  readonly conflicts?: SlaveConflicts
  /** An open connection, which is used instead of a new one. The owner must stop the slave at its first problem. */
  readonly socket?: Socket
  /**
   * Reports that this log differs from the master's from `at` (a record boundary) up to its own `end`.
   * Called at most once, after the slave has stopped. The owner closes the store, cuts the log with
   * `truncateClosedLog` of the store, and starts again.
   */
  onDiverged(cut: { at: number; end: number }): void
  /** This log is proved to be a prefix of the master's. Called before `onChange` tells that the slave follows. */
  onVerified?(master: HaStoreNote | null, masterStart: number): void
  /** The state, the target or the problem has changed. */
  onChange?(status: HaSlaveStatus): void
}

/**
 * Copies a master's log into this store (Java: DefaultHAClient). The slave connects, checks that its log is
 * a prefix of the master's, appends what the master sends, and acknowledges what this store has stored.
 * When the connection is lost, it starts over.
 */
export class HaSlave {
  private readonly deps: HaSlaveDeps
  private readonly core: SlaveCore
  private readonly host: SlaveSessionHost
  private readonly rate: RateMeter
  private readonly endProgress: () => void
  private session: SlaveSession | null = null
  /** Set while the master copies the lost end of its log from this slave, over `session`'s socket. */
  private tailServer: HaMaster | null = null
  private timer: Timer | null = null
  private timerDueMs = Number.POSITIVE_INFINITY
  /** Offset at which an empty log was told to begin. The log is still empty as long as it ends here. */
  private startedAt = 0
  /** Whether bytes of the log have arrived since the log was told where to begin. */
  private hasReceived = false
  /** The last record boundary that was searched for. The search reads a whole file, and each retry needs the same one. */
  private boundary: { offset: number; found: number } | null = null
  private running = false
  private lastReadTimestamp = 0
  private lastWriteTimestamp = 0
  // State, target and problem as last reported by reportChange().
  private reportedState: HaSlaveState = 'idle'
  private reportedTarget: HaTarget | null = null
  private reportedProblem: HaRefusal | null = null

  constructor(options: HaSlaveOptions, deps: HaSlaveDeps) {
    const { env, replication } = deps
    this.deps = deps
    this.core = new SlaveCore(
      options,
      replication.fileSize,
      (master) => deps.conflicts?.mayReseed(master) ?? false,
    )
    this.rate = new RateMeter(env.clock.monotonicMs())
    this.host = {
      options,
      core: this.core,
      env,
      replication,
      storeNote: deps.storeNote,
      run: () => this.run(),
      received: (bytes) => {
        this.hasReceived = true
        this.boundary = null
        this.rate.add(bytes, env.clock.monotonicMs())
      },
      mayAcknowledge: () => this.acknowledge(),
      serveTail: (session, bytes) => this.serveTail(session, bytes),
    }
    this.endProgress = replication.onProgress(() => this.progressed())
  }

  /** Follows `target` from now on; null: no master. Does nothing when `target` is the current one. */
  follow(target: HaTarget | null): void {
    this.core.follow(target, this.nowMs)
    this.run()
  }

  /** Closes the connection for good: later calls of `follow` have no effect. */
  stop(): void {
    this.core.stop()
    this.endProgress()
    this.run()
    this.timer?.cancel()
  }

  /** brokerId of the last peer that proved its identity; −1 before the first. Apache's masters do not tell theirs. */
  get masterId(): number {
    return this.core.masterId
  }

  /** The store of the master on the last connection; null when that master has not told it. */
  get masterStore(): HaStoreNote | null {
    return this.core.masterStore
  }

  get status(): HaSlaveStatus {
    const { state, target, masterOffset, masterStore, problem } = this.core
    return {
      state,
      masterAddress: target?.address ?? '',
      protocol: target?.protocol ?? 'apogee',
      masterStoreId: state === 'following' ? (masterStore?.storeId ?? null) : null,
      masterOffset,
      maxOffset: this.deps.replication.appended,
      bytesPerSecond: this.rate.perSecond(this.nowMs),
      lastReadTimestamp: this.lastReadTimestamp,
      lastWriteTimestamp: this.lastWriteTimestamp,
      problem,
    }
  }

  private get nowMs(): number {
    return this.deps.env.clock.monotonicMs()
  }

  /** Performs the core's actions until none are left, then re-arms the timer and reports changes. */
  private run(): void {
    // perform() can re-enter run() synchronously; the outer loop picks up the actions it adds.
    if (this.running) return
    this.running = true
    for (;;) {
      const action = this.core.actions.shift()
      if (action !== undefined) this.perform(action)
      else if (!this.startConnect()) break
    }
    this.running = false
    this.arm()
    this.reportChange()
  }

  private perform(action: SlaveAction): void {
    switch (action.kind) {
      case 'connect':
        this.connect(action.target)
        break
      case 'disconnect':
        this.disconnect()
        break
      case 'open':
        this.session?.open(action.offset)
        break
      case 'start-at':
        if (this.core.masterStore !== null) this.deps.conflicts?.skipsLog?.(this.core.masterStore)
        if (this.core.isStartUnknown) this.logUnknownStart(action.offset)
        this.startedAt = action.offset
        this.hasReceived = false
        this.deps.replication.replica.startAt(action.offset)
        break
      case 'diverged':
        this.diverged(action.at, action.end)
        break
      case 'verdict':
        void this.sendVerdict(action.verdict, action.from)
        break
      case 'reseed':
        this.endProgress()
        this.deps.conflicts?.reseed(this.core.masterStore!)
        break
      case 'find-boundary':
        this.findBoundary(action.offset)
        break
      case 'hello':
      case 'proof':
      case 'compare':
      case 'follow':
        if (this.session instanceof ApogeeSession) performOn(this.session, action)
        break
      default:
        unreachable(action)
    }
  }

  /**
   * Connects if a connection is due and the store is idle, that is, has written and stored everything that
   * was appended. Only then does the log have one definite end, up to which it can be compared with the
   * master's. Returns whether a connection was started.
   */
  private startConnect(): boolean {
    const { replication } = this.deps
    if (!this.core.wantsConnect(this.nowMs)) return false
    replication.replica.reset()
    const { appended, minOffset, stored, written } = replication
    if (written !== appended || stored !== appended) return false
    const isEmpty = appended === minOffset || appended === this.startedAt
    this.core.connect({ minOffset, end: appended, isEmpty, isBegun: this.hasReceived })
    return true
  }

  private connect({ address, protocol }: HaTarget): void {
    const { env } = this.deps
    const { connectTimeoutMs } = this.host.options
    const endpoint = parseAddress(address)
    if (endpoint === null) {
      const message = `${address} is not host:port`
      this.core.fail({ code: 'HA_ADDRESS_INVALID', message }, this.nowMs)
      return
    }
    const purpose = protocol === 'apache' ? 'apache-replication' : 'replication'
    const socket =
      this.deps.socket ?? env.net.connect({ ...endpoint, purpose, timeoutMs: connectTimeoutMs })
    const session =
      protocol === 'apache'
        ? new ApacheSession(socket, this.host)
        : new ApogeeSession(socket, this.host)
    this.session = session
    socket.events = {
      connected: () => this.ifCurrent(session, () => this.core.connected(this.nowMs)),
      data: (bytes) => {
        this.lastReadTimestamp = env.clock.wallMs()
        session.read(bytes)
      },
      lent: (bytes) => {
        this.lastReadTimestamp = env.clock.wallMs()
        session.readLent(bytes)
      },
      drained() {},
      closed: (error) => {
        const message = error?.message ?? 'the master closed the connection'
        this.ifCurrent(session, () => this.core.closed(message, this.nowMs))
      },
    }
    if (socket === this.deps.socket) env.clock.soon(() => socket.events.connected?.())
  }

  private ifCurrent(session: SlaveSession, input: () => void): void {
    if (this.session !== session) return
    input()
    this.run()
  }

  private serveTail(session: SlaveSession, bytes: Buffer): void {
    const closed = (error: Error | null): void => {
      const message = error?.message ?? 'the master has finished its tail recovery'
      this.ifCurrent(session, () => this.core.closed(message, this.nowMs))
    }
    this.core.tailRecoveryStarted(this.nowMs)
    this.tailServer = tailServer(this.host.options, this.deps)
    this.tailServer.serve(session.socket, closed)
    if (bytes.length > 0) session.socket.events.data(bytes)
    this.run()
  }

  private disconnect(): void {
    this.tailServer?.stop()
    this.tailServer = null
    this.session?.end()
    this.session = null
    this.deps.replication.replica.reset()
  }

  private logUnknownStart(offset: number): void {
    this.deps.log.error(
      { event: 'ha_log_start_unknown', code: 'HA_LOG_START_UNKNOWN', offset },
      "No NameServer lists the master, so this slave may be copying only the master's last commit log file",
    )
  }

  private diverged(at: number, end: number): void {
    const fields = { at, end, bytes: end - at, master: this.core.target?.address }
    this.deps.log.warn(
      { event: 'ha_diverged', code: 'HA_DIVERGED', ...fields },
      "The commit log of this slave has diverged from the master's; the slave backs up the diverged tail and truncates it",
    )
    this.endProgress()
    this.deps.onDiverged({ at, end })
  }

  private async sendVerdict(kind: HaVerdict['kind'], from: number): Promise<void> {
    const { core, session } = this
    const { conflicts } = this.deps
    if (!(session instanceof ApogeeSession)) return
    if (conflicts === undefined) return core.verdictSent(kind, this.nowMs)
    const part = await conflicts.describe(kind, from)
    if (part === null) return this.compareAgain(session, from)
    const told = (theirs: HaVerdict | null): void =>
      this.ifCurrent(session, () => {
        conflicts.onVerdict({ kind, part }, theirs?.part ?? null)
        core.verdictSent(kind, this.nowMs)
      })
    if (core.masterStore === null) told(null)
    else if (this.session === session) session.sendVerdict({ kind, part }, told)
  }

  private compareAgain(session: SlaveSession, repairedAt: number): void {
    // The search for the boundary may have stopped at the damage.
    this.boundary = null
    const message = `the record at ${repairedAt} was damaged, and the logs are compared again`
    this.ifCurrent(session, () => this.core.fail({ code: 'HA_READ_FAILED', message }, this.nowMs))
  }

  private findBoundary(offset: number): void {
    const { session } = this
    if (this.boundary?.offset === offset) {
      this.core.boundaryFound(this.boundary.found)
      return
    }
    this.deps.replication.boundaryAtOrBelow(offset).then(
      async (boundary) => {
        if (session === null || session !== this.session) return
        const { conflicts, replication } = this.deps
        // The part that would be truncated may have the only intact copy of a record.
        const mayTruncate = replication.appended - boundary <= this.host.options.divergedTailMax
        if (mayTruncate && conflicts && (await conflicts.describe('diverged', boundary)) === null) {
          return this.compareAgain(session, boundary)
        }
        this.ifCurrent(session, () => {
          this.boundary = { offset, found: boundary }
          this.core.boundaryFound(boundary)
        })
      },
      (error: unknown) => {
        const message = `no record boundary was found at or below ${offset}: ${String(error)}`
        const problem = { code: 'HA_READ_FAILED', message }
        if (session !== null) this.ifCurrent(session, () => this.core.fail(problem, this.nowMs))
      },
    )
  }

  /** Called when the store has stored more, or has room again. */
  private progressed(): void {
    if (this.core.state === 'following') this.acknowledge()
    this.session?.checkForDroppedBytes()
    this.session?.resume()
    if (!this.core.isConnected) this.run()
  }

  private acknowledge(): void {
    const offset = this.core.ackOffset(this.storedOffset)
    if (offset >= 0) this.sendAck(offset)
  }

  /**
   * Highest offset that this slave may acknowledge. A blank record fills the rest of its file, and the store counts that
   * whole rest as stored as soon as the blank's head is there. The master may still have to send these bytes, and it
   * refuses an acknowledgement of bytes that it has not sent (HA_ACK_FORGED).
   */
  private get storedOffset(): number {
    const { stored, replica } = this.deps.replication
    return Math.min(stored, replica.received)
  }

  private sendAck(offset: number): void {
    if (this.session?.acknowledge(offset) !== true) return
    this.lastWriteTimestamp = this.deps.env.clock.wallMs()
    this.core.acknowledged(offset, this.nowMs)
  }

  private arm(): void {
    const nowMs = this.nowMs
    // A connection that is due waits for the store to become idle. progressed() notices that; no timer is needed.
    const dueMs = this.core.wantsConnect(nowMs)
      ? Number.POSITIVE_INFINITY
      : this.core.nextDeadlineMs
    if (dueMs >= this.timerDueMs) return
    this.timer?.cancel()
    this.timerDueMs = dueMs
    const delayMs = Math.max(0, dueMs - nowMs)
    this.timer = this.deps.env.clock.after(delayMs, () => this.tick())
  }

  private tick(): void {
    this.timerDueMs = Number.POSITIVE_INFINITY
    this.session?.checkForDroppedBytes()
    if (this.core.tick(this.nowMs) === 'heartbeat') {
      this.core.wrote(this.nowMs)
      this.sendAck(this.storedOffset)
    }
    this.run()
  }

  private reportChange(): void {
    const { state, target, problem } = this.core
    const isSame =
      state === this.reportedState &&
      target === this.reportedTarget &&
      isSameProblem(problem, this.reportedProblem)
    if (isSame) return
    this.log(state, problem)
    if (state === 'following') this.deps.onVerified?.(this.core.masterStore, this.core.masterStart)
    this.reportedState = state
    this.reportedTarget = target
    this.reportedProblem = problem
    this.deps.onChange?.(this.status)
  }

  /**
   * Logs when the slave begins to follow, and warns of each new problem once. Retries repeat the same problem, which is not
   * logged again; the same code with another text is logged at debug level.
   */
  private log(state: HaSlaveState, problem: HaRefusal | null): void {
    const { log, replication } = this.deps
    const master = this.core.target?.address ?? ''
    if (state === 'following' && this.reportedState !== 'following') {
      log.info(
        { event: 'ha_follows', master, offset: replication.appended },
        'This slave connected to its master and is replicating the commit log',
      )
    }
    if (problem === null || isSameProblem(problem, this.reportedProblem)) return
    const { code, message: reason } = problem
    const level = code === this.reportedProblem?.code ? 'debug' : 'warn'
    log[level](
      { event: 'ha_not_following', code, reason, master },
      'This slave is not replicating from its master, and falls behind until the cause is fixed',
    )
  }
}

/** Compares by content, since each retry reports its problem in a new object. */
function isSameProblem(a: HaRefusal | null, b: HaRefusal | null): boolean {
  return a?.code === b?.code && a?.message === b?.message
}

type ApogeeAction = Extract<SlaveAction, { kind: 'hello' | 'proof' | 'compare' | 'follow' }>

function performOn(session: ApogeeSession, action: ApogeeAction): void {
  switch (action.kind) {
    case 'hello':
      session.sendHello(action.minOffset, action.endOffset)
      break
    case 'proof':
      session.sendProof()
      break
    case 'compare':
      session.compare(action.from, action.length)
      break
    case 'follow':
      session.sendFollow(action.offset)
  }
}

function parseAddress(address: string): { host: string; port: number } | null {
  const colon = address.lastIndexOf(':')
  const port = Number(address.slice(colon + 1))
  const host = address.slice(0, Math.max(0, colon)).replace(/^\[(.*)\]$/, '$1')
  return host !== '' && Number.isInteger(port) && port > 0 && port < 65_536 ? { host, port } : null
}
