import type { Logger, Steps } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import type { MessageStore } from '@apogee/store'
import type { DeletedTopics } from '../../topic/deleted-topics.ts'
import { emptyOldQueues, removeQueues } from '../../topic/topic-recovery.ts'
import { type ControlLog, type ReplicatedTable, recordsOf } from './control-log.ts'

/** The retry delay for emptying a queue that was being written. Each failure is logged, and a restart retries. */
const RETRY_MS = 200
const ATTEMPTS_MAX = 50

type Row = [topic: string, end: number]

interface Deps {
  readonly clock: Clock
  readonly deleted: DeletedTopics
  readonly log: Logger
  readonly store: MessageStore
  /** The end of the part of the log that was written outside the group, or 0. */
  readonly origin: { readonly kept: number }
}

/**
 * Topic deletions from before the group. They have no `topics-gone` record, so only the founder knows them, while all
 * members have the messages. Snapshots include them until that part of the log has expired. While records are missing from
 * the log, snapshots include all topic deletions, not only those from before the group.
 *
 *     topics-deleted    the start of the leader's log, and the end of each topic: {"min":0,"topics":[["orders",4096]]}
 */
export class PreRaftDeletions implements ReplicatedTable {
  readonly kinds: ReplicatedTable['kinds'] = {
    'topics-deleted': { apply: ({ json }) => this.apply(json) },
  }
  private readonly deps: Deps
  private readonly control: ControlLog
  private readonly timers = new Set<Timer>()
  private rows: Row[] = []
  private leaderMin = 0
  private isStopped = false

  constructor(deps: Deps, control: ControlLog) {
    this.deps = deps
    this.control = control
  }

  *snapshot(): Generator<void> {
    const { deleted, origin, store } = this.deps
    const { kept } = origin
    const unrecordedBelow = store.lacksRecords ? Number.POSITIVE_INFINITY : kept
    if (unrecordedBelow === 0) return
    const min = kept === 0 ? 0 : store.minPhysicalOffset
    const encode = (topics: readonly Row[]): string => JSON.stringify({ min, topics })
    const rows = [...deleted.entries()].filter(([, end]) => end <= unrecordedBelow)
    if (rows.length === 0 && min > 0) this.control.write('topics-deleted', encode([]))
    for (const { json } of recordsOf(this.control, rows, encode)) {
      this.control.write('topics-deleted', json)
      yield
    }
  }

  snapshotBegan(): void {
    this.rows = []
    this.leaderMin = 0
  }

  /** The snapshot lacks this topic. If its messages are older than the leader's log, no deletion record is left. */
  dropped(topic: string): void {
    if (this.leaderMin === 0 || this.deps.store.queuesOf(topic).length === 0) return
    if (!this.endsBelow(topic, this.leaderMin)) return
    if (this.deps.deleted.endOf(topic) === undefined) this.deps.deleted.add(topic, this.leaderMin)
    removeQueues(this.deps, topic, this.leaderMin)
  }

  *snapshotEnded(): Steps {
    const { deleted, store } = this.deps
    for (const [topic, end] of this.rows.splice(0)) {
      // A later topic of the same name may have expired here, and must keep its queue offsets.
      if (end > Math.max(store.minPhysicalOffset, deleted.endOf(topic) ?? 0)) {
        deleted.add(topic, end)
        if (this.endsBelow(topic, end)) removeQueues(this.deps, topic, end)
        else void this.emptyQueues(topic, end)
      }
      yield
    }
  }

  stop(): void {
    this.isStopped = true
    for (const timer of this.timers) timer.cancel()
  }

  private apply(json: Buffer): void {
    const { min, topics } = JSON.parse(json.toString()) as { min: number; topics: Row[] }
    this.leaderMin = min
    this.rows.push(...topics)
  }

  private endsBelow(topic: string, end: number): boolean {
    const { store } = this.deps
    return store.queuesOf(topic).every((id) => {
      const last = store.maxOffset(topic, id) - 1
      return last < store.minOffset(topic, id) || store.positionOf(topic, id, last) < end
    })
  }

  private async emptyQueues(topic: string, end: number, attempt = 1): Promise<void> {
    const isDone = await emptyOldQueues(this.deps, topic, end).catch((err: unknown) => {
      this.deps.log.warn(
        { event: 'deleted_topic_cleanup_failed', topic, err },
        'The remaining queues of a deleted topic could not be removed',
      )
      return false
    })
    if (isDone || this.isStopped || attempt === ATTEMPTS_MAX) return
    const timer = this.deps.clock.after(RETRY_MS, () => {
      this.timers.delete(timer)
      void this.emptyQueues(topic, end, attempt + 1)
    })
    this.timers.add(timer)
  }
}
