import { GroupTable, lazyMap, type Steps } from '@apogee/base'
import type { HaLoss } from '@apogee/protocol'
import type { ConfigText } from '@apogee/store'
import { piecewiseText, writeRows } from '../persist/table-text.ts'
import type { PersistedTable } from '../persist/tables.ts'

const BREAKS_MAX = 16
/** logBreaks.json contains this text from `apogee restore` until the first start of the broker. */
export const RESTORED_MARK = '"lockId":"restored"'

/** A start of the broker. Consumers may have read messages after `position` that this log does not have. */
export interface LogBreak {
  readonly id: number
  readonly position: number
  /** Wall time. */
  readonly atMs: number
  /**
   * `loss`: a restore, a copied store, a promoted slave or a power cut. `kill`: only the process had ended. `unknown`: an
   * empty store, or a clean one, which may be an older snapshot of the volume.
   */
  readonly kind: 'loss' | 'kill' | 'unknown'
  /** Set for the first start after `apogee restore`. */
  readonly isRestore?: true
  /**
   * Set for a resolved divergence, and when skipped messages return to the log. A committed offset beyond `position` then
   * does not prove that the group has consumed the messages before that offset.
   */
  readonly isFork?: true
  /** Set for the first term of a Raft group after all of its members may have restarted. */
  readonly isGroupStart?: true
}

/** The reading of one queue by one group. */
export class QueueReader {
  /** The id of the newest break after which the reader was seen at a valid position. Only this field is stored. */
  passed = 0
  /** This process has served the offsets from `from` to `to` without a gap; −1 before the first pull. */
  from = -1
  to = -1
}

export type ReaderRow = [topic: string, reader: string, queues: [queueId: number, passed: number][]]

/**
 * config/logBreaks.json, which Apache does not have: the breaks that must outlast a restart, and the readers that have
 * passed them. `{"lockId":"…","breaks":[{"id":1,"position":0,"atMs":1,"kind":"loss"}],"readers":[["orders","g",[[0,1]]]]}`
 */
export class LogBreaks implements PersistedTable {
  readonly name = 'logBreaks'
  onChange: () => void = () => {}
  onPass: (row: ReaderRow) => void = () => {}
  /** Oldest first. */
  all: LogBreak[] = []
  /** The break of this start; null on a slave and in a Raft group. */
  current: LogBreak | null = null
  readonly readers: GroupTable<Map<number, QueueReader>> = new GroupTable()
  /** The file id of the store's lock file, which differs in a copy of the store. */
  private lockId: string | null = null
  private readonly text = piecewiseText((emit) => this.write(emit))

  /** Makes the next `started` record a loss, also after a crash. */
  markLoss(cause: 'lost' | 'restored' = 'lost'): void {
    if (this.lockId !== 'restored') this.lockId = cause
    this.onChange()
  }

  /** Records a loss while the broker runs. */
  addLoss(position: number, atMs: number): void {
    this.started({ position, atMs, kind: 'loss' }, this.lockId, false)
    this.onChange()
  }

  /** Records the start of a Raft group. As with a single master, only the latest start is kept. */
  addGroupStart(position: number, atMs: number): void {
    const id = (this.all.at(-1)?.id ?? 0) + 1
    const start = { id, position, atMs, kind: 'unknown', isGroupStart: true } as const
    this.all = bounded([...this.all.filter(({ isGroupStart }) => isGroupStart !== true), start])
    this.onChange()
  }

  /** Records that another log, which differs from this one after `position`, is being discarded. */
  addFork(position: number, atMs: number): void {
    this.started({ position, atMs, kind: 'loss', isFork: true }, this.lockId, false)
    this.forgetServed()
    this.onChange()
  }

  /** Clears each reader's served range. A range from before a fork may have gaps, so it cannot validate a position. */
  private forgetServed(): void {
    for (const one of this.allReaders()) [one.from, one.to] = [-1, -1]
  }

  private *allReaders(): Generator<QueueReader> {
    for (const readers of this.readers.topics.values()) {
      for (const queues of readers.values()) yield* queues.values()
    }
  }

