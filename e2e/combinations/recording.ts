// The sends and deliveries of one case, as the reference model takes them and as a failed test prints them.
import type { Case } from '../../sim/combinations/dimensions.ts'
import type { Content, Delivery, History, Send } from '../../sim/combinations/model.ts'

/** A busy machine can delay any delivery, so only the simulated test checks that none is late. */
const NO_TIME_BOUNDS = { slackMs: Number.POSITIVE_INFINITY, checkBackMs: 0 }

export class Recording {
  /** Failures of the test's own steps. */
  readonly errors: unknown[] = []
  shortTtlMs: number | undefined
  allowsDuplicates: boolean
  private readonly topics: readonly string[]
  private readonly sends: Send[] = []
  private readonly deliveries: Delivery[] = []
  /** Omits the deliveries that repeat an earlier one with the same reconsume count. */
  private readonly distinct: Delivery[] = []

  constructor({ interruption }: Case, topics: readonly string[]) {
    this.topics = topics
    this.allowsDuplicates = interruption !== 'none'
  }

  /** Records a send at once, because its delivery can precede its response. */
  beginSend(stage: number, content: Content): { end: (refusal?: string) => void } {
    const name = content.properties['name']!
    const send = { name, stage, content, startMs: Date.now(), endMs: Number.POSITIVE_INFINITY }
    this.sends.push(send)
    return { end: (refusal) => void Object.assign(send, { endMs: Date.now(), refusal }) }
  }

  /** Returns the number of earlier attempts. A duplicate is not a new attempt, so its handler does the same again. */
  deliver(delivery: Delivery, resends: boolean): number {
    const { name, reconsumeTimes, stage } = delivery
    this.deliveries.push(delivery)
    const earlier = this.distinct.filter((one) => one.name === name && one.stage === stage)
    const repeated = earlier.findLastIndex((one) => one.reconsumeTimes === reconsumeTimes)
    // A message that its handler has sent again has the same reconsume count as the first.
    const isResent = resends && earlier.length === 1
    if (repeated >= 0 && !isResent) return repeated
    this.distinct.push(delivery)
    return earlier.length
  }

  history(): History {
    const { allowsDuplicates, deliveries, sends, shortTtlMs, topics } = this
    const times = { readyMs: topics.map(() => 0), shortTtlMs, ...NO_TIME_BOUNDS }
    return { topics, sends, deliveries, allowsDuplicates, ...times }
  }

  /** Returns the history without duplicates, which must not count as retries. */
  progress(): History {
    return { ...this.history(), deliveries: this.distinct }
  }

  /** Returns one line for each event, with the time of day that the servers' logs have too. */
  lines(): string[] {
    const { deliveries, sends, shortTtlMs, topics } = this
    const events: (readonly [number, string])[] = [
      ...sends.map(({ endMs, name, refusal, stage, startMs }) => {
        const result = `${refusal ?? 'accepted'} after ${endMs - startMs} ms`
        const text = Number.isFinite(endMs) ? result : 'no response'
        return [startMs, `send ${name} to ${topics[stage]}: ${text}`] as const
      }),
      ...deliveries.map(({ atMs, content, name, reconsumeTimes, stage, topic }) => {
        const place = `at stage ${stage} from ${topic}, reconsume count ${reconsumeTimes}`
        return [atMs, `deliver ${name} ${place}: ${JSON.stringify(content, shorten)}`] as const
      }),
      ...(shortTtlMs === undefined ? [] : [[shortTtlMs, 'set the short TTL'] as const]),
    ]
    return events
      .toSorted(([a], [b]) => a - b)
      .map(([atMs, text]) => `${new Date(atMs).toISOString().slice(11)} ${text}`)
  }
}

function shorten(_: string, value: unknown): unknown {
  return typeof value === 'string' && value.length > 200 ? `${value.length} characters` : value
}
