import type { Steps } from '@apogee/base'

/** The times of the last deletion of a group, and of the last one that also removed its offsets; 0 for never. */
export type GroupDeletion = readonly [groupMs: number, offsetsMs: number]

/**
 * Remembers which groups were deleted, for slaves that were away at that time: a group that the master merely lacks stays
 * on a slave. The times only tell deletions apart, and grow with each deletion of a name whatever the clock says. There are
 * at most `entriesMax` entries; the oldest are dropped first.
 */
export class DeletedGroups {
  /** Called after each change, because config/deletedGroups.json must then be written. */
  onChange: () => void = () => {}
  /** Counts the changes since the start. */
  changes = 0
  /** On a slave: the records that its master listed last. They must stay, or the next listing would apply them again. */
  atMaster: ReadonlyMap<string, GroupDeletion> | null = null
  private readonly entriesMax: () => number
  private readonly wallMs: () => number
  private readonly deletions = new Map<string, GroupDeletion>()

  constructor(entriesMax: () => number, wallMs: () => number) {
    this.entriesMax = entriesMax
    this.wallMs = wallMs
  }

  entries(): IterableIterator<[string, GroupDeletion]> {
    return this.deletions.entries()
  }

  has(group: string): boolean {
    return this.deletions.has(group)
  }

  /** Whether this deletion or a later one is recorded. */
  includes(group: string, deletion: GroupDeletion): boolean {
    return deletion[0] <= (this.deletions.get(group) ?? NEVER)[0]
  }

  /** Wall time at which the group was last deleted with its offsets; 0 for never. */
  offsetsDeletedMs(group: string): number {
    return (this.deletions.get(group) ?? NEVER)[1]
  }

  /** Returns the entry that records a deletion of the group at this moment. */
  next(group: string, withOffsets: boolean): GroupDeletion {
    const [groupMs, offsetsMs] = this.deletions.get(group) ?? NEVER
    const nowMs = Math.max(Math.floor(this.wallMs()), groupMs + 1)
    return [nowMs, withOffsets ? nowMs : offsetsMs]
  }

  /** Records a deletion of the master. Returns which of its parts were not known here. */
  merge(group: string, deletion: GroupDeletion): { group: boolean; offsets: boolean } {
    const [groupMs, offsetsMs] = this.deletions.get(group) ?? NEVER
    const news = { group: deletion[0] > groupMs, offsets: deletion[1] > offsetsMs }
    if (!news.group && !news.offsets) return news
    this.deletions.delete(group)
    this.deletions.set(group, [Math.max(groupMs, deletion[0]), Math.max(offsetsMs, deletion[1])])
    for (const oldest of this.deletions.keys()) {
      if (this.deletions.size <= this.entriesMax()) break
      this.deletions.delete(oldest)
    }
    this.changes++
    this.onChange()
    return news
  }

  /** Drops the deletions that neither the commit log nor the master has any longer. */
  *expire(isInLog: (group: string) => boolean): Steps {
    for (const group of this.deletions.keys()) {
      if (!isInLog(group) && !this.atMaster?.has(group)) {
        this.deletions.delete(group)
        this.changes++
        this.onChange()
      }
      yield
    }
  }

  /** Forgets all deletions, because an operator has chosen the tables of another broker. */
  clear(): void {
    this.deletions.clear()
    this.changes++
    this.onChange()
  }

  load(entries: Iterable<readonly [string, GroupDeletion]>): void {
    for (const [group, deletion] of entries) this.deletions.set(group, deletion)
  }
}

const NEVER: GroupDeletion = [0, 0]

/** Reads deletions from parsed JSON of the form `[["billing",[1700000000000,0]]]`. Skips malformed entries. */
export function groupDeletionsOf(json: unknown): [string, GroupDeletion][] {
  const isTimes = (value: unknown): boolean =>
    Array.isArray(value) && value.length === 2 && value.every(Number.isSafeInteger)
  const entries: unknown[] = Array.isArray(json) ? json : []
  return entries.filter(
    (one): one is [string, GroupDeletion] =>
      Array.isArray(one) && typeof one[0] === 'string' && isTimes(one[1]),
  )
}
