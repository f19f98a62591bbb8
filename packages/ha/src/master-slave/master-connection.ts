import { isMalformed, type Malformed } from '@apogee/base'
import type { DiskError, Env, Socket } from '@apogee/env'
import {
  APACHE_TRANSFER_HEADER_SIZE,
  ApacheReportReader,
  decodeHaCheck,
  decodeHaGreeting,
  decodeHaStoreNote,
  decodeHaVerdict,
  encodeHaChecked,
  encodeHaFrame,
  encodeHaGreeting,
  encodeHaNote,
  encodeHaRefusal,
  HA_HASH_SIZE,
  HA_MAGIC_SIZE,
  HA_MASTER_MAGIC,
  HA_SLAVE_MAGIC,
  HA_STANDBY_MAGIC,
  HA_VERSION,
  HA_WITH_NOTES,
  HA_WITH_RECEIPTS,
  HaFrameReader,
  HaFrameType,
  type HaLogPart,
  type HaRefusal,
  type HaStoreNote,
  type HaVerdict,
  writeApacheTransferHeader,
} from '@apogee/protocol'
import type { LogReplication } from '@apogee/store'
import { type PeerConnection, type PeerTrust, trustOf, UNPROVEN } from '../peer-trust.ts'
import { type Greetings, haProof, newNonce } from '../proof.ts'
import type { MasterCore } from './core/master-core.ts'
import type { Peer } from './core/peer.ts'
import type { HaDeps, HaMasterOptions } from './ha-options.ts'
import { LogSender } from './log-sender.ts'
import { RangeHasher } from './range-hasher.ts'

const NO_HASH = new Uint8Array(HA_HASH_SIZE)
const UNLISTED =
  'access control is enabled, so haAllowedPeers must list the exact address or host name of an Apache slave'
const NO_SECRETS =
  'access control is enabled, but the master has neither haSharedSecret nor innerClientAuthenticationCredentials'

/** The owner's part in a master with a slave whose log is no prefix of its own. */
export interface MasterConflicts {
  /** A slave has compared the logs, and cannot follow. Resolves to the master's own part, and must not reject. */
  onVerdict(brokerId: number, verdict: HaVerdict, store: HaStoreNote | null): Promise<HaLogPart>
  /**
   * A slave of an earlier version has a longer log, and would truncate it. Returns true when the master is going to take
   * that part: the slave is then refused.
   */
  recoversTailFrom(brokerId: number): boolean
}

/** The parts of HaMaster that a MasterConnection uses. */
export interface MasterConnectionHost {
  readonly options: HaMasterOptions
  readonly core: MasterCore
  readonly env: Env
  readonly replication: LogReplication
  readonly storeNote: HaDeps['storeNote']
  readonly conflicts: MasterConflicts | undefined
  /** The connection is being closed for this reason: logs it. */
  refused(peer: Peer, refusal: HaRefusal): void
  /** Passes on a connection whose first bytes show that it is not meant for this HaMaster. */
  divert(socket: Socket, opening: Buffer): void
  /** The peer begins to follow. */
  follows(peer: Peer): void
  /** A newer connection of the same slave has proven its identity: closes `older`. */
  superseded(older: Peer): void
  /**
   * The peer has begun to follow, has acknowledged something, or is gone: the watermark and the deadlines may have moved.
   */
  changed(): void
}

/**
 * The connection of one slave (Java: DefaultHAConnection). It parses the slave's frames, passes them
 * to the core, and sends what the core answers.
 */
export class MasterConnection {
  readonly peer: Peer
  readonly socket: Socket
  private readonly host: MasterConnectionHost
  private readonly trust: PeerTrust
  private readonly slave: PeerConnection
  /** The first eight bytes, which tell Apogee's protocol from Apache's. */
  private readonly opening = Buffer.alloc(HA_MAGIC_SIZE)
  private openingSize = 0
  private reader: HaFrameReader | null = null
  private reports: ApacheReportReader | null = null
  private greetings: Greetings | null = null
  private hasher: RangeHasher | null = null
  private sender: LogSender | null = null
  /** The slave's log is longer than this one, and the slave cannot send a VERDICT. */
  private isSilentlyAhead = false
  private isOver = false

