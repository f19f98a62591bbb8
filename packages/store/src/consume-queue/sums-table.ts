import { QueueSums, type SumsOwner } from './queue-sums.ts'

/** The checksums of all queues that have units, whether they are loaded or not. */
export class SumsTable implements SumsOwner {
  readonly unitsPerFile: number
  /** In the order of their first change, so a removed entry precedes its successor. */
  changed: QueueSums[] = []
  /** The arrays are indexed by queue id, and can be sparse. */
  private readonly topics = new Map<string, QueueSums[]>()

  constructor(unitsPerFile: number) {
    this.unitsPerFile = unitsPerFile
  }

  get(topic: string, queueId: number): QueueSums | null {
    return this.topics.get(topic)?.[queueId] ?? null
  }

  ofTopic(topic: string): QueueSums[] {
    return Object.values(this.topics.get(topic) ?? [])
  }

  topicNames(): Iterable<string> {
    return this.topics.keys()
  }

  *all(): Generator<QueueSums> {
    for (const queues of this.topics.values()) yield* Object.values(queues)
  }

  /** Adds an entry for a queue whose units [start, end) have no checksums. */
  create(topic: string, queueId: number, start: number, end: number): QueueSums {
    const sums = new QueueSums(topic, queueId, start, end)
    this.set(sums)
    sums.markChanged(this, 0)
    return sums
  }

  remove(sums: QueueSums): void {
    this.unset(sums.topic, sums.queueId)
    sums.uncheck(this, 0, 0)
  }

  /** Adds a saved entry. */
  set(sums: QueueSums): void {
    const { queueId, topic } = sums
    const queues = this.topics.get(topic)
    if (queues === undefined && queueId === 0) this.topics.set(topic, [sums])
    else if (queues === undefined) this.topics.set(topic, Object.assign([], { [queueId]: sums }))
    else queues[queueId] = sums
  }

  /** Applies a saved removal. */
  unset(topic: string, queueId: number): void {
    const queues = this.topics.get(topic)
    if (queues === undefined) return
    Reflect.deleteProperty(queues, queueId)
    if (Object.keys(queues).length === 0) this.topics.delete(topic)
  }

  clear(): void {
    this.topics.clear()
    this.changed = []
  }
}
