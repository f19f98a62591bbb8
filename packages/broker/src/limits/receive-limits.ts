import type { Clock, Timer } from '@apogee/env'
import { limitOf } from '@apogee/protocol'
import { TokenBucket } from '../stats/token-bucket.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { MessageExpiry } from './message-expiry.ts'

/** Largest number of messages in one turn: the default batch size of the clients. */
const TURN_MAX = 32
/** A turn that is not used within this time is forfeited. */
const TURN_KEPT_MS = 5000
/** Further readers of a group get no place in line, and ask again after their poll times out. */
const WAITING_MAX = 100_000

export type DeliveryLimits = { expiry: MessageExpiry; receiveLimits: ReceiveLimits }

/** Enforces `max.receive.tps`. */
export class ReceiveLimits {
  readonly limits: Map<string, ReceiveLimit> = new Map()
  private readonly groups: SubscriptionGroupManager
  private readonly clock: Clock

  constructor(groups: SubscriptionGroupManager, clock: Clock) {
    this.groups = groups
    this.clock = clock
    groups.onChange(({ changed, deleted }) => {
      const named = changed?.map(({ groupName }) => groupName) ?? deleted
      for (const group of named ?? this.limits.keys()) {
        const limit = this.limits.get(group)
        if (limit === undefined) continue
        if (this.of(group) === null) this.limits.delete(group)
        limit.setRate(this.rateOf(group))
      }
    })
  }

  /** Returns null for a group without a limit. */
  of(group: string): ReceiveLimit | null {
    const rate = this.rateOf(group)
    if (rate === 0) return null
    if (!this.limits.has(group)) this.limits.set(group, new ReceiveLimit(rate, this.clock))
    return this.limits.get(group)!
  }

  stop(): void {
    for (const limit of this.limits.values()) limit.setRate(0)
  }

  private rateOf(group: string): number {
    return limitOf(this.groups.select(group)?.attributes, 'max.receive.tps')
  }
}

/**
 * Shares one group's rate among its readers, round-robin. A reader is a name for a queue, not a request, so it keeps its
 * place in line and its turn when a poll times out or does not wait at all.
 */
export class ReceiveLimit {
  rate: number
  /** How often a reader had to wait. */
  waits = 0
  private readonly clock: Clock
  private readonly bucket = new TokenBucket()
  private readonly waiting = new Map<string, () => void>()
  /** Tokens that are set aside for readers whose turn has come, oldest first. */
  private readonly turns = new Map<string, { count: number; untilMs: number }>()
  private throttledUntilMs = 0
  private timer: Timer | null = null

  constructor(rate: number, clock: Clock) {
    this.rate = rate
    this.clock = clock
  }

  /** Whether a reader is waiting, or was a moment ago. */
  get isThrottling(): boolean {
    return this.waiting.size > 0 || this.clock.monotonicMs() < this.throttledUntilMs
  }

  /** A rate of 0 wakes all readers. */
  setRate(rate: number): void {
    this.rate = rate
    this.serve()
  }

  /** Whether the reader may `take` now. If not, `wake` is called when its turn comes; it must not read synchronously. */
  admits(reader: string, wake: () => void): boolean {
    for (const [name, { untilMs }] of this.turns) {
      if (untilMs > this.clock.monotonicMs()) break
      this.turns.delete(name)
    }
    if (this.turns.has(reader)) return true
    if (this.waiting.size === 0 && this.available() >= this.turnSize()) return true
    this.waits += Number(!this.waiting.has(reader))
    if (this.waiting.size < WAITING_MAX) this.waiting.set(reader, wake)
    this.timer ??= this.clock.after(1, this.serve)
    return false
  }

  /** Returns how many messages an admitted reader may read, at least one. It must `refund` those that it does not get. */
  take(reader: string, wanted: number): number {
    const reserved = this.turns.get(reader)?.count ?? 0
    const spare = this.waiting.size === 0 ? Math.floor(this.available()) : 0
    const count = Math.min(wanted, reserved + spare)
    this.turns.delete(reader)
    this.refund(reserved - count)
    return count
  }

  refund(count: number): void {
    this.bucket.tokens += count
    if (count > 0) this.serve()
  }

  private readonly serve = (): void => {
    this.timer?.cancel()
    this.timer = null
    for (const [reader, wake] of this.waiting) {
      const count = this.turnSize()
      const missing = this.rate === 0 ? 0 : count - this.available()
      if (missing > 0) {
        this.timer = this.clock.after(Math.ceil((missing * 1000) / this.rate), this.serve)
        return
      }
      this.bucket.tokens -= count
      this.waiting.delete(reader)
      this.throttledUntilMs = this.clock.monotonicMs() + TURN_KEPT_MS
      this.turns.set(reader, { count, untilMs: this.throttledUntilMs })
      wake()
    }
  }

  /** The bucket holds half a second's worth, so that a burst stays below one second's worth with all unused turns. */
  private available(): number {
    return this.bucket.refill(this.rate, Math.max(1, this.rate / 2), this.clock.monotonicMs())
  }

  /** One round over all readers takes about a quarter of a second, unless the rate is too low for that. */
  private turnSize(): number {
    const readers = Math.max(1, this.waiting.size + this.turns.size)
    return Math.max(1, Math.min(TURN_MAX, Math.floor(this.rate / 4 / readers)))
  }
}
