import { isMalformed } from '@apogee/base'
import type { DiskError, Socket } from '@apogee/env'
import {
  decodeHaChecked,
  decodeHaGreeting,
  decodeHaLogEnd,
  decodeHaRefusal,
  decodeHaStoreNote,
  decodeHaVerdict,
  encodeHaCheck,
  encodeHaFrame,
  encodeHaGreeting,
  encodeHaNote,
  HA_DATA_HEAD_SIZE,
  HA_HEADER_SIZE,
  HA_LOST_TAIL_MAGIC,
  HA_MAGIC_SIZE,
  HA_MASTER_MAGIC,
  HA_SLAVE_MAGIC,
  HA_STANDBY_MAGIC,
  HA_VERSION,
  HA_WITH_RECEIPTS,
  HaFrameReader,
  HaFrameType,
  type HaVerdict,
  sealHaFrame,
  splitHaWelcome,
} from '@apogee/protocol'
import { type PeerConnection, trustOf, UNPROVEN } from '../peer-trust.ts'
import { type Greetings, haProof } from '../proof.ts'
import { RangeHasher } from './range-hasher.ts'
import { SlaveSession, type SlaveSessionHost } from './slave-session.ts'

const RECEIPT_MS = 100
/** No receipt is added while this much waits in the socket. */
const PENDING_MAX_BYTES = 4096

/** A range of the log that is being compared. Our hash and the master's can arrive in either order. */
interface Comparison {
  readonly from: number
  readonly length: number
  ours: Uint8Array | null
  theirs: Uint8Array | null
}

/** A connection to an Apogee master. */
export class ApogeeSession extends SlaveSession {
  private readonly reader = new HaFrameReader('master')
  private readonly opening = Buffer.alloc(HA_MAGIC_SIZE)
  private openingSize = 0
  private hello: Buffer | null = null
  private greetings: Greetings | null = null
  private readonly trust = trustOf(this.host.options)
  private master: PeerConnection | null = null
  /** The secret with which the master has proven itself; null before. */
  private secret: string | null = null
  private hasher: RangeHasher | null = null
  private comparison: Comparison | null = null
  private hasFollowed = false
  private sendsReceipts = false
  private receiptAtMs = Number.NEGATIVE_INFINITY
  private progressAtMs = Number.NEGATIVE_INFINITY
  private seenOffset = 0
  /** Waits for the master's VERDICT. */
  private answered: ((theirs: HaVerdict) => void) | null = null

  constructor(socket: Socket, host: SlaveSessionHost) {
    super(socket, host, HA_HEADER_SIZE)
  }

  open(): void {
    this.write(this.host.options.isStandby === true ? HA_STANDBY_MAGIC : HA_SLAVE_MAGIC)
  }

  /** Sends HELLO: who this slave is, and which part of the log it holds. */
  sendHello(minOffset: number, endOffset: number): void {
    const { env, options, replication, storeNote } = this.host
    this.hello = encodeHaGreeting({
      version: HA_VERSION,
      ...options.identity,
      fileSize: replication.fileSize,
      minOffset,
      endOffset,
      nonce: this.trust.newNonce(env.random),
    })
    const features = storeNote === undefined ? 0 : HA_WITH_RECEIPTS
    this.write(encodeHaFrame(HaFrameType.HELLO, features, this.hello))
  }

  /** Sends PROOF. The core asks for it once the master's WELCOME has proven that the master knows the secret. */
  sendProof(): void {
    const proof = haProof(this.secret!, 'slave', this.greetings!)
    this.write(encodeHaFrame(HaFrameType.PROOF, 0, proof))
    const { core, storeNote } = this.host
    if (core.masterStore === null || storeNote === undefined) return
    this.write(encodeHaFrame(HaFrameType.STORE, 0, encodeHaNote(storeNote())))
  }

  /** Sends CHECK for a range of the log, and hashes the same range of this slave's log in the meantime. */
  compare(from: number, length: number): void {
    const comparison: Comparison = { from, length, ours: null, theirs: null }
    this.comparison = comparison
    this.write(encodeHaFrame(HaFrameType.CHECK, from, encodeHaCheck(length)))
    this.hasher ??= new RangeHasher(this.host.replication)
    this.hasher.start(from, length, (error, hash) => {
      if (this.isOver) return
      if (hash === null) this.readFailed(error)
      else {
        comparison.ours = hash
        this.compared(comparison)
      }
    })
  }

