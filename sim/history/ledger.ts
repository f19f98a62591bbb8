// Records what the applications were told, and the operator's actions that limit what the servers can know.

/** `rare` has so few messages that a single damaged range can contain its first or last message. */
export const TOPICS = ['orders', 'rare'] as const

export interface Sent {
  /** `m` followed by a number. */
  readonly name: string
  readonly brokerName: string
  readonly topic: string
  isAcknowledged: boolean
  /** Retention may delete it. */
  isExpired: boolean
  /** Whether its topic was deleted. `doubtful`: the deletion may have missed this message, or may have been lost since. */
  deletion: 'none' | 'certain' | 'doubtful'
}

/**
 * - `fault`: a file was damaged, deleted, hidden or replaced by an older one.
 * - `gap`: a `fault` affected the commit log.
 * - `unmounted`: a broker has run without its commit log, which was mounted again later.
 * - `older log`: an older copy of the commit log has replaced the current one.
 * - `older offsets`: the offset table was replaced by an older one.
 * - `no config`: the config folder was deleted.
 * - `no checkpoint`: a checkpoint was deleted.
 * - `no lock`: the file `lock` was deleted, so Apache's broker may have used the store.
 * - `forgotten`: a `fault` affected a file outside the commit log that had no identical .bak file.
 * - `rollback`: a whole store was replaced by an empty or older one.
 * - `failover`: a replica or site that may have lagged took over.
 * - `promotion`: a `failover` to the other site.
 * - `replica commit`: a consumer has committed an offset at a broker that was not the master.
 * - `partitioned rewind`: a consumer has found a lower offset than it had committed, while a link was cut or before
 *   the slaves could reconnect to a restarted master.
 * - `resent`: the operator has run `standby resend`.
 * - `skipped loss`: a broker has logged messages as lost, so its consumers no longer wait for them.
 * - `reused offset`: `doctor` has reported a message as lost whose queue offset belongs to another one.
 * - `emptied`: the operator has deleted the logs of all brokers.
 * - `kill`: a server ended without saving its tables.
 * - `early retention`: the operator has shortened the retention of one broker.
 * - `short standby`: `early retention` on a standby.
 */
export type Circumstance =
  | 'fault'
  | 'gap'
  | 'older offsets'
  | 'no config'
  | 'no checkpoint'
  | 'no lock'
  | 'older log'
  | 'unmounted'
  | 'forgotten'
  | 'rollback'
  | 'failover'
  | 'promotion'
  | 'replica commit'
  | 'partitioned rewind'
  | 'resent'
  | 'skipped loss'
  | 'reused offset'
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
