// While a master or a Raft group lacks a part of its commit log, consumers, timers, delay levels and transactions skip its
// messages. config/missingLog.json keeps the progress from before that, which is restored if the part returns:
//
//   {"ranges":[{"from":0,"to":1073741824}],"tables":{"consumerOffset":"<text>","delayOffset":…,"timerProgress":…},
//    "broadcasts":[["orders",0,6]],"absentBelow":1073741824}

import type { Logger } from '@apogee/base'
import { applyNow, type Disk } from '@apogee/env'
import { ConsumerOffsetSerializeWrapper, type HaStoreNote } from '@apogee/protocol'
import { type MessageStore, readWhole, type StoreDeps } from '@apogee/store'
import { decodeTable } from './tables.ts'

const TABLES = ['consumerOffset', 'delayOffset', 'timerProgress'] as const
/** The newest ranges are kept. */
const RANGES_MAX = 256
/** Limits the ranges in an HaStoreNote, which must not exceed HA_NOTE_MAX bytes. */
const NOTED_MAX = 16
/** How many damaged parts `firstRecordIn` skips, because a range that has returned can begin with damaged records. */
const DAMAGE_SKIPS_MAX = 8

export interface LogRange {
  readonly from: number
  readonly to: number
}
type QueuePosition = readonly [topic: string, queueId: number, offset: number]
type LogExtent = Pick<MessageStore, 'damageReport' | 'minPhysicalOffset'>
type NotedRanges = NonNullable<HaStoreNote['skipped']>
type QueueList = Pick<MessageStore, 'queuesOf' | 'topicNames'>
type SavedTables = Partial<Record<(typeof TABLES)[number], string>>

interface SavedFile {
  ranges: LogRange[]
  tables: SavedTables
  broadcasts?: QueuePosition[]
  absentBelow?: number
}

export interface SavedProgress extends SavedTables {
  /** For each queue, the lowest offset from which a consumer without a committed offset may have skipped. */
  readonly broadcasts: readonly QueuePosition[]
}

/** Its methods log their errors, because a broker must also start on a full disk. */
export class MissingLog {
  private onReturn: (() => void) | null = null
  private hasReturned = false
  private readonly folder: string
  private readonly path: string
  private readonly deps: { disk: Disk; log: Logger }
  private ranges: readonly LogRange[] = []
  /** See LossDeps.absence. */
  private absentBelow: number | undefined
  private readonly broadcasts = new Map<string, QueuePosition>()
  /** The saved consumer offsets; null until `hadOffset` needs them. */
  private savedOffsets: ConsumerOffsetSerializeWrapper['offsetTable'] | null = null
  /** The arguments of each `rewoundTo` call that must be repeated once this Raft member has repaired the range. */
  private readonly rewound = new Map<number, LogExtent>()

  constructor(root: string, deps: MissingLog['deps']) {
    this.folder = `${root}/config`
    this.path = `${this.folder}/missingLog.json`
    this.deps = deps
    this.attempt(() => {
      const { absentBelow, broadcasts = [], ranges } = this.read()
      this.absentBelow = absentBelow
      this.ranges = ranges.filter(({ from, to }) => from < to)
      for (const one of broadcasts) this.broadcasts.set(`${one[1]} ${one[0]}`, one)
    })
  }

  get isEmpty(): boolean {
    return this.ranges.length === 0
  }

  /** The ranges as a broker sends them to its replicas. All but the last NOTED_MAX are merged into one range. */
  get noted(): NotedRanges {
    const last = this.ranges.toSorted((a, b) => a.from - b.from)
    const first = last.splice(0, Math.max(0, last.length - NOTED_MAX))
    const pairs = last.map(({ from, to }) => [from, to] as const)
    if (first.length === 0) return pairs
    return [[first[0]!.from, Math.max(...first.map(({ to }) => to))], ...pairs]
  }

  /** Returns the store's callbacks; see LossDeps. While a replica may have a copy, readers wait instead of skipping. */
  hooks(
    mayLead: boolean,
    hasReplicas: () => boolean,
  ): Pick<StoreDeps, 'absence' | 'afterReturn' | 'beforeLoss' | 'formerStart' | 'wasSkipped'> {
    return {
      absence: {
        below: () => this.absentBelow,
        record: (logStart): void => {
          if (this.isEmpty || logStart === this.absentBelow) return
          this.absentBelow = logStart
          this.save(this.ranges)
        },
      },
      formerStart: (logStart) => this.formerStart(logStart),
      beforeLoss: (ranges: readonly LogRange[], isFinal = false): void => {
        if (isFinal || (mayLead && !hasReplicas())) this.add(ranges)
      },
      wasSkipped: (from, to) => this.overlaps({ from, to }),
      afterReturn: (): void => {
        for (const [position, store] of this.rewound) this.rewoundTo(position, store)
        this.hasReturned = mayLead && !this.isEmpty
        if (this.hasReturned) this.onReturn?.()
      },
    }
  }