  /** Treats this start of a master as a data loss from `position` on, for consumers that keep their own offsets. */
  rewindTo(position: number): void {
    const { current } = this
    if (current === null || position >= current.position) return
    const lowered = { ...current, position, kind: 'loss', isFork: true } as const
    this.all = this.all.map((one) =>
      one === current ? lowered : { ...one, position: Math.min(one.position, position) },
    )
    this.current = lowered
    this.onChange()
  }

  /** Treats this start of a master as a data loss, because a replica or a consumer has seen different messages. */
  confirmLoss(): void {
    const { current } = this
    if (current === null || current.kind === 'loss') return
    const loss = { ...current, kind: 'loss' } as const
    // As in `started`, a loss supersedes the other kinds.
    this.all = [...this.all.filter(({ kind }) => kind === 'loss'), loss]
    this.current = loss
    this.onChange()
  }

  /** The losses, in the form in which a master sends them to its replicas. */
  get losses(): HaLoss[] {
    const losses = this.all.filter(({ kind }) => kind === 'loss')
    return losses.map(({ atMs, isFork, position }) => [position, Math.round(atMs), isFork ? 1 : 0])
  }

  /**
   * Records the losses that another replica reports at or after the log offset `from`, so that the same consumers are
   * rewound whichever replica is the master.
   */
  adopt(losses: readonly HaLoss[], from: number): void {
    for (const [position, atMs, isFork] of losses) {
      if (position < from || this.all.some((one) => Math.round(one.atMs) === atMs)) continue
      if (isFork === 1) this.addFork(position, atMs)
      else this.addLoss(position, atMs)
    }
  }

  /**
   * Records the master's forks that lie before `end`, the end of this replica's log. When skipped messages return, the
   * master rewinds its consumers and records a fork in a part of the log that its replicas have already copied. Calls
   * `before` with the position of each new fork before recording it.
   */
  adoptRewinds(losses: readonly HaLoss[], end: number, before: (position: number) => void): void {
    for (const [position, atMs, isFork] of losses) {
      const isKnown = this.all.some((one) => one.isFork === true && Math.round(one.atMs) === atMs)
      if (isFork !== 1 || position >= end || isKnown) continue
      before(position)
      this.addFork(position, atMs)
    }
  }

  /**
   * Records the forks at which a standby has discarded messages, unless this broker has a loss at or before the same
   * offset. Consumers may have read those messages from an earlier master, and only that master's store had recorded the
   * loss.
   */
  adoptForks(losses: readonly HaLoss[], logStart: number): void {
    const isCovered = (position: number): boolean =>
      this.all.some((one) => one.kind === 'loss' && one.position <= position)
    const forks = losses.filter(([position, , isFork]) => isFork === 1 && !isCovered(position))
    const last = this.all.at(-1)
    // Ignore a fork at the log start: the standby discarded its whole log, which does not show where the logs diverged.
    this.adopt(forks, logStart + 1)
    // An adopted fork replaces the break of this broker's start as the current break.
    if (this.all.at(-1) !== last && this.current !== null) this.current = this.all.at(-1)!
  }

  started(start: Omit<LogBreak, 'id'>, lockId: string | null, isMaster: boolean): void {
    const kind = this.lockId !== null && this.lockId !== lockId ? 'loss' : start.kind
    const next = { ...start, kind, id: (this.all.at(-1)?.id ?? 0) + 1 }
    if (this.lockId === 'restored') next.isRestore = true
    this.all = this.all.map((one) => ({ ...one, position: Math.min(one.position, next.position) }))
    // Nearly every store began empty. A group that a copy of it lacks must not be rewound to that beginning.
    if (kind === 'loss') this.all = this.all.filter((one) => one.kind === 'loss')
    if (this.lockId !== lockId || (isMaster && isStored(next))) this.onChange()
    this.lockId = lockId
    if (isMaster) this.current = next
    if (isMaster || kind === 'loss') this.all = bounded([...this.all, next])
  }

  /**
   * Whether a reader has not been seen at a valid position since the last fork. For a reader that is not tracked, `unknown`
   * is used as its `passed` value; without `unknown`, the result is false.
   */
  awaitsRewind(topic: string, name: string, queueId: number, unknown?: number): boolean {
    const passed = this.readers.get(topic, name)?.get(queueId)?.passed ?? unknown
    return passed !== undefined && this.all.some(({ id, isFork }) => isFork === true && passed < id)
  }

