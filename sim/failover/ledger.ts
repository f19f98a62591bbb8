import { Breach } from '@apogee/base/testing/breach'
import type { SendResult } from '@apogee/client'
import type { Trace } from '../trace.ts'
import type { Queue } from './java-client.ts'

/** Each client has one producer, and one consumer in a group of this name. */
export const CLIENTS = ['java', 'apogee'] as const
export type Client = (typeof CLIENTS)[number]

export const queueName = ({ brokerName, queueId }: Queue): string => `${brokerName}/${queueId}`

/** Records what the applications send and receive, and checks it. */
export class Ledger {
  readonly trace: Trace
  /** Rejects with the first violation. */
  readonly violation: PromiseWithResolvers<never> = Promise.withResolvers()
  /** The queue of each acknowledged message, by body. */
  readonly acknowledged: Map<string, Queue> = new Map()
  deliveries = 0
  /** How often the operator has changed the topic's queues. Each change may move a key once. */
  queueChanges = 0
  private readonly received = { java: new Set<string>(), apogee: new Set<string>() }
  private readonly keys = new Map<string, { queue: string; moves: number }>()
  /** The body that the Java consumer last read at each `queue@offset`. */
  private readonly read = new Map<string, string>()
  /** The positions over which a broker has rewound that consumer. */
  private readonly rewound = new Set<string>()
  /** The queues that the Java consumer has not read since a restore. */
  readonly unreadSinceRestore: Set<string> = new Set()

  constructor(trace: Trace) {
    this.trace = trace
  }

  fail(text: string): void {
    this.trace.add('violation', text)
    this.violation.reject(new Breach(text))
  }

  sent(body: string, queue: Queue): void {
    this.trace.add('sent', `${body} to ${queueName(queue)}`)
    this.acknowledged.set(body, queue)
  }

  /** Checks the results of one list of messages with a sharding key. */
  sentInOrder(key: string, results: readonly SendResult[]): void {
    for (const [index, result] of results.entries()) {
      const queue = queueName(result.queue)
      const last = this.keys.get(key) ?? { queue, moves: 0 }
      const moves = last.moves + Number(queue !== last.queue)
      this.keys.set(key, { queue, moves })
      if (moves > this.queueChanges) this.fail(`order: ${key} moved from ${last.queue} to ${queue}`)
      if (queue === last.queue && result.queueOffset < (results[index - 1]?.queueOffset ?? 0))
        this.fail(`order: a list of ${key} was reordered in ${queue}`)
    }
  }

  consumed(group: Client, position: string, body: string): void {
    this.trace.add(group, `received ${body} from ${position}`)
    this.deliveries++
    this.received[group].add(body)
  }

  /** The number of distinct messages that a group has received. */
  receivedCount(group: Client): number {
    return this.received[group].size
  }

  /** Records that a pull at `from` continued at `to`. */
  moved(queue: string, from: number, to: number): void {
    if (from !== to) this.trace.add('java', `is moved in ${queue} from ${from} to ${to}`)
    for (let offset = to; offset < from; offset++) this.rewound.add(`${queue}@${offset}`)
  }

  /**
   * Records a restore. `unread` is `unreadSinceRestore` at the time of the backup. For those queues, the backup cannot tell
   * whether a position is older than the previous restore, so the broker must rewind to that one.
   */
  restored(brokerName: string, unread: ReadonlySet<string>): void {
    for (const position of this.read.keys()) {
      const [queue = ''] = position.split('@')
      if (!queue.startsWith(`${brokerName}/`)) continue
      this.unreadSinceRestore.add(queue)
      if (unread.has(queue)) this.read.set(position, '')
    }
  }

  pulled(queue: string, offset: number, body: string): void {
    const position = `${queue}@${offset}`
    if (this.rewound.delete(position) && this.read.get(position) === body)
      this.fail(`rewound: java was rewound over ${body} at ${position}, which was not replaced`)
    this.read.set(position, body)
    this.unreadSinceRestore.delete(queue)
    this.consumed('java', position, body)
  }

  /** Describes the first of these messages that a group has not received, or returns null. */
  missing(
    bodies: Iterable<string> = this.acknowledged.keys(),
    groups: readonly Client[] = CLIENTS,
  ): string | null {
    for (const body of bodies) {
      const group = groups.find((one) => !this.received[one].has(body))
      if (group)
        return `${group} has not received ${body} of ${queueName(this.acknowledged.get(body)!)}`
    }
    return null
  }
}