  constructor(peer: Peer, socket: Socket, host: MasterConnectionHost) {
    this.peer = peer
    this.socket = socket
    this.host = host
    this.trust = trustOf(host.options)
    const end = (): void => this.refuseProof(UNPROVEN)
    this.slave = { host: socket.remoteAddress, end }
  }

  /** Handles bytes from the socket. The caller may use their memory again when this returns. */
  read(bytes: Buffer): void {
    if (this.isOver) return
    const { core, env } = this.host
    const { peer, sender } = this
    const { receivedEnd } = peer.link
    const nowMs = env.clock.monotonicMs()
    core.onBytesReceived(peer, nowMs)
    const rest = this.peer.phase === 'opening' ? this.readOpening(bytes) : bytes
    if (this.isOver || rest.length === 0) return
    if (this.reader !== null) this.readFrames(this.reader, rest)
    else if (this.reports !== null) this.readReports(this.reports, rest)
    sender?.delivered(peer.link.receivedEnd - receivedEnd, nowMs)
  }

  /** Sends what was added to the log. */
  pump(): void {
    this.sender?.pump()
  }

  drained(): void {
    this.sender?.drained()
  }

  /**
   * Sends a sign of life, which tells Apogee's slaves also where the log ends. Sends nothing while earlier bytes still wait
   * in the socket, since these are a sign of life themselves.
   */
  heartbeat(): void {
    const { core, env, replication } = this.host
    core.wrote(this.peer, env.clock.monotonicMs())
    if (this.socket.pendingBytes > 0) return
    if (this.peer.protocol === 'apogee') {
      this.write(encodeHaFrame(HaFrameType.HEARTBEAT, replication.written))
      return
    }
    const header = Buffer.alloc(APACHE_TRANSFER_HEADER_SIZE)
    writeApacheTransferHeader(header, 0, this.peer.sent, 0)
    this.write(header)
  }

  /** Closes the connection and logs why. A slave that speaks Apogee's protocol is told the reason, too. */
  refuse(refusal: HaRefusal): void {
    if (this.isOver) return
    const understands = this.reader !== null
    this.host.refused(this.peer, refusal)
    this.forgetPeer()
    if (!understands) {
      this.socket.destroy()
      return
    }
    this.socket.write(encodeHaFrame(HaFrameType.REFUSED, 0, encodeHaRefusal(refusal)))
    this.socket.end()
  }

  /** Ends everything that is done for the peer. Called when its socket is closed, or about to be. */
  forgetPeer(): void {
    if (this.isOver) return
    this.isOver = true
    this.sender?.stop()
    this.hasher?.stop()
    this.trust.release(this.slave)
    this.host.core.closed(this.peer)
    this.host.changed()
  }

  /** Collects the first eight bytes and chooses the protocol by them. Returns the bytes that follow. */
  private readOpening(bytes: Buffer): Buffer {
    const take = Math.min(HA_MAGIC_SIZE - this.openingSize, bytes.length)
    bytes.copy(this.opening, this.openingSize, 0, take)
    this.openingSize += take
    if (this.openingSize < HA_MAGIC_SIZE) return bytes.subarray(take)
    const isStandby = this.opening.equals(HA_STANDBY_MAGIC)
    if (isStandby !== (this.host.options.isStandby === true)) {
      this.forgetPeer()
      this.host.divert(this.socket, Buffer.concat([this.opening, bytes.subarray(take)]))
      return bytes.subarray(bytes.length)
    }
    if (isStandby || this.opening.equals(HA_SLAVE_MAGIC)) {
      this.host.core.magicRead(this.peer)
      this.reader = new HaFrameReader('slave')
      this.write(HA_MASTER_MAGIC)
      return bytes.subarray(take)
    }
    this.reports = new ApacheReportReader()
    this.readReports(this.reports, this.opening)
    return bytes.subarray(take)
  }

