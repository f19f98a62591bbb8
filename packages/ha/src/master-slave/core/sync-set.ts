import type { Peer } from './peer.ts'

interface SyncOptions {
  /** Number of replicas for which acknowledgements wait, the master included. */
  readonly inSyncReplicas: number
  readonly slaveTimeoutMs: number
  readonly gapMax: number
}

/**
 * A silent slave falls out of sync this long after slaveTimeout. Producers that sent shortly after the first one that waits
 * for the slave then get STORED_SLAVE_TIMEOUT, too, since there was a slave when they sent.
 */
const LAPSE_GRACE_MS = 100

/**
 * Decides which slaves are in sync, and up to which offset enough replicas hold the log. A slave is in sync when:
 *
 * - It follows, and is at most haMaxGapNotInSync behind.
 * - It has acknowledged everything that was in the log when it began to follow.
 * - It was not silent for slaveTimeout while something waited for it. After such a silence, it must first acknowledge
 *   everything that is in the log when it is heard again.
 * - No acknowledgement waits for anything below the offset where the slave's log begins, which
 *   may be in the middle of the master's log.
 * - The master has saved that this slave follows. After a power cut, it asks only such slaves for the end of its log.
 */
export class SyncSet {
  /** End of the master's log, and the offset up to which the master itself has stored it. */
  end: number
  stored: number
  /** Number of slaves in sync. */
  count = 0
  /** Enough replicas hold the log below this offset. It only grows, since replicas keep what they have. */
  replicated = 0
  private readonly options: SyncOptions
  /**
   * No acknowledgement waits for anything below this offset: enough replicas hold it, or the
   * master had stored it while too few were in sync.
   */
  private settled: number
  /** The slaves in sync, the highest acknowledgement first. */
  private readonly inSync: Peer[] = []

  constructor(options: SyncOptions, log: { readonly written: number; readonly stored: number }) {
    this.options = options
    this.end = log.written
    this.stored = log.stored
    this.settled = log.stored
  }

  /** Whether enough replicas are in sync for acknowledgements to wait for them. */
  get available(): boolean {
    return this.count + 1 >= this.options.inSyncReplicas
  }

  isInSync(peer: Peer): boolean {
    if (!peer.isFollowing || peer.isUnsaved) return false
    if (peer.lapsed || peer.acked < peer.mustReach) return false
    return peer.holdsFrom <= this.settled && this.end - peer.acked <= this.options.gapMax
  }

  /** Time at which the slave falls out of sync, unless it acknowledges something before; Infinity: nothing waits for it. */
  lapseMs(peer: Peer): number {
    if (peer.waitingSinceMs < 0 || peer.lapsed) return Number.POSITIVE_INFINITY
    return peer.waitingSinceMs + this.options.slaveTimeoutMs + LAPSE_GRACE_MS
  }

  /** Computes `count` and `replicated` anew. Must be called after every change. */
  recompute(peers: Iterable<Peer>): void {
    const { inSync } = this
    const needed = this.options.inSyncReplicas - 1
    if (needed < 1 || !this.available) this.settled = Math.max(this.settled, this.stored)
    let before: number
    do {
      before = this.settled
      inSync.length = 0
      for (const peer of peers) if (this.isInSync(peer)) inSync.push(peer)
      if (inSync.length > 1) dropReplaced(inSync)
      this.count = inSync.length
      if (inSync.length > 1) inSync.sort(byAcked)
      this.advance(needed)
      // A higher `settled` can bring one more slave into sync: one whose log begins in the middle of the master's.
    } while (this.settled > before)
  }

  /**
   * Moves the watermark to the highest offset that `needed` slaves have acknowledged: with `needed` = 2
   * and acknowledgements of 900, 700 and 400, that is 700. Slaves whose log begins at or above this
   * offset hold nothing below it, and do not count.
   */
  private advance(needed: number): void {
    const { inSync } = this
    for (let i = needed - 1; i >= 0 && i < inSync.length; i++) {
      const offset = inSync[i]!.acked
      if (offset <= this.replicated) return
      let holders = 0
      for (let j = 0; j <= i; j++) if (inSync[j]!.holdsFrom < offset) holders++
      if (holders < needed) continue
      this.replicated = offset
      this.settled = Math.max(this.settled, offset)
      return
    }
  }
}

/**
 * Apache's slaves have no identity, so one that reconnects after a power cut has two connections until the old one fails.
 * Two such connections count as two replicas only if each has reported since the other was opened.
 */
function dropReplaced(peers: Peer[]): void {
  let newestMs = Number.NEGATIVE_INFINITY
  for (const { openedMs, protocol } of peers) {
    if (protocol === 'apache') newestMs = Math.max(newestMs, openedMs)
  }
  let kept = 0
  for (const peer of peers) {
    if (peer.protocol !== 'apache' || peer.lastReadMs >= newestMs) peers[kept++] = peer
  }
  peers.length = kept
}

function byAcked(a: Peer, b: Peer): number {
  return b.acked - a.acked
}
