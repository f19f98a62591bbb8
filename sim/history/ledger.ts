// The record of what applications were told, and of what the operator did that limits the servers' knowledge.

/** `rare` has so few messages that one damaged place can hold the first or the last of them. */
export const TOPICS = ['orders', 'rare'] as const

export interface Sent {
  /** `m` and a number. */
  readonly name: string
  readonly brokerName: string
  readonly topic: string
  isAcknowledged: boolean
  /** Retention may delete it. */
  isExpired: boolean
  /** Its topic was deleted. `doubtful`: the operator has since given up a store that knew of the deletion. */
  deletion: 'none' | 'certain' | 'doubtful'
}

/**
 * - `fault`: a file was damaged, deleted, hidden or replaced by an older one.
 * - `gap`: such a file was a part of the commit log.
 * - `unmounted`: a broker has run without its commit log, which has returned later.
 * - `older log`: an older copy of the commit log has replaced the current one.
 * - `older offsets`, `no config`: the offset table was replaced by an older one, and the folder of the tables was deleted.
 * - `forgotten`: such a file was another one, and had no equal copy beside it.
 * - `rollback`: a whole store was replaced by an empty or older one.
 * - `failover`: a replica or site took over that may have lagged.
 * - `promotion`: that was a site.
 * - `replica commit`: a consumer has committed an offset at a broker that was not the master.
 * - `emptied`: the operator has deleted the logs of all brokers.
 * - `kill`: a server ended without saving its tables.
 * - `early retention`: the operator has shortened the retention of one broker.
 * - `short standby`: that broker was a standby.
 */
export type Circumstance =
  | 'fault'
  | 'gap'
  | 'older offsets'
  | 'no config'
  | 'older log'
  | 'unmounted'
  | 'forgotten'
  | 'rollback'
  | 'failover'
  | 'promotion'
  | 'replica commit'
  | 'emptied'
  | 'kill'
  | 'early retention'
  | 'short standby'

export class Ledger {
  readonly messages: Map<string, Sent> = new Map()
  readonly circumstances: Set<Circumstance> = new Set()

  /** The messages that must not be lost. */
  get protectedMessages(): Sent[] {
    return [...this.messages.values()].filter(
      ({ deletion, isAcknowledged, isExpired }) =>
        isAcknowledged && !isExpired && deletion === 'none',
    )
  }

  add(message: Pick<Sent, 'brokerName' | 'topic'>): Sent {
    const name = `m${this.messages.size + 1}`
    const sent: Sent = {
      ...message,
      name,
      isAcknowledged: false,
      isExpired: false,
      deletion: 'none',
    }
    this.messages.set(name, sent)
    return sent
  }

  note(...circumstances: Circumstance[]): void {
    for (const one of circumstances) this.circumstances.add(one)
    if (
      !circumstances.some((one) => one === 'rollback' || one === 'failover' || one === 'forgotten')
    )
      return
    for (const message of this.messages.values())
      if (message.deletion === 'certain') message.deletion = 'doubtful'
  }

  has(...any: Circumstance[]): boolean {
    return any.some((one) => this.circumstances.has(one))
  }

  /** `known`: the messages that the broker had. An operator may resend the others later. */
  topicDeleted(brokerName: string, topic: string, known: ReadonlySet<string>): void {
    for (const message of this.messages.values()) {
      if (
        message.brokerName === brokerName &&
        message.topic === topic &&
        message.deletion === 'none'
      )
        message.deletion = known.has(message.name) ? 'certain' : 'doubtful'
    }
  }

  expireAll(): void {
    for (const message of this.messages.values()) message.isExpired = true
  }
}
