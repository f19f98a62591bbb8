import { Breach } from '@apogee/base/testing/breach'
import type { BrokerServices } from '@apogee/broker'
import type { RaftNode } from '@apogee/ha'
import { COMMITTER, GROUPS, QUEUES, TOPIC } from './names.ts'

const POLL_MS = 100
/**
 * An offset that a client has committed is in the leader's log after this time, even when the leader was paused for the
 * duration of its lease.
 */
const WRITTEN_MS = 1800

interface Sample {
  readonly atMs: number
  readonly term: number
  /** End of the leader's log. */
  readonly end: number
  readonly offsets: readonly number[]
}

/** An offset that a consumer has committed, as brokers log it. */
export interface Commit {
  readonly topic: string
  readonly group: string
  readonly queueId: number
  readonly to: number
}

/**
 * Checks that a Raft group keeps the offsets of its consumers: once an offset is committed in the log of the group, no
 * later leader may have a lower one.
 */
export class KeptOffsets {
  /** The last offset of COMMITTER whose commit a leader has answered. */
  answered = -1
  private samples: Sample[] = []
  private readonly kept: number[] = []

  /**
   * Notes that a consumer has moved its offset back at one of the brokers. That is no mistake of the group: a consumer that
   * was cut off comes back and commits its old offset. Brokers accept what clients commit, and so does a follower while the
   * leader is away.
   */
  wentBack({ group, queueId, to, topic }: Commit): void {
    if (group === COMMITTER) this.answered = Math.min(this.answered, to)
    const place = Object.values<string>(GROUPS).indexOf(group) * QUEUES + queueId
    if (topic !== TOPIC || place < 0) return
    this.kept[place] = Math.min(this.kept[place] ?? -1, to)
    this.samples = []
  }

  observe(
    { logBreaks, offsets, store }: BrokerServices,
    { commit, term }: RaftNode,
    atMs: number,
  ): void {
    const committed = offsets.queryOffset(COMMITTER, TOPIC, 0)
    // COMMITTER reads nothing, so after a majority loss its commits count as positions in the lost log, and are lowered.
    if (committed < this.answered && logBreaks.all.length === 0) {
      throw new Breach(`the answered commit of offset ${this.answered} went back to ${committed}`)
    }
    const last = this.samples.at(-1)
    if (last?.term === term && atMs < last.atMs + POLL_MS) return
    const now = Object.values(GROUPS).flatMap((group) =>
      Array.from({ length: QUEUES }, (_, queueId) => offsets.queryOffset(group, TOPIC, queueId)),
    )
    if (last?.term !== term) this.samples = []
    const end = store.watermarks.appended
    // When the disk turns out to be full, the leader removes the end of its log, and with it the offsets recorded there.
    if (end < (this.samples.at(-1)?.end ?? 0)) this.samples = []
    this.samples.push({ atMs, term, end, offsets: now })
    this.keep(commit)
    for (const [place, offset] of now.entries()) {
      const kept = this.kept[place] ?? -1
      if (offset < kept) throw new Breach(`an offset went back from ${kept} to ${offset}`)
    }
  }

  private keep(commit: number): void {
    const committed = this.samples.findLast(({ end }) => end <= commit)
    if (committed === undefined) return
    const place = this.samples.findLastIndex(({ atMs }) => atMs <= committed.atMs - WRITTEN_MS)
    if (place < 0) return
    for (const [queue, offset] of this.samples[place]!.offsets.entries()) {
      this.kept[queue] = Math.max(this.kept[queue] ?? -1, offset)
    }
    this.samples.splice(0, place)
  }
}
