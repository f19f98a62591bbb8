export const DAMAGE_KINDS = ['record', 'log_file', 'queue', 'index', 'table', 'raft_state'] as const
export type DamageKind = (typeof DAMAGE_KINDS)[number]

/** The messages of one queue with the offsets [from, to). */
export interface LostMessages {
  readonly topic: string
  readonly queueId: number
  readonly from: number
  readonly to: number
}

export interface Damage {
  readonly kind: DamageKind
  /** The path of the damaged or missing file. */
  readonly file: string
  /** For a record or a log file, the commit log offsets [from, to). For a queue, its offsets. Absent for a whole file. */
  readonly from?: number
  readonly to?: number
}

export interface OpenDamage extends Damage {
  /** Whether no intact copy was found. The store keeps looking for one. */
  readonly isLost: boolean
  /** The messages that cannot be delivered, as far as the consume queues name them. */
  readonly messages: readonly LostMessages[]
}

/** Further damage is counted, but not listed. */
const LISTED_MAX = 1000
const REPAIRS_MAX = 10

/**
 * Collects the damage that any part of a broker has found since the start, for metrics and diagnosis. The finder logs the
 * damage and repairs it. A damage is identified by its kind, file and `from`, and counts once while it is open.
 */
export class DamageReport {
  readonly foundByKind: Record<DamageKind, number> = zeroCounts()
  readonly repairedByKind: Record<DamageKind, number> = zeroCounts()
  /** The number of times that damage was found while the list was full. */
  unlisted = 0
  /** The latest repairs, newest first. */
  readonly latestRepairs: Damage[] = []
  /** An operator has deleted the log below this offset, and its queues. That is not a loss, but replicas may restore it. */
  emptiedBelow = 0
  private readonly listed = new Map<string, OpenDamage>()

  /** The damage that is not repaired, oldest first. */
  get open(): OpenDamage[] {
    return [...this.listed.values()]
  }

  /** A message counts once, although two ranges may list it. */
  get lostMessages(): number {
    const ranges = this.open.flatMap(({ messages }) => messages).sort((a, b) => a.from - b.from)
    const countedTo = new Map<string, number>()
    let count = 0
    for (const { from, queueId, to, topic } of ranges) {
      const key = `${queueId} ${topic}`
      const before = countedTo.get(key) ?? 0
      count += Math.max(0, to - Math.max(from, before))
      countedTo.set(key, Math.max(before, to))
    }
    return count
  }

  /** Returns whether the damage is new. `isCounted` is false for a new description of known damage. */
  found(damage: Damage, isCounted = true): boolean {
    const key = keyOf(damage)
    if (this.listed.has(key)) return false
    if (isCounted) this.foundByKind[damage.kind]++
    if (this.listed.size >= LISTED_MAX) this.unlisted++
    else this.listed.set(key, { ...damage, isLost: false, messages: [] })
    return true
  }

  /** Records that no intact copy exists. Returns false if that was known. */
  lost(damage: Damage, messages: readonly LostMessages[] = []): boolean {
    const key = keyOf(damage)
    if (this.isEmptied(damage)) return this.listed.delete(key)
    this.found(damage)
    const before = this.listed.get(key)
    if (before !== undefined) this.listed.set(key, { ...damage, isLost: true, messages })
    return before?.isLost !== true
  }

  /** Does nothing unless the damage is open. */
  repaired(damage: Damage): void {
    if (this.isEmptied(damage)) this.emptiedBelow = 0
    if (!this.listed.delete(keyOf(damage))) return
    this.repairedByKind[damage.kind]++
    if (this.latestRepairs.unshift(damage) > REPAIRS_MAX) this.latestRepairs.pop()
  }

  /** Drops damage that no longer matters without counting a repair, for example after retention has deleted its file. */
  forget(isObsolete: (damage: OpenDamage) => boolean): void {
    for (const [key, damage] of this.listed) if (isObsolete(damage)) this.listed.delete(key)
  }

  private isEmptied({ from = Infinity, kind }: Damage): boolean {
    return (kind === 'log_file' || kind === 'record') && from < this.emptiedBelow
  }
}

function keyOf({ file, from, kind }: Damage): string {
  return `${kind} ${from ?? ''} ${file}`
}

function zeroCounts(): Record<DamageKind, number> {
  return { record: 0, log_file: 0, queue: 0, index: 0, table: 0, raft_state: 0 }
}