  private readReports(reports: ApacheReportReader, bytes: Buffer): void {
    const offset = reports.push(bytes)
    if (isMalformed(offset)) this.refuseMalformed(offset)
    else if (offset >= 0) {
      const { core, env } = this.host
      const wasFollowing = this.peer.isFollowing
      if (!wasFollowing && !this.trust.admitApache(this.slave)) return this.refuseProof(UNLISTED)
      const refusal = core.reportRead(this.peer, offset, env.clock.monotonicMs())
      if (refusal !== null) this.refuse(refusal)
      else {
        if (!wasFollowing) this.startFollowing()
        this.host.changed()
      }
    }
  }

  private readFrames(reader: HaFrameReader, bytes: Buffer): void {
    reader.push(bytes)
    for (;;) {
      const found = reader.next()
      if (isMalformed(found)) {
        this.refuseMalformed(found)
        return
      }
      if (!found) break
      this.frameRead(reader)
      if (this.isOver) return
    }
    reader.keep()
    // Once for all frames of a read: many acknowledgements cost one update of the store.
    this.host.changed()
  }

  private frameRead(reader: HaFrameReader): void {
    const { type, offset, payload } = reader
    switch (type) {
      case HaFrameType.ACK:
        this.ackRead(offset)
        break
      case HaFrameType.RECEIPT:
        this.receiptRead(offset, payload[0] === 1)
        break
      case HaFrameType.HELLO:
        this.helloRead(payload, offset)
        break
      case HaFrameType.STORE:
        this.storeRead(payload)
        break
      case HaFrameType.PROOF:
        this.proofRead(payload)
        break
      case HaFrameType.CHECK:
        this.checkRead(offset, payload)
        break
      case HaFrameType.FOLLOW:
        this.followRead(offset)
        break
      default:
        this.verdictRead(payload)
    }
  }

  private ackRead(offset: number): void {
    const { core, env } = this.host
    const refusal = core.ackRead(this.peer, offset, env.clock.monotonicMs())
    if (refusal !== null) this.refuse(refusal)
  }

  private receiptRead(offset: number, isStored: boolean): void {
    const { core, env } = this.host
    const refusal = core.receiptRead(this.peer, offset, isStored, env.clock.monotonicMs())
    if (refusal !== null) this.refuse(refusal)
  }

  private helloRead(payload: Buffer, features: number): void {
    const readsNotes = features >= HA_WITH_NOTES
    const { core, env, options, replication, storeNote } = this.host
    const hello = decodeHaGreeting(payload)
    if (isMalformed(hello)) {
      this.refuseMalformed(hello)
      return
    }
    const refusal = core.helloRead(this.peer, hello, features >= HA_WITH_RECEIPTS)
    if (refusal !== null) {
      this.refuse(refusal)
      return
    }
    const secret = this.trust.offer(this.slaveName, hello.nonce)
    if (secret === null) return this.refuseProof(NO_SECRETS)
    this.isSilentlyAhead = !readsNotes && hello.endOffset > replication.written
    if (readsNotes && storeNote !== undefined) {
      this.write(encodeHaFrame(HaFrameType.STORE, 0, encodeHaNote(storeNote())))
    }
    const welcome = encodeHaGreeting({
      version: HA_VERSION,
      ...options.identity,
      fileSize: replication.fileSize,
      minOffset: replication.minOffset,
      endOffset: replication.written,
      nonce: newNonce(env.random),
    })
    this.greetings = { hello: Buffer.from(payload), welcome }
    const proof = haProof(secret, 'master', this.greetings)
    this.write(
      encodeHaFrame(HaFrameType.WELCOME, HA_WITH_RECEIPTS, Buffer.concat([welcome, proof])),
    )
  }

  private proofRead(payload: Buffer): void {
    const { core } = this.host
    const { greetings, slave, trust } = this
    const isRight = greetings !== null && trust.admit(slave, payload, 'slave', greetings) !== null
    if (isRight) trust.agreed(this.slaveName)
    const { refusal, older } = core.proofRead(this.peer, isRight)
    if (refusal !== null) this.refuse(refusal)
    else if (
      this.isSilentlyAhead &&
      this.host.conflicts?.recoversTailFrom(this.peer.identity!.brokerId)
    ) {
      const message =
        "the slave's log is longer, and the master restarts to recover the missing tail"
      this.refuse({ code: 'HA_MASTER_BEHIND', message })
    } else if (older !== null) this.host.superseded(older)
  }

