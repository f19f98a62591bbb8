import { isMalformed } from '@apogee/base'
import type { Socket, Timer } from '@apogee/env'
import {
  decodeHaRefusal,
  encodeHaFrame,
  HaFrameReader,
  HaFrameType,
  splitHaWelcome,
} from '@apogee/protocol'
import type { AppendAnswer, NodeId, RaftMessage, Refusal } from '@apogee/raft'
import { type LinkLoad, NO_LOAD } from '../core/link-meter.ts'
import { type PeerConnection, SECRET_KEYS, UNPROVEN } from '../peer-trust.ts'
import { haProof } from '../proof.ts'
import { AppendSender } from './append-sender.ts'
import {
  decodeGreeting,
  encodeGreeting,
  mismatchOf,
  type NodeGreeting,
  PEER_UNKNOWN,
} from './greeting.ts'
import { logMismatch } from './log-mismatch.ts'
import type { NodeHost } from './node-host.ts'
import { LOG_DIFFERS } from './pre-raft-log.ts'
import { foreignStore } from './replica-set.ts'
import { encodeMessage, isAppend, WAITS } from './wire.ts'

const CONNECT_TIMEOUT_MS = 1000
/** Followers send each other nothing between elections, so that only TCP keep-alive finds a machine that has vanished. */
export const KEEP_ALIVE_MS = 1000
const GREETING_TIMEOUT_MS = 3000
/** A node that has not shown for this long that messages arrive is gone, or hangs: see HEARTBEAT_MS. */
const SILENT_MS = 1500
/** A node that has answered within this time still runs at its address. It is longer than HEARTBEAT_MS. */
const RECENT_MS = 500
/** Delay after a connection was refused or lost. It is short, since an election may wait for the next one. */
const RETRY_MS = 100
/**
 * The same after one of the two nodes has found that their logs differ. An operator has to change that, and then the other
 * node connects to this one, which answers at once (`wake`).
 */
const RETRY_DIVERGED_MS = 2000

export interface Endpoint {
  readonly host: string
  readonly port: number
}

export interface PeerContact {
  /** host:port for clients, from the node's last greeting. */
  readonly address: string
  readonly agoMs: number
}

/** This node's greeting on a connection, and the version of its log at that time. */
interface Sent {
  readonly greeting: NodeGreeting
  readonly hello: Buffer
  readonly logVersion: number
}

/** Sends this node's messages to another node, over a connection that is opened again whenever it is lost. */
export class PeerLink {
  readonly id: NodeId
  private readonly endpoints: () => readonly Endpoint[]
  /** How many connections in a row have ended before the other node has shown who it is. */
  private failures = 0
  private readonly host: NodeHost
  private socket: Socket | null = null
  private peer: PeerConnection | null = null
  private timer: Timer | null = null
  private isReady = false
  /** The endpoint has accepted the connection. The greetings will show which node it is. */
  private isConnected = false
  private isStopped = false
  /** Null unless the connection is ready. */
  private appends: AppendSender | null = null
  /** Time since which messages were sent without a heartbeat in return; −1: none are. */
  private waitingSinceMs = -1
  /** Code of the last problem that was logged. Cleared when the connection is ready. */
  private problem = ''
  /** Why the last connection has failed; null while one is ready, and before the first one has failed. */
  fault: Refusal | null = null
  /** host:port for clients of the other node, as long as its log is found to differ from this node's; else null. */
  divergedAt: string | null = null
  /** The other node's greeting when both logs were compared last. */
  welcome: NodeGreeting | null = null
  private heardMs = 0
  /** Whether `fault` is that of the current connection. */
  private hasFailed = false
  /** Whether a process has ever accepted a connection at the other node's address. */
  wasReached = false
  /** Whether the greetings of the last ready connection described both logs, which those of earlier versions do not. */
  isCompared = false
  /** The replica set that the other node knows of this one; null: its version takes no second greeting. */
  private announced: string | undefined | null = null
  /** Whether the other node was found to have another log, and has not connected with a fitting one since. */
  hasDivergedLog = false
  /** Called when this node finds a divergence. The other node must then reconnect, to be told of the divergence. */
  onDivergence: () => void = () => {}
  /** The `pairKey` of the logs that this node itself has found to differ. */
  private divergedPair: string | null = null
  /**
   * End of the messages that the other node must not lose (LogSummary.kept), if this node's log was too short to have
   * them when both greeted each other; else 0.
   */
  ahead = 0
  /** Another node than the one that is `ahead` has led this node since: the logs may have parted. */
  isOutdated = false