  /** Records that a reader is at a valid position. */
  pass(topic: string, name: string, queueId: number): void {
    const reader = this.readers.get(topic, name)?.get(queueId)
    if (reader === undefined) return
    if (reader.passed < this.storedId) {
      this.onChange()
      this.onPass([topic, name, [[queueId, this.storedId]]])
    }
    reader.passed = this.all.at(-1)?.id ?? 0
  }

  /** Takes over the breaks of a Raft leader, whose ids may mean other breaks than they did here. */
  replace(all: LogBreak[]): void {
    if (JSON.stringify(all) === JSON.stringify(this.all)) return
    // Members expire older breaks at different times.
    const isSameHistory = JSON.stringify(all.at(-1)) === JSON.stringify(this.all.at(-1))
    const known = new Set(this.all.map(({ atMs }) => atMs))
    this.all = all
    if (isSameHistory) return this.onChange()
    if (all.some(({ atMs, isFork }) => isFork === true && !known.has(atMs))) this.forgetServed()
    for (const one of this.allReaders()) one.passed = 0
    this.onChange()
  }

  /**
   * Drops the breaks before the start of the log, except for the newest of each kind. They all rewind to the start of a
   * queue now, and a consumer can return with a lost position at any time.
   */
  expire(logStart: number): void {
    const kindOf = ({ isFork, isRestore, kind, position }: LogBreak): string =>
      `${kind} ${isFork} ${isRestore} ${position === 0}`
    const expired = this.all.filter(({ position }) => position < logStart)
    const newest = new Map(expired.map((one) => [kindOf(one), one]))
    this.all = this.all.filter(
      (one) => one.position >= logStart || one === this.current || newest.get(kindOf(one)) === one,
    )
  }

  private get storedId(): number {
    return this.all.findLast(isStored)?.id ?? 0
  }

  *readerRows(): Generator<ReaderRow> {
    const { storedId } = this
    for (const [topic, readers] of this.readers.topics) {
      for (const [name, queues] of readers)
        yield [topic, name, [...queues].map(([id, { passed }]) => [id, Math.min(passed, storedId)])]
    }
  }

  encode(): string {
    return this.text.encode()
  }

  encodeInSteps(): Steps<ConfigText> {
    return this.text.encodeInSteps()
  }

  private *write(emit: (piece: string) => void): Steps {
    const { lockId } = this
    const head = JSON.stringify({ lockId, breaks: this.all.filter(isStored), readers: [] })
    const rows = lazyMap(this.readerRows(), (row) => JSON.stringify(row))
    yield* writeRows(head.slice(0, -2), rows, () => ']}', emit)
  }

  decode(text: string): void {
    const file = JSON.parse(text) as {
      lockId: string | null
      breaks: LogBreak[]
      readers: ReaderRow[]
    }
    this.lockId = file.lockId
    this.all = [...file.breaks]
    this.loadReaders(file.readers)
  }

  loadReaders(all: readonly ReaderRow[]): void {
    for (const [topic, name, rows] of all) {
      const queues = this.readers.get(topic, name) ?? this.readers.set(topic, name, new Map())
      for (const [queueId, passed] of rows) {
        const reader = queues.get(queueId) ?? new QueueReader()
        reader.passed = Math.max(reader.passed, passed)
        queues.set(queueId, reader)
      }
    }
  }
}

function isStored({ isGroupStart, kind, position }: LogBreak): boolean {
  return kind === 'loss' || position === 0 || isGroupStart === true
}

/** Merges the two oldest breaks if there are too many, so that a reader from before both is still rewound far enough. */
function bounded(all: LogBreak[]): LogBreak[] {
  if (all.length <= BREAKS_MAX) return all
  const [oldest, next, ...rest] = all as [LogBreak, LogBreak, ...LogBreak[]]
  const fork = oldest.isFork === true ? { isFork: oldest.isFork } : {}
  return [{ ...next, ...fork, position: oldest.position }, ...rest]
}