  private verdictRead(payload: Buffer): void {
    const { conflicts, core } = this.host
    const verdict = decodeHaVerdict(payload)
    if (isMalformed(verdict)) {
      this.refuseMalformed(verdict)
      return
    }
    const refusal = core.verdictRead(this.peer)
    if (refusal !== null) {
      this.refuse(refusal)
      return
    }
    void conflicts
      ?.onVerdict(this.peer.identity!.brokerId, verdict, this.peer.store)
      .then((part) => {
        if (this.isOver) return
        this.write(
          encodeHaFrame(HaFrameType.VERDICT, 0, encodeHaNote({ kind: verdict.kind, part })),
        )
      })
  }

  private storeRead(payload: Buffer): void {
    const store = decodeHaStoreNote(payload)
    if (isMalformed(store)) {
      this.refuseMalformed(store)
      return
    }
    const refusal = this.host.core.storeRead(this.peer, store)
    if (refusal !== null) this.refuse(refusal)
  }

  private checkRead(from: number, payload: Buffer): void {
    const { core, replication } = this.host
    const length = decodeHaCheck(payload)
    if (isMalformed(length)) {
      this.refuseMalformed(length)
      return
    }
    const answer = core.checkRead(this.peer, from, length)
    if (typeof answer !== 'string') this.refuse(answer)
    else if (answer === 'absent') this.checked(from, 0, NO_HASH)
    else {
      this.hasher ??= new RangeHasher(replication)
      this.hasher.start(from, length, (error, hash) => {
        if (error !== null && error.code !== 'ENOENT') this.readFailed(error)
        else this.checked(from, hash === null ? 0 : length, hash ?? NO_HASH)
      })
    }
  }

  private checked(from: number, length: number, hash: Uint8Array): void {
    const { core, env } = this.host
    core.checkAnswered(this.peer, env.clock.monotonicMs())
    this.write(encodeHaFrame(HaFrameType.CHECKED, from, encodeHaChecked({ length, hash })))
  }

  private followRead(offset: number): void {
    const { core, env } = this.host
    const refusal = core.followRead(this.peer, offset, env.clock.monotonicMs())
    if (refusal !== null) {
      this.refuse(refusal)
      return
    }
    this.hasher = null
    // A heartbeat tells the slave that its FOLLOW was accepted, and where the log ends.
    this.heartbeat()
    this.startFollowing()
  }

  private startFollowing(): void {
    const { core, env, replication, options } = this.host
    const { peer, socket } = this
    this.sender = new LogSender({
      isAwaited: () => options.inSyncReplicas > 1,
      core,
      peer,
      socket,
      clock: env.clock,
      replication,
      frameBytes: peer.protocol === 'apache' ? options.apacheFrameBytes : options.frameBytes,
      failed: (error) => this.readFailed(error),
    })
    this.host.follows(peer)
    this.pump()
  }

  private readFailed(error: DiskError | null): void {
    const isGone = error?.code === 'ENOENT'
    const code = isGone ? 'HA_LOG_GONE' : 'HA_READ_FAILED'
    const what = error?.message ?? 'nothing was read'
    this.refuse({
      code,
      message: isGone ? `the requested part of the commit log has been deleted: ${what}` : what,
    })
  }

  private get slaveName(): string {
    return `${this.slave.host} ${this.peer.identity?.brokerId}`
  }

  private refuseProof(message: string): void {
    this.refuse({ code: 'HA_SECRET_WRONG', message })
  }

  private refuseMalformed({ detail }: Malformed): void {
    this.refuse({ code: 'HA_FRAME_MALFORMED', message: detail })
  }

  private write(bytes: Uint8Array): void {
    this.socket.write(bytes)
  }
}
