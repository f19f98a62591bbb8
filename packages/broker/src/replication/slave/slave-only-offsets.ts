import { insert, type Steps } from '@apogee/base'
import { type Clock, TimeSlices } from '@apogee/env'
import { isSystemGroup } from '@apogee/protocol'
import { type ConsumeQueue, type MessageStore, QueueUnits } from '@apogee/store'
import type { ConsumerOffsetManager } from '../../offset/consumer-offset-manager.ts'
import { queueOf } from '../../topic/topic-recovery.ts'
import type { MasterOffsets } from './core/offset-merge.ts'

interface SlaveOnlyQueue {
  readonly group: string
  readonly topic: string
  readonly queueId: number
  /** The highest offset that is certain to count messages of this log. */
  limit: number
}

/**
 * The offsets that a slave had when a session with its master began, and that the master has not listed since. They stay on
 * the slave, because the master may have lost them. An offset that the master lists and then drops was deleted.
 */
export class SlaveOnlyOffsets {
  private readonly offsets: ConsumerOffsetManager
  private readonly clock: Clock
  private readonly store: MessageStore
  /** The end of the slave's log when the session began. */
  private readonly logEnd: number
  private queues: SlaveOnlyQueue[] | null = null

  constructor({
    clock,
    offsets,
    store,
  }: { clock: Clock; offsets: ConsumerOffsetManager; store: MessageStore }) {
    this.clock = clock
    this.offsets = offsets
    this.store = store
    this.logEnd = store.maxPhysicalOffset
  }

  /**
   * Finds the offsets that the master's first table lacks, and returns their groups; none for later tables.
   *
   * A former master can have offsets that count messages which were cut off its log. Other messages have those queue
   * offsets now, and the group would skip them. So each offset is limited to the messages from before the session.
   *
   * The progress of a broker service is valid only with the offsets of the same moment: POP restores a group's offset from
   * the checkpoints after its progress. So such progress is not kept if the master's table lowers any offset.
   */
  async find(master: MasterOffsets): Promise<string[]> {
    if (this.queues !== null) return []
    const slices = new TimeSlices(this.clock)
    const queues: SlaveOnlyQueue[] = []
    let isMasterOlder = false
    for (const { group, offsets, topic } of this.offsets.all()) {
      if (slices.isOver()) await slices.next()
      const listed = master.get(`${topic}@${group}`)
      for (const [queueId, limit] of offsets.entries()) {
        const atMaster = listed?.get(queueId)
        if (atMaster === undefined) queues.push({ group, topic, queueId, limit })
        else if (atMaster < limit) isMasterOlder = true
      }
    }
    const groups = new Set<string>()
    const kept: SlaveOnlyQueue[] = []
    for (const one of queues) {
      if (slices.isOver()) await slices.next()
      if (isMasterOlder && isSystemGroup(one.group)) continue
      const queue = queueOf(this.store, one.topic, one.queueId)
      if (queue !== null) one.limit = await countBelow(queue, this.logEnd, one.limit)
      kept.push(one)
      groups.add(one.group)
    }
    this.queues = kept
    return [...groups]
  }

  /** Returns the kept offsets that this table of the master still lacks, and that were not deleted here. */
  *besides(master: MasterOffsets): Steps<MasterOffsets> {
    const table = new Map<string, Map<number, number>>()
    const kept: SlaveOnlyQueue[] = []
    for (const one of this.queues ?? []) {
      yield
      const { group, limit, queueId, topic } = one
      const key = `${topic}@${group}`
      const offset = this.offsets.queryOffsets(group, topic)?.get(queueId) ?? -1
      if (offset < 0 || master.get(key)?.has(queueId) === true) continue
      const queues = table.get(key) ?? insert(table, key, new Map())
      queues.set(queueId, Math.min(offset, limit))
      // Clients that commit to the slave from now on have read this log.
      one.limit = Number.POSITIVE_INFINITY
      kept.push(one)
    }
    this.queues = kept
    return table
  }
}

/** Returns the first queue offset whose message is at `logEnd` or above, but no more than `max`. */
async function countBelow(queue: ConsumeQueue, logEnd: number, max: number): Promise<number> {
  let high = Math.min(max, queue.maxOffset)
  let low = Math.min(queue.minOffset(), high)
  // The first probe is the last message that the offset counts, which nearly always decides.
  for (let at = high - 1; low < high; at = Math.floor((low + high) / 2)) {
    if (await isBelow(queue, at, logEnd)) low = at + 1
    else high = at
  }
  return low
}

/** Returns false when the unit cannot be read: a lower offset only repeats messages. */
function isBelow(queue: ConsumeQueue, offset: number, logEnd: number): Promise<boolean> {
  return new Promise((resolve) => {
    const units = new QueueUnits(1)
    queue.read(offset, 1, units, (error) => {
      resolve(error === null && units.count > 0 && units.physicalOffset[0]! < logEnd)
    })
  })
}