  /** Sends FOLLOW: asks the master for its log from `offset` on. */
  sendFollow(offset: number): void {
    this.hasFollowed = true
    this.hasher = null
    this.write(encodeHaFrame(HaFrameType.FOLLOW, offset))
  }

  /** Sends VERDICT. `answered` gets the master's, unless the connection ends first. */
  sendVerdict(verdict: HaVerdict, answered: (theirs: HaVerdict) => void): void {
    this.answered = answered
    this.write(encodeHaFrame(HaFrameType.VERDICT, 0, encodeHaNote(verdict)))
  }

  /** The frames of the log are appended straight from the lent bytes. */
  override readLent(bytes: Buffer): void {
    if (!this.hasFollowed || this.isPaused) return super.readLent(bytes)
    this.read(bytes)
    this.reader.keep()
  }

  override end(): void {
    this.hasher?.stop()
    if (this.master !== null) this.trust.release(this.master)
    super.end()
  }

  protected writeAck(into: Buffer, offset: number): void {
    sealHaFrame(into, HaFrameType.ACK, offset, 0)
  }

  protected parse(bytes: Buffer): void {
    const rest = this.openingSize < HA_MAGIC_SIZE ? this.readOpening(bytes) : bytes
    if (this.isOver || rest.length === 0) return
    this.reader.push(rest)
    this.readOn()
    if (this.sendsReceipts && this.hasFollowed && !this.isOver) this.sendReceiptIfDue()
  }

  /** Acknowledgments wait for complete records and for the disk. A receipt shows the master that bytes are arriving. */
  private sendReceiptIfDue(): void {
    const { nowMs } = this
    const { appended, replica, stored } = this.host.replication
    // The master paces a slave that is behind by its receipts, and may be waiting for this one.
    const isDue = nowMs >= this.receiptAtMs || replica.received < this.host.core.masterOffset
    // The master times only receipts for a frame that has just ended, so others must not displace them.
    const hasGrown = replica.received > this.seenOffset
    this.seenOffset = replica.received
    if (!isDue && !(hasGrown && nowMs >= this.progressAtMs)) return
    if (this.socket.pendingBytes > PENDING_MAX_BYTES) return
    this.receiptAtMs = nowMs + RECEIPT_MS
    if (hasGrown) this.progressAtMs = this.receiptAtMs
    const payload = Uint8Array.of(stored >= appended ? 1 : 0)
    this.socket.write(encodeHaFrame(HaFrameType.RECEIPT, replica.received, payload))
  }

  protected readOn(): void {
    while (!this.isPaused && !this.isOver) {
      const found = this.reader.next()
      if (isMalformed(found)) {
        this.failMalformed(found)
        return
      }
      if (!found) return
      this.frameRead(this.reader)
    }
  }

  private readOpening(bytes: Buffer): Buffer {
    const take = Math.min(HA_MAGIC_SIZE - this.openingSize, bytes.length)
    bytes.copy(this.opening, this.openingSize, 0, take)
    this.openingSize += take
    if (this.openingSize === HA_MAGIC_SIZE && this.opening.equals(HA_LOST_TAIL_MAGIC)) {
      this.isOver = true
      this.host.serveTail(this, bytes.subarray(take))
    } else if (this.openingSize === HA_MAGIC_SIZE) {
      const isOurs = this.opening.equals(HA_MASTER_MAGIC)
      this.isOver = !isOurs
      this.host.core.magicRead(isOurs, this.nowMs)
      this.host.run()
    }
    return bytes.subarray(take)
  }

  private frameRead({ type, offset, payload }: HaFrameReader): void {
    switch (type) {
      case HaFrameType.DATA:
        this.dataRead(offset, payload)
        break
      case HaFrameType.HEARTBEAT:
        if (!this.hasFollowed) this.refuseOutOfTurn('HEARTBEAT')
        else this.followed(offset)
        break
      case HaFrameType.WELCOME:
        this.sendsReceipts = offset >= HA_WITH_RECEIPTS
        this.welcomeRead(payload)
        break
      case HaFrameType.STORE:
        this.storeRead(payload)
        break
      case HaFrameType.VERDICT:
        this.verdictRead(payload)
        break
      case HaFrameType.CHECKED:
        this.checkedRead(offset, payload)
        break
      default:
        this.refusedRead(payload)
    }
  }

