// Starts the counters of a simulated cluster just below the limits of 32-bit integers, so that its traffic crosses them.
import { Prng } from '@apogee/base'
import { systemQueues, writeAgedStore } from '@apogee/broker/testing'
import { dlqTopicOf, retryTopicNamesOf, retryTopicOf } from '@apogee/protocol'
import { ageRequestIds, type RequestIdWrap } from '@apogee/remoting/testing/aged-request-ids'
import type { BrokerProcess } from './broker-process.ts'
import { QUEUES } from './names.ts'

/** The values that the counters of one run cross. */
interface Limits {
  readonly queue: number
  readonly log: number
  readonly uptimeMs: number
  readonly requestIds: RequestIdWrap
}

const LIMITS: readonly Limits[] = [
  { queue: 2 ** 31, log: 2 ** 31, uptimeMs: 2 ** 31, requestIds: 'own' },
  { queue: 2 ** 32, log: 2 ** 40, uptimeMs: 2 ** 32, requestIds: 'overflow' },
  { queue: 2 ** 40, log: 2 ** 32, uptimeMs: 2 ** 35, requestIds: 'zero' },
]

/** The part of a plan that the simulator `aged` adds. */
export interface Aged {
  readonly aging?: Aging | undefined
}

/** The age of one run. It changes the request IDs of the whole process until it is disposed. */
export class Aging implements Disposable {
  readonly limits: Limits
  /** The values at the start. */
  readonly uptimeMs: number
  readonly queueOffset: number
  private readonly logOffset: number
  private readonly requestIds: Disposable
  private requestIdWraps = 0
  private brokers: readonly BrokerProcess[] = []

  constructor(seed: number) {
    const prng = new Prng(seed)
    this.limits = LIMITS[seed % LIMITS.length]!
    this.uptimeMs = this.limits.uptimeMs - 2000 - prng.below(8000)
    this.queueOffset = this.limits.queue - 1 - prng.below(3)
    this.logOffset = this.limits.log - 1000 - prng.below(30_000)
    this.requestIds = ageRequestIds(this.limits.requestIds, () => this.requestIdWraps++)
  }

  /** Gives each broker a copy of one aged store, before its first start. */
  async writeStores(brokers: readonly BrokerProcess[], names: readonly string[]): Promise<void> {
    this.brokers = brokers
    const { host, values } = brokers[0]!
    const { logOffset, queueOffset } = this
    const topics = systemQueues(values)
    for (const name of names) topics[name] = name.startsWith('%') ? 1 : QUEUES
    await writeAgedStore(values, { logOffset, queueOffset, topics }, host.boot())
    const disk = host.backUp()
    for (const broker of brokers) broker.host.restore(disk)
  }

  /** Counts the counters that have crossed their limit by the end of the run. */
  crossings(): Record<string, number> {
    const { limits } = this
    const counts: Record<string, number> = { 'crossed request IDs': this.requestIdWraps }
    const count = (name: string): void => {
      counts[`crossed ${name}`] = (counts[`crossed ${name}`] ?? 0) + 1
    }
    for (const { node } of this.brokers.filter(({ isSteady }) => isSteady)) {
      const { store } = node.services
      if (node.env!.clock.monotonicMs() > limits.uptimeMs) count('uptime')
      if (store.maxPhysicalOffset > limits.log) count('log')
      for (const topic of store.topics()) {
        const ends = store.queuesOf(topic).map((queueId) => store.maxOffset(topic, queueId))
        if (Math.max(...ends) > limits.queue) count(topic)
      }
    }
    return counts
  }

  [Symbol.dispose](): void {
    this.requestIds[Symbol.dispose]()
  }
}

/** Returns the retry and dead-letter topics of groups that consume `topics`. */
export function topicsOfGroups(groups: readonly string[], topics: readonly string[]): string[] {
  return groups.flatMap((group) => [
    retryTopicOf(group),
    dlqTopicOf(group),
    ...topics.flatMap((topic) => retryTopicNamesOf({ group, topic })),
  ])
}
