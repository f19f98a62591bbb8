import { isMalformed, LimitedLog } from '@apogee/base'
import { asPromise, discardSocket, type Listener, type Socket, type Timer } from '@apogee/env'
import { encodeHaFrame, encodeHaRefusal, HaFrameReader, HaFrameType } from '@apogee/protocol'
import type { NodeId, Refusal } from '@apogee/raft'
import { type PeerConnection, SECRET_KEYS, UNPROVEN } from '../peer-trust.ts'
import { type Greetings, haProof } from '../proof.ts'
import {
  decodeGreeting,
  encodeGreeting,
  mismatchOf,
  type NodeGreeting,
  PEER_UNKNOWN,
} from './greeting.ts'
import { decodeMissingLinks } from './missing-links.ts'
import type { NodeHost } from './node-host.ts'
import { KEEP_ALIVE_MS, type PeerLink } from './peer-link.ts'
import { LOG_DIFFERS } from './pre-raft-log.ts'
import { decodeMessage, WAITS } from './wire.ts'

/** A group has few nodes, but a broken connection can stay open for a moment beside the one that replaces it. */
const CONNECTIONS_MAX = 64
const GREETING_TIMEOUT_MS = 5000
/** Messages of another node are answered with a heartbeat at most this often, which shows that node that they arrive. */
const HEARTBEAT_MS = 200
/** The time after which a heartbeat is sent by a timer, if no further message has triggered it. */
const HEARTBEAT_LATEST_MS = 350

/** Only an append is larger, so the start of another message does not pass for a sign of a leader. */
const PARTIAL_BYTES = 1024

const REFUSED = 'A connection to the Raft port was refused and closed'

interface PeerPortOptions {
  readonly host: string
  readonly port: number
  readonly isAllowed: (address: string) => boolean
  /** Whether this is another node of the group. */
  readonly isPeer: (id: NodeId) => boolean
  /** Returns this node's own connection to another node. */
  readonly linkTo: (
    id: NodeId,
  ) => Pick<PeerLink, 'divergesFrom' | 'moved' | 'senderOf' | 'welcome'> | undefined
}

/** The port on which the other nodes connect to send messages to this one. */
export class PeerPort {
  private readonly options: PeerPortOptions
  private readonly host: NodeHost
  private readonly limited: LimitedLog
  private readonly sockets = new Set<Socket>()
  /** The newest connection of each node. */
  private readonly current = new Map<NodeId, Socket>()
  private listener: Listener | null = null

  constructor(options: PeerPortOptions, host: NodeHost) {
    this.options = options
    this.host = host
    this.limited = new LimitedLog(host.log, () => host.env.clock.monotonicMs())
  }

  /** Resolves to the real port. */
  listen(): Promise<number> {
    const { host, port } = this.options
    return asPromise((ready) => {
      const options = { host, port, keepAliveMs: KEEP_ALIVE_MS, purpose: 'replication' } as const
      this.listener = this.host.env.net.listen(options, (one) => this.accept(one), ready)
    })
  }

  stop(): void {
    this.listener?.close()
    for (const socket of this.sockets) socket.destroy()
    this.sockets.clear()
  }

  hasConnectionFrom(id: NodeId): boolean {
    const socket = this.current.get(id)
    return socket !== undefined && this.sockets.has(socket)
  }

  /** Closes the connection of a node that has left the group. */
  leave(id: NodeId): void {
    this.current.get(id)?.destroy()
    this.current.delete(id)
  }

  /** Tells a node why its messages are refused, and closes its connection. */
  refuse(id: NodeId, { code, message }: Refusal): void {
    const socket = this.current.get(id)
    if (socket === undefined || !this.sockets.has(socket)) return
    this.current.delete(id)
    socket.write(encodeHaFrame(HaFrameType.REFUSED, 0, encodeHaRefusal({ code, message })))
    socket.end()
  }

