import { LimitedLog } from '@apogee/base'
import { discardSocket, type Listener, type Socket, type Timer } from '@apogee/env'
import {
  HA_LOST_TAIL_MAGIC,
  HA_MAGIC_SIZE,
  HA_SLAVE_MAGIC,
  type HaStoreNote,
} from '@apogee/protocol'
import { PeerFilter } from '../peer-filter.ts'
import { type TailOutcome, TailSearch, type TailSearchOptions } from './core/tail-search.ts'
import type { HaCommonOptions, HaDeps } from './ha-options.ts'
import type { HaSlave, HaSlaveDeps } from './ha-slave.ts'
import type { HaSlaveStatus } from './ha-status.ts'
import { type Fetched, NextRecord } from './next-record.ts'
import { RepairedLog } from './repaired-log.ts'
import { reversedSlave } from './reversed-slave.ts'

export interface TailFetcherOptions extends HaCommonOptions, TailSearchOptions {
  /** Address of the master's replication port, to which its slaves connect. */
  host: string
  port: number
  allowedPeers: readonly string[]
  connectTimeoutMs: number
  /** How long the master waits for its slaves, ms. The wait is repeated as long as bytes arrive. */
  waitMs: number
  /** A shorter wait, which applies while no missing slave is known to have a longer log, ms. Default: `waitMs`. */
  shortWaitMs?: number
  /** Whether a log that is not longer than the master's needs no comparison, because the master expects no damage. */
  skipsShorter?: boolean
}

/** A slave that has said who it is. */
export interface TailSource {
  readonly brokerId: number
  /** End of its log. */
  readonly end: number
  /** Null for earlier versions, which do not tell it. */
  readonly store: HaStoreNote | null
  /** The IP address from which it has connected. */
  readonly host: string
}

interface TailFetcherDeps extends HaDeps {
  /**
   * Writes whole copies in the places of damaged records, as far as the store can see the damage. Must not reject. What
   * only a slave has is copied after that, because the store drops what is damaged at the end of a queue before it adds
   * to it.
   */
  readonly repair: (copies: ReadonlyMap<number, Buffer>) => Promise<void>
  /** Called with the real port, once slaves can connect. */
  readonly onListening?: (port: number) => void
  /** Called before the comparison with a slave whose log is longer. */
  readonly onLonger?: (slave: TailSource) => void
  /** Called when the master's log has everything that this slave's log has. */
  readonly onHeld?: (slave: TailSource) => void
}

interface TailFetchReport {
  /** Bytes that were copied back from slaves. */
  readonly taken: number
  /** brokerIds of the slaves whose logs were compared with this one. */
  readonly answered: readonly number[]
  /** brokerIds of the known slaves that did not answer. */
  readonly missing: readonly number[]
}

/** Problems that remain however often a slave connects: the two logs were compared, and do not match. */
const FINAL: ReadonlySet<string> = new Set(['HA_DIVERGED', 'HA_DIVERGED_TOO_FAR', 'HA_LOG_GONE'])

/**
 * Recovers the end of a master's log, which a power cut, a restored backup or an empty volume has taken. The lost end may
 * hold records that were acknowledged, and the slaves still have them. So the master does this before it serves.
 *
 * The slaves connect to the replication port as usual. The master answers with HA_LOST_TAIL_MAGIC, and from there on the
 * two change places on the same connection: the master compares the logs and copies whatever continues its own, as a slave
 * would (see HaSlave and TailServer). It serves one slave at a time. Meanwhile the store must accept replicated records.
 *
 * A power cut may have damaged records as well. Where the logs differ, the master fetches the slave's record. If it is
 * the same one and only damaged on one side, the logs are compared again with that copy, when the slave connects next.
 */
export class TailFetcher {
  private readonly options: TailFetcherOptions
  private readonly deps: TailFetcherDeps
  private readonly log: RepairedLog
  private readonly allowed: PeerFilter
  private readonly limited: LimitedLog
  private readonly search: TailSearch
  private readonly startEnd: number
  private readonly endProgress: () => void
  private listener: Listener | null = null
  private socket: Socket | null = null
  private slave: HaSlave | null = null
  /** Ends a connection whose first bytes do not come. */
  private openingTimer: Timer | null = null
  private timer: Timer | null = null
  private done: ((report: TailFetchReport) => void) | null = null
  /** The offset at which this log differs from that of a slave, and may be damaged; −1: there is none. */
  private differsAt = -1
  private isRepairing = false
  /** How many damaged records were repaired. */
  private repaired = 0
  /** Whether a slave with a shorter log still waits for those with longer logs. */
  private isPatient = true