  private dataRead(offset: number, payload: Buffer): void {
    if (!this.hasFollowed) {
      this.refuseOutOfTurn('DATA')
      return
    }
    const masterEnd = decodeHaLogEnd(payload)
    this.followed(Math.max(masterEnd, offset + payload.length - HA_DATA_HEAD_SIZE))
    // The owner may have ended the connection when it heard that the slave follows.
    if (this.isOver) return
    this.append(offset, payload.subarray(HA_DATA_HEAD_SIZE), false)
  }

  private followed(masterOffset: number): void {
    const { core } = this.host
    const isNew = core.state !== 'following'
    core.followed(masterOffset)
    if (isNew) this.host.run()
  }

  private storeRead(payload: Buffer): void {
    const store = decodeHaStoreNote(payload)
    if (isMalformed(store)) this.failMalformed(store)
    else if (this.greetings !== null) this.refuseOutOfTurn('STORE')
    else {
      this.host.core.masterStore = store
      const holes = store.holes?.map(([from, to, storeMs]) => ({ from, to, storeMs })) ?? []
      this.host.replication.adoptHoles?.(holes)
    }
  }

  private verdictRead(payload: Buffer): void {
    const verdict = decodeHaVerdict(payload)
    if (isMalformed(verdict)) this.failMalformed(verdict)
    else if (this.answered === null) this.refuseOutOfTurn('VERDICT')
    else this.answered(verdict)
  }

  private welcomeRead(payload: Buffer): void {
    const parts = splitHaWelcome(payload)
    const welcome = Buffer.from(parts.greeting)
    const greeting = decodeHaGreeting(welcome)
    if (isMalformed(greeting)) {
      this.failMalformed(greeting)
      return
    }
    if (this.hello === null) {
      this.refuseOutOfTurn('WELCOME')
      return
    }
    this.greetings = { hello: this.hello, welcome }
    this.master ??= {
      host: this.socket.remoteAddress,
      end: () => this.fail({ code: 'HA_SECRET_WRONG', message: UNPROVEN }),
    }
    this.secret = this.trust.admit(this.master, parts.proof, 'master', this.greetings)
    this.host.core.welcomeRead(greeting, this.secret !== null, this.nowMs)
    this.host.run()
  }

  private checkedRead(from: number, payload: Buffer): void {
    const { comparison } = this
    const checked = decodeHaChecked(payload)
    if (isMalformed(checked)) {
      this.failMalformed(checked)
      return
    }
    const isWanted = comparison !== null && comparison.from === from && comparison.theirs === null
    if (!isWanted || (checked.length !== 0 && checked.length !== comparison.length)) {
      this.refuseOutOfTurn('CHECKED')
      return
    }
    if (checked.length === 0) {
      this.comparison = null
      this.hasher?.stop()
      this.host.core.compared(null, this.nowMs)
      this.host.run()
      return
    }
    comparison.theirs = Uint8Array.from(checked.hash)
    this.compared(comparison)
  }

  private compared(comparison: Comparison): void {
    const { ours, theirs } = comparison
    if (ours === null || theirs === null) return
    this.comparison = null
    this.host.core.compared(Buffer.compare(ours, theirs) === 0, this.nowMs)
    this.host.run()
  }

  private refusedRead(payload: Buffer): void {
    const refusal = decodeHaRefusal(payload)
    if (isMalformed(refusal)) {
      this.failMalformed(refusal)
      return
    }
    this.isOver = true
    const { code, message } = refusal
    this.host.core.refuse({ code, message: `rejected by the master: ${message}` }, this.nowMs)
    this.host.run()
  }

  private readFailed(error: DiskError | null): void {
    const message = `the commit log of this slave could not be read: ${error?.message ?? 'nothing was read'}`
    this.fail({ code: 'HA_READ_FAILED', message })
  }

  private refuseOutOfTurn(frame: string): void {
    this.fail({ code: 'HA_FRAME_MALFORMED', message: `unexpected ${frame} from the master` })
  }

  private write(bytes: Uint8Array): void {
    const { core, env } = this.host
    core.wrote(env.clock.monotonicMs())
    this.socket.write(bytes)
  }
}
