import { ApogeeError, type Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import type { SubscriptionGroupConfig } from '@apogee/protocol'
import { CallError } from '../calls/status.ts'
import type { Client, ClientTable } from '../clients/client-table.ts'
import type { Leases } from '../clients/leases.ts'
import { retryDelayMs } from '../clients/settings.ts'
import { Code } from '../proto/mod.ts'
import type { Topics } from '../routes/topics.ts'
import { leaseMessageOf, parseReceiptHandle } from './receipt-handle.ts'
import type { Receipts } from './receipts.ts'

/** How often the messages are looked through. */
const SCAN_INTERVAL_MS = 1_000
/** Most messages are acknowledged within this time, and need no lease. */
const LEASE_AFTER_MS = 500
/** Messages that one request leases. */
const LEASE_BATCH_MAX = 1_000
/** Clients that go within this time share the look for their messages. */
const GONE_SCAN_MS = 200
/** A message is renewed this long before it would become visible. */
const AHEAD_MS = 10_000
/** Invisible times of the renewals of one message, in order. The last one repeats. */
const STEPS_MS = [60_000, 180_000, 300_000, 600_000, 1_800_000, 3_600_000]
/**
 * A message that has failed so often comes again after RETRY_DELAY_MIN_MS at the earliest. The SDK for Node.js asks for no
 * delay, which would be an endless loop at full speed in a group without a limit of retries.
 */
const QUICK_RETRIES_MAX = 16
const RETRY_DELAY_MIN_MS = 1_000
/** The messages of a client that is gone become visible after this time. */
const GONE_MS = 1_000

/** A message that a push consumer works on. */
interface Held {
  readonly client: Client
  readonly topic: string
  readonly group: string
  readonly sinceMs: number
  readonly reconsumeTimes: number
  /** The handle that the client knows. */
  readonly key: string
  /** The latest handle, which the broker accepts. */
  handle: string
  /** Monotonic time at which the message becomes visible. */
  visibleMs: number
  renewals: number
  /** `wanted`: the broker will be asked for a lease. `none`: the proxy renews the message itself. */
  lease: 'wanted' | 'asked' | 'none'
  renewing: Promise<void> | null
  /** The consumer has asked for something else, so the message is not renewed any more. */
  isTaken: boolean
}

interface RenewalLimits {
  renewalsMax: number
  renewMaxMs: number
}

interface RenewalsDeps {
  readonly clock: Clock
  readonly log: Logger
  readonly clients: ClientTable
  readonly leases: Leases
  readonly receipts: Receipts
  readonly topics: Topics
  groupConfig(group: string, topic: string): Promise<SubscriptionGroupConfig>
}

/**
 * Keeps the messages of push consumers invisible while their listeners work, so that a slow listener gets no second
 * delivery (autoRenew). Apogee's brokers do this themselves once a message is leased, and the proxy forgets it: see
 * `Leases`. With other brokers the proxy changes the invisible time again and again, and gives the messages back when
 * their client is gone.
 */
export class Renewals {
  private readonly limits: RenewalLimits
  private readonly deps: RenewalsDeps
  /** The messages by the handle that the client knows. */
  private readonly held = new Map<string, Held>()
  private timer: Timer | null = null
  private goneTimer: Timer | null = null
  private isClosed = false

  constructor(limits: RenewalLimits, deps: RenewalsDeps) {
    this.limits = limits
    this.deps = deps
  }

  /** Returns false when there is no room: the message stays invisible only for the time that it has. */
  add(
    client: Client,
    handle: string,
    topic: string,
    group: string,
    invisibleMs: number,
    reconsumeTimes: number,
  ): boolean {
    if (this.isClosed || this.held.size >= this.limits.renewalsMax) return false
    const sinceMs = this.deps.clock.monotonicMs()
    this.held.set(handle, {
      client,
      topic,
      group,
      sinceMs,
      reconsumeTimes,
      key: handle,
      handle,
      visibleMs: sinceMs + invisibleMs,
      renewals: 0,
      lease: 'wanted',
      renewing: null,
      isTaken: false,
    })
    this.arm()
    return true
  }

  /**
   * Ends the renewals of a message and returns the handle that counts for it, after a renewal that is on its way. Call
   * `forget` when the broker has done what the consumer wants. Otherwise the consumer asks again with its first handle.
   */
  take(handle: string, topic: string, group: string): string | Promise<string> {
    const held = this.find(handle, topic, group)
    if (held === undefined) return handle
    held.isTaken = true
    return held.renewing === null ? held.handle : held.renewing.then(() => held.handle)
  }

  forget(handle: string, topic: string, group: string): void {
    if (this.find(handle, topic, group) !== undefined) this.held.delete(handle)
  }

  /** Returns the shortest time after which a message may come again that its consumer has refused. */
  retryDelayMinMs(handle: string): number {
    const failures = this.held.get(handle)?.reconsumeTimes ?? 0
    return failures < QUICK_RETRIES_MAX ? 0 : RETRY_DELAY_MIN_MS
  }

  /** Leases the messages, because their clients go on at another proxy. Those without a lease become visible again. */
  async close(): Promise<void> {
    this.isClosed = true
    this.timer?.cancel()
    this.timer = null
    this.goneTimer?.cancel()
    const open = (): Held[] => [...this.held.values()].filter((held) => !held.isTaken)
    await this.lease(open().filter((held) => held.lease !== 'none' && isConfirmed(held)))
    const left = open()
    this.held.clear()
    await Promise.all(left.map((held) => this.release(held, GONE_MS)))
  }

  /** A handle names neither topic nor group, so a consumer of other ones could present it, too. */
  private find(handle: string, topic: string, group: string): Held | undefined {
    const held = this.held.get(handle)
    return held?.topic === topic && held.group === group ? held : undefined
  }

  private arm(): void {
    if (this.timer !== null || this.held.size === 0 || this.isClosed) return
    this.timer = this.deps.clock.after(SCAN_INTERVAL_MS, () => {
      this.timer = null
      this.renewDue()
      this.arm()
    })
  }

  /** Gives back the messages of a client that has just gone. */
  clientGone(): void {
    if (this.held.size === 0) return
    this.goneTimer ??= this.deps.clock.after(GONE_SCAN_MS, () => {
      this.goneTimer = null
      this.renewDue()
    })
  }

  /** Leases or renews the messages that need it, and gives back those of clients that are gone. */
  private renewDue(): void {
    const { clients, clock } = this.deps
    const nowMs = clock.monotonicMs()
    const unleased: Held[] = []
    for (const [key, held] of this.held) {
      if (held.renewing !== null || held.lease === 'asked') continue
      if (held.isTaken) {
        if (held.visibleMs <= nowMs) this.held.delete(key)
      } else if (held.lease === 'wanted' && !clients.hasEnded(held.client.id)) {
        const isSlow = nowMs - held.sinceMs >= LEASE_AFTER_MS && isConfirmed(held)
        if (isSlow || this.isUrgent(held)) unleased.push(held)
      } else if (clients.aliveMs(held.client.id) === 0) {
        this.held.delete(key)
        void this.release(held, GONE_MS)
      } else if (held.visibleMs - nowMs <= AHEAD_MS) {
        if (nowMs - held.sinceMs < this.limits.renewMaxMs) held.renewing = this.renew(key, held)
        else {
          this.held.delete(key)
          void this.releaseHung(held)
        }
      }
    }
    void this.lease(unleased)
  }

  /** Whether a message is about to become visible, or its client has gone, maybe only to another proxy. */
  private isUrgent({ client, visibleMs }: Held): boolean {
    const { clients, clock } = this.deps
    return visibleMs - clock.monotonicMs() <= AHEAD_MS || clients.aliveMs(client.id) === 0
  }

  private async lease(all: readonly Held[]): Promise<void> {
    const byBroker = Map.groupBy(all, ({ key }) => parseReceiptHandle(key).info.brokerName)
    const requests: Promise<void>[] = []
    for (const [brokerName, held] of byBroker) {
      for (let at = 0; at < held.length; at += LEASE_BATCH_MAX) {
        requests.push(this.leaseAt(brokerName, held.slice(at, at + LEASE_BATCH_MAX)))
      }
    }
    await Promise.all(requests)
  }

  private async leaseAt(brokerName: string, batch: readonly Held[]): Promise<void> {
    const { leases, topics } = this.deps
    const first = batch[0]!
    const messages = batch.map(({ client, group, key, topic }) =>
      leaseMessageOf(parseReceiptHandle(key), topic, group, client.id),
    )
    for (const held of batch) held.lease = 'asked'
    try {
      const leased = await leases.request(topics.knownAddress(brokerName)!, messages)
      for (const held of batch) {
        // A message that the broker refuses is not in flight any more, for example after an answer through another proxy.
        if (leased === null) held.lease = 'none'
        else this.held.delete(held.key)
      }
    } catch (error) {
      for (const held of batch) held.lease = this.isUrgent(held) ? 'none' : 'wanted'
      topics.refresh(first.topic)
      this.logFailure(first, error)
    }
  }

  private async renew(key: string, held: Held): Promise<void> {
    const stepMs = STEPS_MS[Math.min(held.renewals, STEPS_MS.length - 1)]!
    try {
      await this.change(held, stepMs)
      held.renewals++
    } catch (error) {
      const isOver = error instanceof CallError && error.status.code === Code.INVALID_RECEIPT_HANDLE
      if (isOver || held.visibleMs <= this.deps.clock.monotonicMs()) this.held.delete(key)
      this.logFailure(held, error)
    } finally {
      held.renewing = null
    }
  }

  /** Lets a message of a hung listener go to another consumer, after the delay that the group has for failed messages. */
  private async releaseHung(held: Held): Promise<void> {
    try {
      const config = await this.deps.groupConfig(held.group, held.topic)
      await this.release(held, retryDelayMs(config.groupRetryPolicy, held.reconsumeTimes))
    } catch (error) {
      this.logFailure(held, error)
    }
  }

  private async release(held: Held, invisibleMs: number): Promise<void> {
    if (held.renewing !== null) await held.renewing
    try {
      await this.change(held, invisibleMs)
    } catch (error) {
      this.logFailure(held, error)
    }
  }

  private async change(held: Held, invisibleMs: number): Promise<void> {
    const { receipts, clock } = this.deps
    const { topic, group } = held
    held.handle = await receipts.changeInvisibleTime(held.handle, topic, group, invisibleMs)
    held.visibleMs = clock.monotonicMs() + invisibleMs
  }

  /** The message becomes visible when its time is over. So a failure costs at most a second delivery. */
  private logFailure({ group, topic }: Held, err: unknown): void {
    const level = err instanceof ApogeeError ? 'debug' : 'warn'
    this.deps.log[level](
      { event: 'proxy_renewal_failed', group, topic, err },
      'The invisible time of a message could not be changed; the message may be delivered twice',
    )
  }
}

/**
 * Whether the client has called again since the message was sent, as push consumers do when they have an answer. The
 * lease of a message that was lost on its way would hide it for hours.
 */
function isConfirmed({ client, sinceMs }: Held): boolean {
  return client.seenMs > sinceMs
}