  private accept(socket: Socket): void {
    const { remoteAddress: address } = socket
    const isAllowed = this.options.isAllowed(address)
    if (!isAllowed || this.sockets.size >= CONNECTIONS_MAX) {
      const reason = isAllowed
        ? `the Raft port has ${CONNECTIONS_MAX} connections already`
        : 'the address is in neither dLegerPeers nor haAllowedPeers; their host names are being resolved again'
      const code = isAllowed ? 'RAFT_TOO_MANY_CONNECTIONS' : 'RAFT_PEER_NOT_ALLOWED'
      this.limited.warn('raft_peer_refused', { code, address, reason }, REFUSED)
      discardSocket(socket)
      return
    }
    this.sockets.add(socket)
    new PeerSession(socket, this.host, this.options, {
      refused: (code, reason) =>
        this.limited.warn('raft_peer_refused', { code, address, reason }, REFUSED),
      known: (hello) => {
        const { id } = hello
        const before = this.current.get(id)
        if (before !== undefined && before.remoteAddress !== address)
          this.options.linkTo(id)?.moved()
        before?.destroy()
        this.current.set(id, socket)
        this.host.admission.stores.recordPeer(hello)
        this.host.admission.greeted(hello)
        this.host.peerConnected(id)
      },
      closed: () => this.sockets.delete(socket),
    })
  }
}

interface SessionEvents {
  refused(code: string, reason: string): void
  /** The peer has proven which node it is. */
  known(hello: NodeGreeting): void
  closed(): void
}

/** A connection that another node has opened to this one. */
class PeerSession {
  private readonly socket: Socket
  private readonly host: NodeHost
  private readonly options: PeerPortOptions
  private readonly events: SessionEvents
  private readonly peer: PeerConnection
  private readonly reader = new HaFrameReader('node')
  private isGreeted = false
  private greetings: (Greetings & { readonly peer: NodeGreeting }) | null = null
  private id: NodeId | null = null
  /** Bytes that have arrived of an incomplete frame. */
  private partialBytes = 0
  private heartbeatSentMs = Number.NEGATIVE_INFINITY
  private heartbeatTimer: Timer | null = null
  private isOver = false

  constructor(socket: Socket, host: NodeHost, options: PeerPortOptions, events: SessionEvents) {
    this.socket = socket
    this.host = host
    this.options = options
    this.events = events
    this.peer = { host: socket.remoteAddress, end: () => this.refuse('RAFT_PROOF_WRONG', UNPROVEN) }
    const read = (bytes: Buffer): void => this.read(bytes)
    const timer = host.env.clock.after(GREETING_TIMEOUT_MS, () => {
      if (this.id === null) this.refuse('RAFT_GREETING_LATE', 'the handshake timed out')
    })
    socket.events = {
      data: read,
      lent: read,
      drained() {},
      closed: () => {
        timer.cancel()
        this.heartbeatTimer?.cancel()
        this.isOver = true
        host.trust.release(this.peer)
        events.closed()
      },
    }
  }

  private read(bytes: Buffer): void {
    if (this.isOver) return
    const { reader } = this
    reader.push(bytes)
    this.partialBytes += bytes.length
    for (;;) {
      const found = reader.next()
      if (found === false) break
      if (isMalformed(found)) return this.refuse(found.code, found.detail)
      this.partialBytes = reader.unread
      this.frameRead(reader.type, reader.payload)
      if (this.isOver) return
    }
    reader.keep()
    if (this.id !== null) this.sendHeartbeat(this.partialBytes > PARTIAL_BYTES)
  }

  /**
   * Shows the other node that its messages come. Each message is followed by a sign, if need be a little later: a node that
   * misses the sign of its last message takes this one for dead when it has something to say again, in an election perhaps.
   * A leader also learns why its answer is late. `isReceiving`: a part of a large message has just arrived.
   */
  private sendHeartbeat(isReceiving = false): void {
    const { host, id } = this
    const { clock } = host.env
    const agoMs = clock.monotonicMs() - this.heartbeatSentMs
    if (agoMs < HEARTBEAT_MS) {
      this.heartbeatTimer ??= clock.after(HEARTBEAT_LATEST_MS - agoMs, () => this.sendHeartbeat())
      return
    }
    this.heartbeatTimer?.cancel()
    this.heartbeatTimer = null
    this.heartbeatSentMs = clock.monotonicMs()
    if (isReceiving) host.receiving(id!)
    const wait = host.isSaving ? 'disk' : isReceiving ? 'link' : null
    const offset = host.leader === id ? WAITS.indexOf(wait) : 0
    this.socket.write(encodeHaFrame(HaFrameType.HEARTBEAT, offset))
  }

