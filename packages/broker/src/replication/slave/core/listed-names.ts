import type { DataVersionFields } from '../../../versions/data-version.ts'

/**
 * Finds the names that a master has deleted from a table, by comparing its tables within one session. A name that the
 * master has never listed in the session is not among them: the master may have lost it. Without I/O.
 */
export class ListedNames {
  private names: ReadonlySet<string> = new Set()
  private version: DataVersionFields | null = null

  /** Whether the master has not sent the table in this session yet. */
  get isFirst(): boolean {
    return this.version === null
  }

  /** Records a table of the master. Returns the names that its last table had, if this one is newer and lacks them. */
  next(rows: ReadonlyMap<string, unknown>, version: DataVersionFields): string[] {
    const isNewer = this.version !== null && version.counter > this.version.counter
    const missing = [...this.names].filter((name) => !rows.has(name))
    // Apache's broker changes a table before its version, so a name that is missing too early counts with the next version.
    this.names = new Set([...rows.keys(), ...(isNewer ? [] : missing)])
    this.version = version
    return isNewer ? missing : []
  }
}
