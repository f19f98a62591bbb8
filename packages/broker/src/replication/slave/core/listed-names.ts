import type { Steps } from '@apogee/base'
import type { DataVersionFields } from '../../../versions/data-version.ts'

/**
 * Finds the names that a master has deleted from a table, by comparing its tables within one session. A name that the
 * master has never listed in the session is not among them: the master may have lost it. Without I/O.
 */
export class ListedNames {
  private readonly names = new Set<string>()
  private version: DataVersionFields | null = null

  /** Whether the master has not sent the table in this session yet. */
  get isFirst(): boolean {
    return this.version === null
  }

  /** Records a table of the master. Returns the names that its last table had, if this one is newer and lacks them. */
  *next(rows: ReadonlyMap<string, unknown>, version: DataVersionFields): Steps<string[]> {
    const isNewer = this.version !== null && version.counter > this.version.counter
    const missing: string[] = []
    // Apache's broker changes a table before its version, so a name that is missing too early counts with the next version.
    for (const name of isNewer ? this.names : []) {
      if (!rows.has(name) && this.names.delete(name)) missing.push(name)
      yield
    }
    for (const name of rows.keys()) {
      this.names.add(name)
      yield
    }
    this.version = version
    return missing
  }
}
