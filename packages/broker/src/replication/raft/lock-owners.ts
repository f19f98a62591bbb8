import { insert } from '@apogee/base'

/** The client id of each owner, by group and queue; a queue is `topic@brokerName@queueId`. */
type Owners = Map<string, Map<string, string>>

/**
 * The clients that hold locks of queues according to the log of a Raft group, saved in config/queueLocks.json. There are at
 * most as many as the master gives. Java: none; there, a new master knows no locks.
 */
export class LockOwners {
  /** Called on every change, because config/queueLocks.json must then be written. */
  onChange: () => void = () => {}
  private readonly owners: Owners = new Map()

  /** Notes the new owner of some queues; null: the queues are free. */
  set(group: string, queues: Iterable<string>, clientId: string | null): void {
    const owners = this.owners.get(group) ?? insert(this.owners, group, new Map())
    for (const queue of queues) {
      if (clientId === null) owners.delete(queue)
      else owners.set(queue, clientId)
    }
    if (owners.size === 0) this.owners.delete(group)
    this.onChange()
  }

  clear(): void {
    if (this.owners.size === 0) return
    this.owners.clear()
    this.onChange()
  }

  /** The owners of each group. */
  all(): ReadonlyMap<string, ReadonlyMap<string, string>> {
    return this.owners
  }
}
