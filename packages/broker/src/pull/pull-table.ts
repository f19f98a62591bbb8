import type { IsRevoked } from '@apogee/access'
import { assert, type Steps } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { MessageStore } from '@apogee/store'
import type { Role } from '../config/role.ts'
import type { DecodeGuard } from '../delivery/decode-guard.ts'
import type { DeliveryMode } from '../delivery/delivery-rules.ts'
import type { PullWait } from './core/pull-advice.ts'
import type { LongPolling } from './long-polling.ts'
import type { ParkOutcome, PullResumer } from './parked-pull.ts'
import { PendingPull, type PullRead } from './pending-pull.ts'

/**
 * Longest wait on a slave for messages that only its master has. After it the slave looks again whether the master is back,
 * to send the consumer there.
 */
const MASTER_WAIT_MAX_MS = 5000
/** Wait on a master before it reads a message again that the disk has not given back. */
const UNREAD_WAIT_MAX_MS = 1000
/** Pulls that no message must wake are parked at this offset. */
const NO_OFFSET = Number.MAX_SAFE_INTEGER

export interface PullTableDeps {
  clock: Clock
  decodeGuard: DecodeGuard
  role: Role
  longPolling: LongPolling
  store: MessageStore
}

/** Holds all pulls by their tokens: reuses answered ones, and parks and wakes the others. */
export class PullTable implements DeliveryMode<PendingPull> {
  private readonly deps: PullTableDeps
  private readonly resumer: PullResumer
  private readonly onRead: PullRead
  private readonly pulls: PendingPull[] = []
  private readonly free: PendingPull[] = []

  constructor(deps: PullTableDeps, resumer: PullResumer, onRead: PullRead) {
    this.deps = deps
    this.resumer = resumer
    this.onRead = onRead
  }

  acquire(): PendingPull {
    const reused = this.free.pop()
    if (reused !== undefined) return reused
    const pull = new PendingPull(this.pulls.length, this.deps.decodeGuard, this.onRead)
    this.pulls.push(pull)
    return pull
  }

  release(pull: PendingPull): void {
    pull.end()
    this.free.push(pull)
  }

  get(token: number): PendingPull {
    const pull = this.pulls[token]
    assert(pull !== undefined, 'a token names a pull', token)
    return pull
  }

  /** Returns null for a pull that must not wait. Unless the result is `parked`, the caller must answer the pull. */
  park(pull: PendingPull, wait: PullWait): ParkOutcome | null {
    if (wait === 'no' || pull.suspendMs === 0) return null
    const { clock, longPolling, role, store } = this.deps
    const { filter, offset, queueId, topic } = pull.query
    const isForTime = wait === 'time'
    const waitMaxMs = role.isReplica ? MASTER_WAIT_MAX_MS : UNREAD_WAIT_MAX_MS
    const waitMs = isForTime ? Math.min(pull.suspendMs, waitMaxMs) : pull.suspendMs
    const outcome = longPolling.park(
      store.consumeQueue(topic, queueId),
      isForTime ? NO_OFFSET : offset,
      filter,
      clock.monotonicMs() + waitMs,
      pull.connection,
      this.resumer,
      pull.token,
    )
    if (outcome === 'parked') pull.startWaiting()
    return outcome
  }

  /** Marks the pulls whose permission was revoked, and wakes those of them that wait. */
  *revoke(isRevoked: IsRevoked): Steps {
    let isAnyRevoked = false
    for (const pull of this.pulls) {
      yield
      if (pull.state === 'answered') continue
      pull.isRevoked ||= isRevoked(pull.caller, pull.group, [pull.query.topic])
      isAnyRevoked ||= pull.isRevoked
    }
    if (isAnyRevoked) this.deps.longPolling.resumeWhere((token) => this.get(token).isRevoked)
  }

  isRevoked(pull: PendingPull): boolean {
    return pull.isRevoked
  }

  /** The members of a broadcasting group read the same queues, and each needs its own turn. */
  readerOf({ connection, query }: PendingPull): string {
    return `${connection.remoteAddress} ${query.topic} ${query.queueId}`
  }

  /** The turn can come after this pull was answered, so the function wakes whichever pull its reader has then. */
  wakerOf({ connection, counters, query }: PendingPull): () => void {
    const queue = this.deps.store.consumeQueue(query.topic, query.queueId)
    const isOfReader = (token: number): boolean => {
      const parked = this.get(token)
      return parked.connection === connection && parked.counters === counters
    }
    return () => this.deps.longPolling.resumeIn(queue, isOfReader)
  }
}
