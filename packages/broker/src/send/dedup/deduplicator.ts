import {
  type Frame,
  OUTCOME_UNKNOWN,
  PropertySlot,
  parseProperties,
  ResponseCode,
  rangeCrc,
} from '@apogee/protocol'
import type { Connection } from '@apogee/remoting'
import { type AckSink, APPEND_OK, type AppendStatus } from '@apogee/store'
import type { EventTime } from '../../stats/event-time.ts'
import type { MessageRules } from '../message-rules.ts'
import type { PendingSends } from '../pending-sends.ts'
import type { SendRequest } from '../send-request.ts'
import { DuplicateChecks, type DuplicateChecksDeps, type HeldSend } from './duplicate-checks.ts'
import { hashOf, identityOf } from './message-identity.ts'

/** The memory of a held send, besides two copies of its bytes. */
const HELD_OVERHEAD = 5000

/** The address that a request came from. On a shared connection, it differs between requests. */
export type ProducerAddress = Pick<Connection, 'remoteHost' | 'remotePort'>

/** The send handler, whose fields describe the current request. */
export interface SendPath {
  readonly request: SendRequest
  readonly rules: MessageRules
  readonly pending: PendingSends
  readonly time: EventTime
  accept(frame: Frame, connection: Connection, producer: ProducerAddress): boolean
  refuse(frame: Frame, connection: Connection): void
}

/** Appends the messages of topics with `dedup.window`. A possible duplicate is held, and then answered or released. */
export class Deduplicator {
  private readonly deps: DuplicateChecksDeps
  private readonly path: SendPath
  private readonly checks: DuplicateChecks
  /** The held send that is being stored. */
  private released: HeldSend | null = null
  /** The index of the drafted message in its send, and its body checksum and hash. */
  private index = 0
  private crc = 0
  private hash = 0

  constructor(deps: DuplicateChecksDeps, path: SendPath) {
    this.deps = deps
    this.path = path
    this.checks = new DuplicateChecks(deps)
  }

  /**
   * Holds the current send and returns true if it may be a duplicate, or must wait behind a send that may be one. Its
   * first message must be in the draft.
   */
  holdIfNeeded(frame: Frame, connection: Connection, isBatch: boolean): boolean {
    const { dedup, topicName } = this.path.request.topic!
    const { loads, table } = this.deps.recentSends
    this.index = 0
    this.hashDraft()
    if (this.released !== null) return false
    const mustHold =
      loads > 0 ||
      this.checks.last.has(topicName) ||
      table.find(this.hash, this.path.time.nowMs() - dedup!.windowMs) !== null
    if (mustHold) this.hold(frame.copy(), connection, isBatch)
    return mustHold
  }

  /** Like the store's `append`. Call it for each message, in order, of a send that `holdIfNeeded` has let pass. */
  append(sink: AckSink | null, token: number): AppendStatus {
    const { recentSends, store } = this.deps
    if (this.index > 0) this.hashDraft()
    this.index++
    const firstAttempt = this.released?.firstAttempt ?? -1
    if (firstAttempt >= 0) this.path.rules.linkAttempt(store.draft, firstAttempt)
    const status = store.commitLog.append(sink, token, undefined, this.crc)
    // The window counts from the first attempt.
    if (status !== APPEND_OK || firstAttempt >= 0) return status
    recentSends.add(this.hash, store.draft.physicalOffset, this.path.time.nowMs())
    return status
  }

  private hashDraft(): void {
    const { request, rules } = this.path
    const { properties } = rules
    const { isHalf } = rules.options
    const { body, bodyEnd, bodyStart } = this.deps.store.draft
    const { key, seed } = request.topic!.dedup!
    // `dedup.key` may have changed while the send was held.
    const known = this.released?.topic === request.topic ? this.released.messages[this.index] : null
    this.crc = known?.crc ?? rangeCrc(body, bodyStart, bodyEnd, 0) >>> 0
    this.hash =
      known?.hash ??
      hashOf(properties.bytes, 0, properties.contentEnd, this.crc, isHalf ? null : key, seed)
  }

  private hold(frame: Frame, connection: Connection, isBatch: boolean): void {
    const { clock, stats, store } = this.deps
    const { pending } = this.path
    const { remoteHost, remotePort } = connection
    const send = this.describe(frame, isBatch)
    const { topic } = send
    connection.requestParked()
    this.checks.hold(send, 2 * frame.size + HELD_OVERHEAD, (originals) => {
      connection.requestFinished()
      const { appended, ended, gate } = store.commitLog
      if (ended) return this.refuse(frame, connection, 'the store is closed or has failed')
      if (store.options.replica)
        return this.refuse(frame, connection, 'this broker is no longer the master')
      // Nobody would retry a oneway send, so it is stored unchecked.
      if (originals === null && !frame.isOneway)
        return this.refuse(frame, connection, 'the duplicate check is overloaded or has timed out')
      // Each attempt of a transaction is decided separately, so it is stored, and its commit is deduplicated.
      if (send.isHalf) send.firstAttempt = originals?.[0]?.queueOffset ?? -1
      if (originals === null || originals.length === 0 || send.isHalf)
        return this.release(send, frame, connection, { remoteHost, remotePort })
      for (const { physicalOffset } of originals) stats.duplicateDropped(topic, physicalOffset)
      if (frame.isOneway) return
      const token = pending.open(connection, frame)
      pending.setOriginals(token, topic.topicName, originals, isBatch)
      gate.pushBarrier(pending, token, appended, clock.monotonicMs())
    })
  }

  private release(send: HeldSend, frame: Frame, connection: Connection, from: ProducerAddress) {
    this.released = send
    try {
      this.path.accept(frame, connection, from)
    } finally {
      // No other send may be stored with these checksums.
      this.released = null
    }
  }

  private refuse(frame: Frame, connection: Connection, reason: string): void {
    const remark = `${reason}: whether an earlier attempt was stored ${OUTCOME_UNKNOWN}`
    this.path.request.refuse(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
    this.path.refuse(frame, connection)
  }

  private describe(frame: Frame, isBatch: boolean): HeldSend {
    const { request, rules } = this.path
    const { properties } = rules
    const { isHalf } = rules.options
    const { spans } = properties
    const { draft } = this.deps.store
    const topic = request.topic!
    const key = isHalf ? null : topic.dedup!.key
    const send: HeldSend = { topic, isHalf, isExempt: false, firstAttempt: -1, messages: [] }
    for (let at = frame.bodyStart; at < frame.end; ) {
      at = isBatch ? rules.draftEntry(draft, frame, at) : frame.end
      // A message that was consumed is published again on purpose.
      send.isExempt ||= properties.isReceived || spans.has(PropertySlot.TIMER_DEL_UNIQKEY)
      if (send.messages.length > 0) this.hashDraft()
      const body = draft.body.subarray(draft.bodyStart, draft.bodyEnd)
      const parsed = parseProperties(properties.bytes.toString('utf8', 0, properties.end))
      const identity = identityOf({ body, flag: draft.flag, properties: parsed }, key)
      send.messages.push({ crc: this.crc, hash: this.hash, identity })
    }
    return send
  }
}