  /** `endpoints`: where the node may be found. They are tried in turn. */
  constructor(id: NodeId, endpoints: () => readonly Endpoint[], host: NodeHost) {
    this.id = id
    this.endpoints = endpoints
    this.host = host
  }

  /** When the other node last answered. Null if it has not since this node started. */
  get lastContact(): PeerContact | null {
    if (this.welcome === null) return null
    const agoMs = Math.round(this.host.env.clock.monotonicMs() - this.heardMs)
    return { address: this.welcome.clientAddress, agoMs }
  }

  /** Meaningful on the leader, for a data member. */
  get load(): LinkLoad {
    return this.appends?.load ?? NO_LOAD
  }

  /** The other node has answered an append. */
  answered(answer: AppendAnswer): void {
    this.appends?.answered(answer)
  }

  connect(): void {
    if (this.isStopped) return
    const { env } = this.host
    const greeting = this.host.greeting()
    const { logVersion } = this.host
    const hello = encodeGreeting(greeting)
    const endpoints = this.endpoints()
    const endpoint = endpoints[this.failures % endpoints.length]!
    const socket = env.net.connect({
      ...endpoint,
      purpose: 'replication',
      timeoutMs: CONNECT_TIMEOUT_MS,
      keepAliveMs: KEEP_ALIVE_MS,
    })
    const reader = new HaFrameReader('node')
    this.socket = socket
    this.isConnected = false
    this.hasFailed = false
    this.waitingSinceMs = -1
    socket.events = {
      connected: () => {
        if (socket !== this.socket) return
        this.isConnected = true
        this.wasReached = true
        this.timer = env.clock.after(GREETING_TIMEOUT_MS, () => {
          if (!this.isReady) this.fail('RAFT_GREETING_LATE', 'the handshake timed out')
        })
        socket.write(encodeHaFrame(HaFrameType.NODE_HELLO, 0, hello))
      },
      data: (bytes) => this.read(reader, bytes, { greeting, hello, logVersion }),
      drained: () => this.appends?.drained(),
      closed: (error) => {
        if (socket === this.socket) this.closed(error?.message ?? 'the peer closed the connection')
      },
    }
  }

  /**
   * Connects at once instead of waiting for a timeout or the next try: the other node has just connected, so it is
   * there.
   */
  wake(): void {
    if (this.isStopped || this.isConnected) return
    const { socket } = this
    this.socket = null
    this.timer?.cancel()
    socket?.destroy()
    this.connect()
  }

  /**
   * The other node has connected from another machine than before. A connection to its former machine is half-open, and
   * would swallow the next messages.
   */
  moved(): void {
    if (this.isReady) this.socket?.destroy()
  }

  /**
   * Checks a greeting with the other node's id against the broker that answers at that node's address. `double`: these are
   * two brokers. `unknown`: the node may have moved, so this link connects again to find out.
   */
  senderOf({ clientAddress, store }: NodeGreeting): 'member' | 'double' | 'unknown' {
    const { host, isReady, welcome } = this
    const isSame = welcome?.clientAddress === clientAddress && welcome.store === store
    if (!isReady || isSame) return 'member'
    if (host.env.clock.monotonicMs() < this.heardMs + RECENT_MS) return 'double'
    this.moved()
    return 'unknown'
  }

  /** Whether this node has found that its log differs from the one that `other` describes. */
  divergesFrom(other: NodeGreeting): boolean {
    return this.divergedPair === this.pairKey(other)
  }

  /**
   * Returns a key for the pair of this node's log and the other node's log. The key changes when either log is replaced
   * or this node changes its role, but not when the log of an established group grows within its term.
   */
  private pairKey({ log }: NodeGreeting): string {
    return JSON.stringify([this.host.logVersion, log?.kept, log?.terms.at(-1)])
  }

