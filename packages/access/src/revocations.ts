import type { Steps } from '@apogee/base'
import { type Clock, runInSlices } from '@apogee/env'
import { type Caller, mayConsume } from '@apogee/remoting'

/** Whether a change has invalidated the credential of a caller, or its permission to consume `topics` as `group`. */
export type IsRevoked = (caller: Caller, group?: string, topics?: readonly string[]) => boolean

/**
 * Re-evaluates the state that outlives a request. The owner of a long poll, a registration or a lock stores the `Caller`
 * with it, and listens here. The connection stays open, because other users and permitted requests may share it.
 */
export class Revocations {
  private readonly clock: Clock
  private readonly listeners: ((isRevoked: IsRevoked) => void)[] = []
  private readonly scans: ((isRevoked: IsRevoked) => Steps)[] = []
  /** The users that have changed in this turn. Null stands for all users. */
  private changed = new Set<string | null>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  onCheck(listener: (isRevoked: IsRevoked) => void): void {
    this.listeners.push(listener)
  }

  /** Like `onCheck`, for state that grows with the number of clients. */
  onScan(scan: (isRevoked: IsRevoked) => Steps): void {
    this.scans.push(scan)
  }

  /** Calls the listeners after this turn, so that they see no intermediate state of a change with several steps. */
  check(users: Iterable<string | null> = [null]): void {
    if (this.changed.size === 0) this.clock.soon(() => this.run())
    for (const user of users) this.changed.add(user)
  }

  private run(): void {
    const { changed } = this
    this.changed = new Set()
    const isRevoked: IsRevoked = (caller, group, topics = []) =>
      (changed.has(null) || changed.has(caller.user) || changed.has(caller.signer ?? null)) &&
      !(group === undefined ? caller.isValid() : mayConsume(caller, group, topics))
    for (const listener of this.listeners) listener(isRevoked)
    for (const scan of this.scans) runInSlices(this.clock, scan(isRevoked), () => {})
  }
}
