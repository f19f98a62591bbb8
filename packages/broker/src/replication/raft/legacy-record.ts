import type { ControlLog } from './control-log.ts'

/**
 * A control record with a whole table, for members of a Raft group whose version does not know the records of single
 * changes. The master writes it only while the group has such a member, so only during a rolling upgrade.
 */
export class LegacyRecord {
  private readonly log: ControlLog
  private readonly kind: string
  private readonly encode: () => string
  /** Whether the log has records that such a member has not understood, behind the last record of this kind. */
  private isStale = false

  constructor(log: ControlLog, kind: string, encode: () => string) {
    this.log = log
    this.kind = kind
    this.encode = encode
  }

  /** Must be called after each change that the master has written, and after each snapshot of the table. */
  changed(): void {
    this.isStale = true
    this.flush()
  }

  /** Must be called regularly, because a member of an earlier version can connect at any time. */
  flush(): void {
    if (!this.isStale || !this.log.hasLegacyMember()) return
    this.isStale = false
    this.log.writeLegacy(this.kind, this.encode())
  }
}