  /** Connects anew, so that both nodes compare their logs again. */
  reconnect(): void {
    this.isOutdated = false
    this.ahead = 0
    if (!this.isReady) return
    const { socket } = this
    this.socket = null
    socket?.destroy()
    this.forgetConnection()
    this.connect()
  }

  /** Sends a message, or drops it when the connection is not ready: the core repeats what the other node still needs. */
  send(message: RaftMessage): void {
    if (!this.isReady) return
    const nowMs = this.host.env.clock.monotonicMs()
    if (this.waitingSinceMs < 0) this.waitingSinceMs = nowMs
    else if (nowMs - this.waitingSinceMs > SILENT_MS) {
      this.fail('RAFT_PEER_SILENT', `the peer has sent no heartbeat for ${SILENT_MS} ms`)
      return
    }
    if (isAppend(message)) return this.appends?.send(message)
    if (message.kind === 'restart') this.dropQueued()
    this.socket?.write(encodeMessage(message))
  }

  /** Drops appends that wait to be sent: they belong to a role that has ended. */
  dropQueued(): void {
    this.appends?.dropQueued()
  }

  stop(): void {
    this.isStopped = true
    this.dropQueued()
    this.timer?.cancel()
    this.socket?.destroy()
  }

  private read(reader: HaFrameReader, bytes: Buffer, sent: Sent): void {
    this.heardMs = this.host.env.clock.monotonicMs()
    reader.push(bytes)
    for (;;) {
      const found = reader.next()
      if (found === false) break
      if (isMalformed(found)) return this.fail(found.code, found.detail)
      if (reader.type === HaFrameType.REFUSED) {
        const refusal = decodeHaRefusal(reader.payload)
        if (isMalformed(refusal)) return this.fail(refusal.code, refusal.detail)
        if (refusal.code === PEER_UNKNOWN) this.host.refusedBy(this.id)
        if (refusal.code === LOG_DIFFERS.code) this.hasDivergedLog = true
        return this.fail(refusal.code, refusal.message)
      }
      if (reader.type === HaFrameType.HEARTBEAT) {
        this.waitingSinceMs = -1
        const wait = WAITS[reader.offset] ?? null
        if (wait !== null && this.isReady) this.host.followerWaits?.(this.id, wait)
        continue
      }
      if (reader.type !== HaFrameType.NODE_WELCOME || this.isReady) {
        return this.fail('RAFT_FRAME_UNEXPECTED', `a frame of type ${reader.type} was not expected`)
      }
      if (!this.handleWelcome(reader.payload, sent)) return
    }
    reader.keep()
  }

  private handleWelcome(payload: Buffer, sent: Sent): boolean {
    const { greeting: welcome, proof } = splitHaWelcome(payload)
    const other = decodeGreeting(welcome)
    if (isMalformed(other)) {
      this.fail(other.code, other.detail)
      return false
    }
    const greetings = { hello: sent.hello, welcome }
    const mismatch = mismatchOf(this.host.greeting(), other)
    const isOther = other.id !== this.id
    if (mismatch !== null || isOther) {
      const message = `${other.id} responds at the address of ${this.id}: dLegerPeers must be the same on all members`
      this.fail(mismatch?.code ?? 'RAFT_PEER_MISMATCH', mismatch?.message ?? message)
      return false
    }
    const end = (): void => this.fail('RAFT_PROOF_WRONG', UNPROVEN)
    this.peer ??= { host: this.socket?.remoteAddress ?? '', end }
    const secret = this.host.trust.admit(this.peer, proof, 'accepting node', greetings)
    if (secret === null) {
      this.fail('RAFT_PROOF_WRONG', `${this.id} has a different ${SECRET_KEYS}`)
      return false
    }
    const own = encodeHaFrame(
      HaFrameType.NODE_PROOF,
      0,
      haProof(secret, 'connecting node', greetings),
    )
    void this.compare(sent, other, own)
    return true
  }