  /**
   * Calls `restart` when a repair has restored a missing range. The master's services must then be restarted, because
   * `takeReturned` must run before they start.
   */
  whenReturned(restart: () => void): void {
    this.onReturn = restart
    if (this.hasReturned && !this.isEmpty) restart()
  }

  /** Whether the group had committed an offset in the queue before the loss. */
  hadOffset(group: string, topic: string, queueId: number): boolean {
    if (this.savedOffsets === null) {
      this.savedOffsets = new Map()
      this.attempt(() => {
        const text = this.read().tables.consumerOffset
        if (text !== undefined)
          this.savedOffsets = decodeTable(ConsumerOffsetSerializeWrapper, text).offsetTable
      })
    }
    return this.savedOffsets.get(`${topic}@${group}`)?.has(queueId) === true
  }

  /** Records that a broadcast consumer, or a group without a saved offset, may have skipped messages from `offset` on. */
  broadcastSkips(topic: string, queueId: number, offset: number): void {
    const key = `${queueId} ${topic}`
    if (this.isEmpty || offset >= (this.broadcasts.get(key)?.[2] ?? Infinity)) return
    this.broadcasts.set(key, [topic, queueId, offset])
    this.save(this.ranges)
  }

  /** Returns where the log would start if its files returned. Records of deletions are needed from there on. */
  formerStart(logStart: number): number {
    const latestFirst = this.ranges.toSorted((a, b) => b.to - a.to)
    return latestFirst.reduce(
      (start, { from, to }) => (to >= start ? Math.min(start, from) : start),
      logStart,
    )
  }

  add(added: readonly LogRange[]): void {
    const isNew = ({ from, to }: LogRange): boolean =>
      from < to && !this.ranges.some((one) => one.from === from && one.to >= to)
    const joined: LogRange[] = []
    for (const { from, to } of added)
      joined.push({ from: joined.at(-1)?.to === from ? joined.pop()!.from : from, to })
    if (joined.some(isNew)) this.save([...this.ranges, ...joined.filter(isNew)].slice(-RANGES_MAX))
  }

  /** Removes the ranges that have expired. */
  expire(logStart: number): void {
    const start = this.formerStart(logStart)
    const left = this.ranges.filter(({ to }) => to > start)
    if (left.length < this.ranges.length) this.save(left)
  }

  /**
   * Reduces the ranges to their overlap with `lacking`, the part of the log that the master lacks. A replica needs that
   * part for a rewind in case it is promoted. For the rest, either no consumer has skipped it, or the master has already
   * rewound the consumers, or the master still reports the range and `adopt` adds it again.
   */
  keepOnly(lacking: LogRange): void {
    const left = this.ranges
      .map(({ from, to }) => ({ from: Math.max(from, lacking.from), to: Math.min(to, lacking.to) }))
      .filter(({ from, to }) => from < to)
    if (JSON.stringify(left) !== JSON.stringify(this.ranges)) this.save(left)
  }

  /**
   * Handles a Raft leader's rewind to the log offset `position`. The missing range from that offset on is removed once this
   * member has its records too. If this member becomes the leader before then, consumers skip the range again and need
   * another rewind.
   */
  rewoundTo(position: number, store: LogExtent): void {
    let end = position
    for (const { from, to } of this.ranges.toSorted((a, b) => a.from - b.from))
      if (from <= end && end < to) end = to
    if (end === position) return
    if (lacks(store, { from: position, to: end })) {
      this.rewound.set(position, store)
      return
    }
    this.rewound.delete(position)
    const left = this.ranges.flatMap(({ from, to }) => {
      if (from >= end) return { from, to }
      return from < position ? { from, to: Math.min(to, position) } : []
    })
    this.save(left)
  }

  /**
   * Adds a range that has returned on a replica, or whose entry in missingLog.json was lost with config/. The progress from
   * before the loss is unknown, so any consumer may have skipped the range's messages.
   */
  addReturned(range: LogRange, store: QueueList): void {
    if (!this.overlaps(range)) this.saveWithoutProgress([...this.ranges, range], store)
  }

  /** Adds another replica's `noted` ranges, so that the same consumers are rewound whichever replica is the master. */
  adopt(noted: NotedRanges, store: QueueList): void {
    const added = noted
      .filter(
        ([from, to]) => from < to && !this.ranges.some((one) => one.from <= from && to <= one.to),
      )
      .map(([from, to]) => ({ from, to }))
    if (added.length > 0)
      this.saveWithoutProgress([...this.ranges, ...added].slice(-RANGES_MAX), store)
  }