  /** Throws HA_ALLOWED_PEERS_INVALID. */
  constructor(options: TailFetcherOptions, deps: TailFetcherDeps) {
    this.options = options
    this.deps = deps
    this.log = new RepairedLog(deps.replication)
    this.allowed = new PeerFilter(options.allowedPeers, deps.env)
    this.limited = new LimitedLog(deps.log, () => deps.env.clock.monotonicMs())
    this.search = new TailSearch(options)
    this.startEnd = deps.replication.appended
    this.endProgress = deps.replication.onProgress(() => this.finishIfCaughtUp())
  }

  /**
   * Resolves when all slaves that matter have answered (see TailSearch), or when the time is up.
   * Rejects when the port cannot be listened on.
   */
  run(): Promise<TailFetchReport> {
    const { env } = this.deps
    const { host, port } = this.options
    return new Promise((resolve, reject) => {
      this.done = resolve
      this.wait()
      const accept = (socket: Socket): void => this.accept(socket)
      const options = { host, port, purpose: 'replication' } as const
      this.listener = env.net.listen(options, accept, (error, realPort) => {
        if (error === null) return this.deps.onListening?.(realPort)
        this.stop()
        reject(error)
      })
      if (this.search.isDone) this.finish()
    })
  }

  /** Gives up. The promise of `run` stays pending. */
  stop(): void {
    this.done = null
    this.timer?.cancel()
    this.endProgress()
    this.listener?.close()
    this.disconnect()
  }

  /** Ends the search without the slaves that have not answered. */
  finish(): void {
    const { done, search } = this
    if (done === null) return
    this.stop()
    const { appended, minOffset } = this.deps.replication
    // An empty log begins where the slave's does.
    const taken = appended - Math.max(this.startEnd, minOffset)
    done({ taken, answered: search.answered, missing: search.missing })
  }

  /**
   * Ends the search when its time is up, unless bytes or copies of damaged records have arrived in the meantime: then a
   * copy is in progress, and it waits again. `idleMs`: how long nothing has arrived so far.
   */
  private wait(idleMs = 0): void {
    const { waitMs, shortWaitMs = waitMs } = this.options
    const { replication } = this.deps
    const arrived = (): number =>
      replication.appended + (replication.repairedBytes ?? 0) + this.log.copies.size
    const before = arrived()
    const stepMs = Math.min(shortWaitMs, waitMs - idleMs)
    this.timer = this.deps.env.clock.after(stepMs, () => {
      if (arrived() > before) return this.wait()
      this.isPatient = false
      if (this.search.awaitsLonger && idleMs + stepMs < waitMs) this.wait(idleMs + stepMs)
      else this.finish()
    })
  }

  private accept(socket: Socket): void {
    const { remoteAddress: address } = socket
    const isAllowed = this.allowed.admits(socket)
    if (!isAllowed)
      this.limited.warn(
        'ha_peer_not_allowed',
        { code: 'HA_PEER_NOT_ALLOWED', address },
        'A connection to the replication port was refused, because its address is not in haAllowedPeers',
      )
    // One slave is served at a time. The others are disconnected, and connect again after their retryMs.
    const isBusy = this.socket !== null || this.isRepairing
    if (!isAllowed || isBusy || this.done === null) {
      discardSocket(socket)
      return
    }
    this.socket = socket
    this.readMagic(socket)
  }

  /** Reads the first eight bytes. Apache's slaves cannot send their log: they are disconnected. */
  private readMagic(socket: Socket): void {
    const { clock } = this.deps.env
    this.openingTimer = clock.after(this.options.connectTimeoutMs, () => this.disconnect())
    let opening = Buffer.alloc(0)
    socket.events = {
      data: (bytes) => {
        opening = Buffer.concat([opening, bytes])
        if (opening.length < HA_MAGIC_SIZE) return
        this.openingTimer?.cancel()
        if (opening.equals(HA_SLAVE_MAGIC)) {
          socket.write(HA_LOST_TAIL_MAGIC)
          if (this.differsAt >= 0) this.fetch(socket, this.differsAt)
          else this.compare(socket)
        } else this.disconnect()
      },
      drained() {},
      // The HaSlave may still wait for the store here, and would never hear that its connection is gone.
      closed: () => this.disconnect(),
    }
  }

  private compare(socket: Socket): void {
    const slave = this.slaveOn(socket, {
      replication: this.log,
      onDiverged: ({ at }) => this.diverged(slave, at),
      onChange: (status) => this.changed(slave, status, () => this.agreed()),
    })
    this.follow(slave, socket)
  }

  private slaveOn(
    socket: Socket,
    deps: Pick<HaSlaveDeps, 'onChange' | 'onDiverged' | 'replication'>,
  ): HaSlave {
    const { env, log, storeNote } = this.deps
    return reversedSlave(socket, this.options, { ...deps, env, log, storeNote })
  }

