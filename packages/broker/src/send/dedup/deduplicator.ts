import {
  type Frame,
  OUTCOME_UNKNOWN,
  PropertySlot,
  parseProperties,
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

/** The state of the send handler, which describes the request that it is processing. */
export interface CurrentSend {
  readonly request: SendRequest
  readonly rules: MessageRules
  readonly pending: PendingSends
  readonly time: EventTime
}

/** Receives a held send that is no duplicate. It must be stored, or refused if there is a `refusal` remark. */
export type Release = (send: HeldSend, refusal: string | null) => void

/** Appends the messages of topics with `dedup.window`. A possible duplicate is held, and then answered or released. */
export class Deduplicator {
  private readonly deps: DuplicateChecksDeps
  private readonly current: CurrentSend
  private readonly checks: DuplicateChecks
  /** The body checksum and hash of the drafted message. */
  private crc = 0
  private hash = 0

  constructor(deps: DuplicateChecksDeps, current: CurrentSend) {
    this.deps = deps
    this.current = current
    this.checks = new DuplicateChecks(deps)
  }

  /**
   * Whether the current send may be a duplicate, or must wait behind a send that may be one. Its first message must be in
   * the draft.
   */
  mustHold(): boolean {
    const { dedup, topicName } = this.current.request.topic!
    const { loads, table } = this.deps.recentSends
    this.hashDraft(null, 0)
    return (
      loads > 0 ||
      this.checks.last.has(topicName) ||
      table.find(this.hash, this.current.time.nowMs() - dedup!.windowMs) !== null
    )
  }

  /** Like the store's `append`. `index` is the position of the drafted message in its send. */
  append(sink: AckSink | null, token: number, held: HeldSend | null, index: number): AppendStatus {
    const { recentSends, store } = this.deps
    // `mustHold` has just hashed the first message of a send that was not held.
    if (index > 0 || held !== null) this.hashDraft(held, index)
    const firstAttempt = held?.firstAttempt ?? -1
    if (firstAttempt >= 0) this.current.rules.linkAttempt(store.draft, firstAttempt)
    const status = store.commitLog.append(sink, token, undefined, this.crc)
    // The window counts from the first attempt.
    if (status !== APPEND_OK || firstAttempt >= 0) return status
    recentSends.add(this.hash, store.draft.physicalOffset, this.current.time.nowMs())
    return status
  }

  /** Holds the current send after `mustHold`, and acknowledges it if it is a duplicate. `frame` must be a copy. */
  hold(frame: Frame, connection: Connection, isBatch: boolean, release: Release): void {
    const { clock, stats, store } = this.deps
    const { pending } = this.current
    const send = this.describe(frame, isBatch)
    const { topic } = send
    const refuse = (reason: string): void =>
      release(send, `${reason}: whether an earlier attempt was stored ${OUTCOME_UNKNOWN}`)
    connection.requestParked()
    this.checks.hold(send, 2 * frame.size + HELD_OVERHEAD, (originals) => {
      connection.requestFinished()
      const { appended, ended, gate } = store.commitLog
      if (ended) return refuse('the store is closed or has failed')
      if (store.options.replica) return refuse('this broker is no longer the master')
      // Nobody would retry a oneway send, so it is stored unchecked.
      if (originals === null && !frame.isOneway)
        return refuse('the duplicate check is overloaded or has timed out')
      // Each attempt of a transaction is decided separately, so it is stored, and its commit is deduplicated.
      if (send.isHalf) send.firstAttempt = originals?.[0]?.queueOffset ?? -1
      if (originals === null || originals.length === 0 || send.isHalf) return release(send, null)
      for (const { physicalOffset } of originals) stats.duplicateDropped(topic, physicalOffset)
      if (frame.isOneway) return
      const token = pending.open(connection, frame)
      pending.setOriginals(token, topic.topicName, originals, isBatch)
      gate.pushBarrier(pending, token, appended, clock.monotonicMs())
    })
  }

  private hashDraft(held: HeldSend | null, index: number): void {
    const { request, rules } = this.current
    const { properties } = rules
    const { isHalf } = rules.options
    const { body, bodyEnd, bodyStart } = this.deps.store.draft
    const { key, seed } = request.topic!.dedup!
    // `dedup.key` may have changed while the send was held.
    const known = held?.topic === request.topic ? held.messages[index] : null
    this.crc = known?.crc ?? rangeCrc(body, bodyStart, bodyEnd, 0) >>> 0
    this.hash =
      known?.hash ??
      hashOf(properties.bytes, 0, properties.contentEnd, this.crc, isHalf ? null : key, seed)
  }

  private describe(frame: Frame, isBatch: boolean): HeldSend {
    const { request, rules } = this.current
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
      if (send.messages.length > 0) this.hashDraft(null, 0)
      const body = draft.body.subarray(draft.bodyStart, draft.bodyEnd)
      const parsed = parseProperties(properties.bytes.toString('utf8', 0, properties.end))
      const identity = identityOf({ body, flag: draft.flag, properties: parsed }, key)
      send.messages.push({ crc: this.crc, hash: this.hash, identity })
    }
    return send
  }
}
