import type { Steps } from '@apogee/base'
import { type Clock, runInSlices } from '@apogee/env'
import { RequestCode } from '@apogee/protocol'
import type { ConsumerGroupInfo } from './consumer-group-info.ts'

/** Groups up to this size are notified of every change at once. */
const SMALL_GROUP = 64
const PAUSE_PER_MEMBER_MS = 2
/** Clients also rebalance every 20 s without a notification. */
const PAUSE_MAX_MS = 10_000

/**
 * Sends NOTIFY_CONSUMER_IDS_CHANGED to the members of changed groups. Each member then requests the list of all members,
 * so a round costs the square of the group's size. A large group therefore has a pause after each round, and one further
 * round covers all changes during the pause.
 */
export class MemberNotifier {
  private readonly clock: Clock
  private readonly groups: ReadonlyMap<string, ConsumerGroupInfo>
  private readonly due = new Set<string>()
  /** The groups in their pause, and whether each has changed since it began. */
  private readonly paused = new Map<string, boolean>()
  private isRunning = false

  constructor(clock: Clock, groups: ReadonlyMap<string, ConsumerGroupInfo>) {
    this.clock = clock
    this.groups = groups
  }

  /** Notifies the group in a later turn, once for all changes until then. */
  changed(group: string): void {
    if (this.paused.has(group)) {
      this.paused.set(group, true)
      return
    }
    this.due.add(group)
    if (this.isRunning) return
    this.isRunning = true
    const done = (): void => {
      this.isRunning = false
    }
    this.clock.soon(() => runInSlices(this.clock, this.notifyDue(), done))
  }

  private *notifyDue(): Steps {
    for (const group of this.due) {
      this.due.delete(group)
      const info = this.groups.get(group)
      if (info === undefined || info.isBroadcasting) continue
      if (info.channels.size > SMALL_GROUP) this.pause(group, info.channels.size)
      const fields = new Map([['consumerGroup', group]])
      for (const connection of info.channels.keys()) {
        connection.oneway(RequestCode.NOTIFY_CONSUMER_IDS_CHANGED, fields, null)
        yield
      }
    }
  }

  private pause(group: string, members: number): void {
    this.paused.set(group, false)
    this.clock.after(Math.min(members * PAUSE_PER_MEMBER_MS, PAUSE_MAX_MS), () => {
      const hasChanged = this.paused.get(group)
      this.paused.delete(group)
      if (hasChanged) this.changed(group)
    })
  }
}