  private follow(slave: HaSlave, socket: Socket): void {
    this.slave = slave
    const address = `${socket.remoteAddress}:${socket.remotePort}`
    slave.follow({ address, protocol: 'apogee' })
  }

  private diverged(slave: HaSlave, at: number): void {
    // If the logs part exactly where the slave's log ends, this log has everything that the slave has, and more.
    if (at === slave.status.masterOffset) return this.compared(slave, 'held')
    this.differsAt = at
    this.compared(slave, 'failed')
  }

  /** Fetches the slave's record at `offset`, to see whether the one of this log is damaged. */
  private fetch(socket: Socket, offset: number): void {
    const ended = (fetched: Fetched): void => {
      if (slave !== this.slave) return
      const { masterId } = slave
      this.differsAt = -1
      this.disconnect()
      void this.log.repair(offset, fetched).then((isDamage) => {
        if (!isDamage) this.recordOutcome(masterId, 'differs')
      })
    }
    const { clock } = this.deps.env
    const replication = new NextRecord(this.log, offset, {
      otherEnd: () => slave.status.masterOffset,
      // The HaSlave is still at work on these bytes.
      onFetched: (fetched) => clock.soon(() => ended(fetched)),
    })
    const slave: HaSlave = this.slaveOn(socket, {
      replication,
      onDiverged: ({ at }) => {
        this.compared(slave, at === slave.status.masterOffset ? 'held' : 'differs')
      },
      onChange: (status) => {
        this.changed(slave, status, () => {
          if (status.masterOffset <= offset) this.compared(slave, 'held')
        })
      },
    })
    this.follow(slave, socket)
  }

  /** The logs agree, and the slave is about to send what this one lacks. Damaged records must be repaired before that. */
  private agreed(): void {
    const { copies } = this.log
    if (copies.size === this.repaired) return this.finishIfCaughtUp()
    this.repaired = copies.size
    this.isRepairing = true
    this.disconnect()
    void this.deps.repair(copies).then(() => {
      this.isRepairing = false
    })
  }

  private changed(
    slave: HaSlave,
    { masterOffset, problem, state }: HaSlaveStatus,
    isFollowing: () => void,
  ): void {
    if (slave !== this.slave) return
    if (problem?.code === 'HA_LOG_GONE')
      this.search.foundGap(slave.masterId, this.deps.replication.appended, masterOffset)
    // The slave has said who it is, and nothing has been copied yet.
    if (state === 'checking') this.checkSource(slave)
    else if (state === 'following') isFollowing()
    else if (problem !== null) this.compared(slave, FINAL.has(problem.code) ? 'differs' : 'failed')
  }

  private checkSource(slave: HaSlave): void {
    const source = sourceOf(slave, this.socket)
    const { brokerId, end } = source
    if (!this.search.mayAnswer(brokerId, end, this.isPatient)) this.compared(slave, 'failed')
    else if (end > this.deps.replication.appended) {
      this.search.foundAhead(brokerId, end)
      this.deps.onLonger?.(source)
    } else if (this.options.skipsShorter && end < this.deps.replication.appended) {
      this.compared(slave, 'shorter')
    }
  }

  /**
   * Ends the comparison once this log holds all that the slave's does. Called when bytes were stored, and
   * when the slave has told the end of its log.
   */
  private finishIfCaughtUp(): void {
    const { slave } = this
    if (slave === null || slave.status.state !== 'following') return
    if (this.deps.replication.stored >= slave.status.masterOffset) this.compared(slave, 'held')
  }

  private compared(slave: HaSlave, outcome: TailOutcome): void {
    if (slave !== this.slave) return
    const { masterId: brokerId } = slave
    const { appended } = this.deps.replication
    this.deps.log.info(
      { event: 'ha_tail_compared', brokerId, outcome, end: appended },
      "Tail recovery has compared the commit log of this master with a slave's",
    )
    if (outcome === 'held') this.deps.onHeld?.(sourceOf(slave, this.socket))
    this.disconnect()
    this.recordOutcome(brokerId, outcome)
  }

  private recordOutcome(brokerId: number, outcome: TailOutcome): void {
    this.search.reached(this.deps.replication.appended)
    this.search.compared(brokerId, outcome)
    if (this.search.isDone) this.finish()
  }

  private disconnect(): void {
    const { slave, socket } = this
    this.slave = null
    this.socket = null
    this.openingTimer?.cancel()
    slave?.stop()
    if (socket !== null) discardSocket(socket)
  }
}

function sourceOf({ masterId, masterStore, status }: HaSlave, socket: Socket | null): TailSource {
  return {
    host: socket?.remoteAddress ?? '',
    brokerId: masterId,
    end: status.masterOffset,
    store: masterStore,
  }
}