  /** Ends the greeting with `proof` when the logs of both nodes can belong to one group. */
  private async compare(sent: Sent, other: NodeGreeting, proof: Buffer): Promise<void> {
    const { host, socket } = this
    const differs = await host.logs.differs(sent.greeting, other)
    const refusal =
      differs || other.hasDiverged === true
        ? logMismatch(sent.greeting, other)
        : await this.refusalOf(sent.greeting, other)
    if (socket === null || socket !== this.socket) return
    // Part of this log may have been cut or replaced since the greeting was sent: connect again.
    if (sent.logVersion !== host.logVersion) return socket.destroy()
    this.hasDivergedLog = refusal !== null
    this.divergedAt = refusal?.code === LOG_DIFFERS.code ? other.clientAddress : null
    this.welcome = other
    const isNew = differs && !this.divergesFrom(other)
    this.divergedPair = differs ? this.pairKey(other) : null
    if (isNew) this.onDivergence()
    if (refusal !== null) return this.fail(refusal.code, refusal.message)
    // A vote that waits to be sent may not say yet that a store is gone: connect again.
    if (host.admission.stores.hasForgotten(other)) return socket.destroy()
    const kept = host.replication === null ? 0 : (other.log?.kept ?? 0)
    this.ahead = kept > (sent.greeting.log?.end ?? 0) ? kept : 0
    this.isOutdated = false
    if (host.leader !== null) this.ledBy(host.leader)
    socket.write(proof)
    this.isReady = true
    this.appends = new AppendSender(this.id, socket, host)
    this.failures = 0
    this.problem = ''
    this.fault = null
    this.isCompared = other.log !== undefined
    this.announced = other.cluster === undefined ? null : sent.greeting.replicaSet
    this.timer?.cancel()
    this.announce()
    host.connected(this.id, other)
  }

  /** Resolves to the reason why the stores of both nodes cannot belong to one group; null: they can. */
  private async refusalOf(own: NodeGreeting, other: NodeGreeting): Promise<Refusal | null> {
    const { admission, logs } = this.host
    const refusal = admission.stores.haveMet(other) ? null : foreignStore(own, other)
    return refusal === null || (await logs.isSameAtEnd(other)) === true ? null : refusal
  }

  /** Greets again on the open connection when this node has joined another replica set than the other node knows. */
  announce(isForced = false): void {
    const { announced, host } = this
    const { id } = host.admission.replicaSet
    if (!this.isReady || announced === null || (announced === id && !isForced)) return
    this.announced = id
    this.socket?.write(encodeHaFrame(HaFrameType.NODE_HELLO, 0, encodeGreeting(host.greeting())))
  }

  /** Sends a small frame that is not a Raft message. It is dropped while the connection is not ready, or is blocked. */
  notify(frame: Buffer): void {
    if (this.appends?.isBlocked === false) this.socket?.write(frame)
  }

  /** This node follows `leader`, or is the leader itself. */
  ledBy(leader: NodeId): void {
    if (this.ahead > 0 && leader !== this.id) this.isOutdated = true
  }

  private fail(code: string, message: string): void {
    this.fault = { code, message }
    this.hasFailed = true
    this.logProblem(code, message)
    this.socket?.destroy()
  }

  private logProblem(code: string, message: string): void {
    if (this.problem === code) return
    this.problem = code
    this.host.log.warn(
      { event: 'raft_peer_connection_failed', code, peer: this.id, reason: message },
      'The connection to another member of the Raft group failed; this member keeps reconnecting',
    )
  }

  private closed(reason: string): void {
    this.socket = null
    if (!this.isReady) this.failures++
    if (!this.hasFailed) this.fault = { code: 'RAFT_PEER_AWAY', message: reason }
    this.forgetConnection()
    if (this.isStopped) return
    if (this.problem === '') this.logProblem('RAFT_PEER_AWAY', reason)
    const delayMs = this.hasDivergedLog ? RETRY_DIVERGED_MS : RETRY_MS
    this.timer = this.host.env.clock.after(delayMs, () => this.connect())
  }

  private forgetConnection(): void {
    if (this.peer !== null) this.host.trust.release(this.peer)
    this.peer = null
    this.isConnected = false
    this.timer?.cancel()
    this.dropQueued()
    this.appends = null
    if (!this.isReady) return
    this.isReady = false
    if (!this.isStopped) this.host.disconnected(this.id)
  }
}
