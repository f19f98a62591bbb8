// Accounts for the messages of one deployment. Each attempt to send has its own name, and one consumer group.

/**
 * The outcome that an acknowledged send requires. The consumer fails the first delivery of a `retried` message, and every
 * delivery of a `dead-lettered` one. A `withdrawn` message is rolled back or recalled. An `optional` one is one-way.
 */
export type Fate = 'consumed' | 'retried' | 'dead-lettered' | 'withdrawn' | 'optional'

export interface Sending {
  readonly name: string
  readonly group: string
  readonly kind: string
  readonly fate: Fate
  readonly digest: string
  readonly sentMs: number
}

interface Entry extends Sending {
  isAcknowledged: boolean
  isFinished: boolean
  deliveries: number
}

export class Ledger {
  private readonly entries = new Map<string, Entry>()
  /** The messages that are being sent or are still due, oldest first. */
  private readonly open = new Set<Entry>()
  private readonly violations: string[] = []
  private readonly onFinished: (kind: string) => void
  private duplicates = 0

  constructor(onFinished: (kind: string) => void) {
    this.onFinished = onFinished
  }

  /** Must precede the send, because a delivery can precede the acknowledgment. */
  begin(sending: Sending): void {
    const entry = { ...sending, isAcknowledged: false, isFinished: false, deliveries: 0 }
    this.entries.set(entry.name, entry)
    if (entry.fate !== 'optional') this.open.add(entry)
  }

  acknowledge(name: string): void {
    const entry = this.entries.get(name)!
    entry.isAcknowledged = entry.fate !== 'optional'
    if (entry.fate === 'withdrawn') this.finish(name)
  }

  /** Stops waiting for a message. If it was acknowledged and never arrives, it is reported as missing. */
  abandon(name: string): void {
    this.open.delete(this.entries.get(name)!)
  }

  /** Records a delivery, and returns the consumer's response. */
  deliver(group: string, name: string, digest: string): 'acknowledge' | 'fail' {
    const entry = this.entries.get(name)
    if (entry?.group !== group || entry.digest !== digest) {
      this.violations.push(`${group} received ${name} (${digest}), which was not sent to it`)
      return 'acknowledge'
    }
    entry.deliveries++
    if (entry.fate === 'dead-lettered') return 'fail'
    if (entry.fate === 'retried' && entry.deliveries === 1) return 'fail'
    if (entry.isFinished) this.duplicates++
    else this.finish(name)
    return 'acknowledge'
  }

  finish(name: string): void {
    const entry = this.entries.get(name)!
    entry.isFinished = true
    this.open.delete(entry)
    this.onFinished(entry.kind)
  }

  pending(): Readonly<Entry>[] {
    return [...this.open]
  }

  problems(): string[] {
    const problems = [...this.violations]
    for (const { deliveries, fate, isFinished, kind, name, sentMs } of this.acknowledged()) {
      const message = `${name} (${kind}, sent ${new Date(sentMs).toISOString()}, ${deliveries} deliveries)`
      if (!isFinished) problems.push(`missing: ${message}`)
      if (fate === 'withdrawn' && deliveries > 0)
        problems.push(`withdrawn but delivered: ${message}`)
    }
    return problems
  }

  report(): string {
    const all = this.acknowledged()
    const { length } = all.filter(({ isFinished }) => isFinished)
    return `${all.length} messages acknowledged, ${length} accounted for, ${this.duplicates} duplicates`
  }

  private acknowledged(): Entry[] {
    return [...this.entries.values()].filter(({ isAcknowledged }) => isAcknowledged)
  }
}