  /**
   * Discards the saved progress when a replica is promoted. Consumers may already have skipped messages on the former
   * master by the time this replica saved that progress.
   */
  forgetProgress(store: QueueList): void {
    if (!this.isEmpty) this.saveWithoutProgress(this.ranges, store)
  }

  /** Calls `rewind` for each range that the log has again, and forgets the range once that has succeeded. */
  async takeReturned(
    store: MessageStore,
    rewind: (range: LogRange, saved: SavedProgress) => Promise<void>,
  ): Promise<void> {
    this.hasReturned = false
    this.rewound.clear()
    for (const range of this.ranges) {
      try {
        const from = await firstRecordIn(store, range)
        if (from === null) continue
        const broadcasts = [...this.broadcasts.values()]
        await rewind({ from, to: range.to }, { ...this.read().tables, broadcasts })
        const rest = range.from < from ? [{ from: range.from, to: from }] : []
        this.save(this.ranges.flatMap((one) => (one === range ? rest : one)))
      } catch (error) {
        this.failed(error)
      }
    }
  }

  private overlaps(range: LogRange): boolean {
    return this.ranges.some(({ from, to }) => from < range.to && range.from < to)
  }

  private saveWithoutProgress(ranges: readonly LogRange[], store: QueueList): void {
    for (const topic of store.topicNames())
      for (const id of store.queuesOf(topic)) this.broadcasts.set(`${id} ${topic}`, [topic, id, 0])
    this.save(ranges, {})
  }

  private read(): SavedFile {
    const text = this.textOf(this.path) ?? '{"ranges":[],"tables":{}}'
    return JSON.parse(text) as SavedFile
  }

  private save(ranges: readonly LogRange[], given?: SavedTables): void {
    const { folder, path } = this
    this.attempt(() => {
      const tables = given ?? (this.ranges.length > 0 ? this.read().tables : this.currentTables())
      if (ranges.length === 0) this.broadcasts.clear()
      if (ranges.length === 0 || given !== undefined) this.savedOffsets = null
      const broadcasts = [...this.broadcasts.values()]
      const { absentBelow } = this
      const chunks = [Buffer.from(JSON.stringify({ ranges, tables, broadcasts, absentBelow }))]
      const replacement = [
        { kind: 'replace', path: `${path}.tmp`, chunks },
        { kind: 'rename', path: `${path}.tmp`, to: path },
      ] as const
      const changes = ranges.length > 0 ? replacement : ([{ kind: 'remove', path }] as const)
      applyNow(this.deps.disk, [...changes, { kind: 'syncDirectory', path: folder }])
      this.ranges = ranges
    })
  }

  private currentTables(): SavedTables {
    const tables: SavedTables = {}
    for (const name of TABLES) {
      const path = `${this.folder}/${name}.json`
      const text = this.textOf(path) ?? this.textOf(`${path}.bak`)
      if (text !== undefined) tables[name] = text
    }
    return tables
  }

  private textOf(path: string): string | undefined {
    return readWhole(this.deps.disk, path, { readOnly: true })?.toString()
  }

  private attempt(task: () => void): void {
    try {
      task()
    } catch (error) {
      this.failed(error)
    }
  }

  private failed(err: unknown): void {
    this.deps.log.warn(
      { event: 'missing_log_file_failed', path: this.path, err },
      'The progress from before the loss of commit log files could not be saved or restored; if the files return, skipped messages stay skipped',
    )
  }
}

function lacks(store: LogExtent, range: LogRange): boolean {
  if (range.from < store.minPhysicalOffset) return true
  return store.damageReport.open.some(
    ({ from = 0, kind, to = 0 }) => kind !== 'queue' && from < range.to && range.from < to,
  )
}

/** Resolves to the offset of the first intact record in the range. Rejects with a DiskError. */
async function firstRecordIn(store: MessageStore, range: LogRange): Promise<number | null> {
  let from = Math.max(range.from, store.minPhysicalOffset)
  for (let skips = 0; from < range.to && skips <= DAMAGE_SKIPS_MAX; skips++) {
    const damage = store.damageReport.open.find(
      (one) => one.kind !== 'queue' && (one.from ?? 0) <= from && from < (one.to ?? 0),
    )
    const piece = damage === undefined ? await store.readPiece(from, range.to) : null
    if (piece !== null && piece.bytes.length > 0) return from
    from = damage?.to ?? piece!.from
  }
  return null
}