  private frameRead(type: number, payload: Buffer): void {
    if (type === HaFrameType.NODE_MESSAGE && this.id !== null) {
      const received = decodeMessage(payload)
      if (isMalformed(received)) this.refuse(received.code, received.detail)
      else this.host.receive(this.id, received.message, received.bytes)
    } else if (type === HaFrameType.NODE_HELLO && this.id !== null) this.announced(payload)
    else if (type === HaFrameType.NODE_LINKS && this.id !== null) this.linksRead(payload)
    else if (type === HaFrameType.NODE_HELLO && !this.isGreeted) this.helloRead(payload)
    else if (type === HaFrameType.NODE_PROOF && this.greetings !== null) this.proofRead(payload)
    else this.refuse('RAFT_FRAME_UNEXPECTED', `a frame of type ${type} was not expected`)
  }

  /** See PeerLink.announce. */
  private announced(payload: Buffer): void {
    const hello = decodeGreeting(payload)
    if (isMalformed(hello)) this.refuse(hello.code, hello.detail)
    else this.host.admission.greeted({ ...hello, id: this.id! })
  }

  private linksRead(payload: Buffer): void {
    const missing = decodeMissingLinks(payload)
    if (isMalformed(missing)) this.refuse(missing.code, missing.detail)
    else this.host.admission.problems.cuts.reported(this.id!, missing)
  }

  private helloRead(payload: Buffer): void {
    const hello = decodeGreeting(payload)
    if (isMalformed(hello)) return this.refuse(hello.code, hello.detail)
    const own = this.host.greeting()
    const mismatch = mismatchOf(own, hello)
    if (mismatch !== null) return this.refuse(mismatch.code, mismatch.message)
    if (!this.options.isPeer(hello.id)) {
      if (hello.id !== own.id && hello.log !== undefined)
        this.host.admission.problems.unknownPeerGreeted(hello)
      const message = `${hello.id} is not a member of the Raft group according to ${own.id}`
      return this.refuse(PEER_UNKNOWN, message)
    }
    // A second broker with a member's id, as after a broker.conf was copied, must not replace that member's connection.
    const link = this.options.linkTo(hello.id)
    const sender = link?.senderOf(hello)
    if (sender === 'unknown') return this.socket.destroy()
    if (sender === 'double') {
      const message = `the brokers at ${link?.welcome?.clientAddress} and ${hello.clientAddress} both have dLegerSelfId=${hello.id}: stop the second one, whose address does not match dLegerPeers`
      return this.refuse('RAFT_ID_TWICE', message)
    }
    this.isGreeted = true
    void this.welcome(own, hello, Buffer.from(payload))
  }

  private async welcome(own: NodeGreeting, hello: NodeGreeting, bytes: Buffer): Promise<void> {
    const { logs, logVersion } = this.host
    const about = await logs.answer(own, hello)
    if (this.isOver) return
    if (about === null) return this.refuse(LOG_DIFFERS.code, LOG_DIFFERS.message)
    // The records may be those of a log that was cut meanwhile: the other node connects again.
    if (logVersion !== this.host.logVersion) return this.socket.destroy()
    const secret = this.host.trust.offer(hello.id, Buffer.from(hello.nonce, 'hex'))
    if (secret === null) return this.refuse('RAFT_PROOF_WRONG', `${own.id} has no ${SECRET_KEYS}`)
    const memory = this.host.admission.stores.memoryOf(hello.id)
    const hasDiverged = this.options.linkTo(hello.id)?.divergesFrom(hello) || undefined
    const welcome = encodeGreeting({ ...own, ...about, ...memory, hasDiverged })
    const greetings = { peer: hello, hello: bytes, welcome }
    this.greetings = greetings
    const proof = haProof(secret, 'accepting node', greetings)
    const answer = Buffer.concat([greetings.welcome, proof])
    this.socket.write(encodeHaFrame(HaFrameType.NODE_WELCOME, 0, answer))
  }

  private proofRead(payload: Buffer): void {
    const { peer } = this.greetings!
    const { id } = peer
    if (this.host.trust.admit(this.peer, payload, 'connecting node', this.greetings!) === null) {
      return this.refuse('RAFT_PROOF_WRONG', `${id} has a different ${SECRET_KEYS}`)
    }
    this.host.trust.agreed(id)
    this.id = id
    this.events.known(peer)
  }

  private refuse(code: string, message: string): void {
    this.isOver = true
    this.events.refused(code, message)
    this.socket.write(encodeHaFrame(HaFrameType.REFUSED, 0, encodeHaRefusal({ code, message })))
    this.socket.end()
  }
}
