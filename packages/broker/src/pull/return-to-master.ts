import { GroupTable, insert } from '@apogee/base'

/** How many pairs of a topic and a group are remembered. When there are more, all are forgotten and learnt again. */
const PAIRS_MAX = 100_000

/** The committed offset of a group in one queue, and whether the consumer was sent to the master because of it. */
interface Seen {
  committed: number
  isSent: boolean
}

/**
 * Finds consumers that read from a slave and must return to the master, because an operator has reset their offset.
 *
 * A reset waits at the master and takes effect with the consumer's next pull there. A consumer that is far behind reads
 * from the slave, and would not pull from the master for a long time. But the slave has a copy of the master's consumer
 * offsets. An offset ahead of the consumer's position was set forward, and an offset that became lower was set back.
 *
 * A consumer is sent to the master once for each offset. So a wrong guess costs one pull, and a consumer that cannot reach
 * the master reads on from the slave.
 */
export class ReturnToMaster {
  private readonly seen = new GroupTable<Map<number, Seen>>()

  /**
   * Whether the consumer should pull from the master. `committed`: the offset that the master has for the group, −1 for
   * none. `offset`: the position from which the consumer reads.
   */
  decide(
    group: string,
    topic: string,
    queueId: number,
    committed: number,
    offset: number,
  ): boolean {
    if (committed < 0) return false
    const queues = this.queuesOf(topic, group)
    const seen = queues.get(queueId) ?? insert(queues, queueId, { committed, isSent: false })
    const isBack = committed < seen.committed
    if (committed !== seen.committed) {
      seen.committed = committed
      seen.isSent = false
    }
    if (seen.isSent || (!isBack && committed <= offset)) return false
    seen.isSent = true
    return true
  }

  /** Forgets a deleted topic or group. Null matches every name. */
  forget(topic: string | null, group: string | null): void {
    this.seen.delete(topic, group)
  }

  private queuesOf(topic: string, group: string): Map<number, Seen> {
    const found = this.seen.get(topic, group)
    if (found !== undefined) return found
    if (this.seen.size >= PAIRS_MAX) this.forget(null, null)
    return this.seen.set(topic, group, new Map())
  }
}
