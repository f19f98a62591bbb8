import type { ConfigFile, FileState } from '@apogee/store'
import type { TableFile } from './table-file.ts'

interface LoadedTable {
  readonly file: Pick<
    ConfigFile,
    'endRepair' | 'keepEdit' | 'outcome' | 'path' | 'reject' | 'substitute'
  >
  readonly table: Pick<TableFile, 'changed' | 'name' | 'saveSoon'>
}

/** The tables whose files were damaged at the start. They are outdated or empty until a replica repairs them. */
export class TableRepairs {
  private readonly pending = new Map<string, LoadedTable>()
  private readonly all = new Map<string, LoadedTable>()

  get isDue(): boolean {
    return this.pending.size > 0
  }

  /** The paths of the files of which no content could be used, although they exist. */
  get unusable(): string[] {
    const files = [...this.pending.values()].map(({ file }) => file)
    return files.filter(({ substitute }) => substitute === 'unusable').map(({ path }) => path)
  }

  /** Must be called for each table after its load. */
  add(loaded: LoadedTable): void {
    this.all.set(loaded.table.name, loaded)
    if (loaded.file.substitute !== undefined) this.pending.set(loaded.table.name, loaded)
  }

  /** Sets the file of a table aside, and saves the table from memory. */
  replace(name: string): void {
    const { file, table } = this.all.get(name)!
    file.reject()
    table.changed()
    void table.saveSoon()
  }

  /** Must be called before a slave's tables are merged into those of a master. */
  keepEdits(): void {
    for (const { file } of this.all.values()) file.keepEdit()
  }

  /** Returns the state in which the table's file was found at the start. */
  stateOf(name: string): FileState {
    return this.all.get(name)!.file.outcome!.state
  }

  has(name: string): boolean {
    return this.pending.has(name)
  }

  /**
   * Saves the tables, and reports them as repaired or lost. A table that cannot be saved stays pending. By default, all
   * pending tables are meant.
   */
  async end(
    isRepaired: boolean,
    names: readonly string[] = [...this.pending.keys()],
  ): Promise<void> {
    for (const name of names) {
      const loaded = this.pending.get(name)
      if (loaded === undefined) continue
      loaded.table.changed()
      if ((await loaded.table.saveSoon()) !== null) continue
      loaded.file.endRepair(isRepaired)
      this.pending.delete(name)
    }
  }
}
