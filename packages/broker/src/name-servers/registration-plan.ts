import type { DataVersionFields } from '../versions/data-version.ts'

/** Deleted topics in one request. With the longest names, they take 25 KB of the header. */
const DELETIONS_MAX = 100
/** After a table was too large for one request, it is tried again when it has shrunk to this fraction. */
const RETRY_WHOLE_AT = 0.9

/** The content of one REGISTER_BROKER request. */
export interface RegistrationPart<Topic> {
  readonly topics: readonly Topic[]
  readonly deleted: readonly string[]
  readonly version: DataVersionFields
  /** Whether `topics` is the whole table. */
  readonly isWhole: boolean
}

export interface PlanSource<Topic> {
  readonly topics: {
    readonly size: number
    readonly dataVersion: DataVersionFields
    all(): Iterator<Topic>
    select(name: string): Topic | undefined
  }
  /** Maximum number of topics in one request of a split registration. */
  partSize(): number
  /** Whether to split a large table for every NameServer. */
  alwaysSplits(): boolean
  /** A text that changes whenever the NameServer must replace all topics, for example with the broker's permission. */
  epoch(): string
}

/** One pass over a table that does not fit into a request. */
interface Pass<Topic> {
  readonly rest: Iterator<Topic>
  /** False: the NameServer only adds topics that it lacks, so a permission that an operator has removed there stays so. */
  readonly replaces: boolean
  /** The NameServer's route state after the first part; undefined until then. */
  state: string | null | undefined
  isAtEnd: boolean
}

/**
 * Decides what each registration with one NameServer contains. A table that fits into one request is registered whole. A
 * larger one is split, and its parts alternate with the topics that change meanwhile. Without I/O.
 *
 * A NameServer that does not know PARTIAL_REGISTRATION may delete the topics that a request omits, so it gets the whole
 * table for as long as one request can carry it.
 *
 * Every NameServer replaces the topics of a request only if its data version differs from that of the previous request.
 * So each part that replaces gets a unique timestamp, and the other parts repeat the last version.
 */
export class RegistrationPlan<Topic> {
  /** Whether the NameServer has received all topics since `reset`. */
  isComplete = false
  /** Whether the NameServer knows PARTIAL_REGISTRATION; null until it has been asked on this connection. */
  knowsParts: boolean | null = null
  private readonly source: PlanSource<Topic>
  private wholeMax = Number.POSITIVE_INFINITY
  private readonly changed = new Set<string>()
  private readonly deleted = new Set<string>()
  private wantsAll = true
  private pass: Pass<Topic> | null = null
  private last: { part: RegistrationPart<Topic>; pass: Pass<Topic> | null } | null = null
  /** The epoch of the last pass; null when the NameServer may have no topics. */
  private epoch: string | null = null
  /** The route state in which the NameServer had all topics. */
  private completeState: string | null = null
  private lastVersion = { key: '', uses: 0 }

  constructor(source: PlanSource<Topic>) {
    this.source = source
  }

  get isIdle(): boolean {
    return !this.hasChanges && this.pass === null
  }

  /** Whether a change is still to be sent. A pass that only repeats known topics does not count. */
  get hasChanges(): boolean {
    if (this.wantsAll || this.changed.size > 0 || this.deleted.size > 0) return true
    return this.pass?.replaces === true && !this.pass.isAtEnd
  }

  /** Whether the caller must set `knowsParts` before it calls `next`. */
  get needsProbe(): boolean {
    const { source } = this
    return (
      this.knowsParts === null && !source.alwaysSplits() && source.topics.size > source.partSize()
    )
  }

  /** Forgets what is known about the NameServer, which may run another version by now. */
  reconnected(): void {
    this.knowsParts = null
    this.wholeMax = Number.POSITIVE_INFINITY
  }

  /** Records that the last request was too large. Returns true if the plan splits it now, false if it cannot. */
  tooLarge(): boolean {
    const { isWhole, topics } = this.last!.part
    if (!isWhole || topics.length <= this.source.partSize()) return false
    this.wholeMax = topics.length * RETRY_WHOLE_AT
    this.replaceAll()
    return true
  }

  wantAll(): void {
    this.wantsAll = true
  }

  /** Starts over with a NameServer that does not list the broker, or may have missed the last request. */
  reset(): void {
    this.isComplete = false
    this.replaceAll()
  }

  /** Sends all topics again, whatever the NameServer has. */
  replaceAll(): void {
    for (const name of this.last?.part.deleted ?? []) this.deleted.add(name)
    this.wantsAll = true
    this.epoch = null
    this.pass = null
    // While the NameServer is down, the iterator of the last pass would retain every deleted topic.
    if (this.last !== null) this.last.pass = null
    this.changed.clear()
  }

  topicChanged(name: string): void {
    this.deleted.delete(name)
    this.changed.add(name)
  }

  topicDeleted(name: string): void {
    this.changed.delete(name)
    // Other NameServers learn of a deletion only from a whole table.
    if (this.fitsOneRequest) this.wantsAll = true
    if (this.deleted.size < this.source.topics.size) this.deleted.add(name)
  }

  /** Returns the next request. The caller must report its result with `accepted`, `tooLarge` or `reset`. */
  next(): RegistrationPart<Topic> {
    if (this.wantsAll && this.fitsOneRequest) return this.whole()
    const isStarting = this.wantsAll && this.beginPass()
    const hasChanged = this.changed.size > 0 || this.deleted.size > 0
    const isTurnOfChanges = hasChanged && !isStarting && this.last?.pass === this.pass
    const pass = isTurnOfChanges ? null : this.pass
    const part = pass === null ? this.changes() : this.partOf(pass)
    this.last = { part, pass }
    return part
  }

  /** Records a successful response. `state` is its ROUTE_STATE field, or null if the NameServer does not send one. */
  accepted(state: string | null, isIgnored: boolean): void {
    const { part, pass } = this.last!
    if (part.isWhole) this.isComplete = true
    if (pass === null || pass !== this.pass) return
    const isFirst = pass.state === undefined
    if (isFirst) pass.state = state
    const isKnown = isFirst && !pass.replaces && state !== null && state === this.completeState
    if (!pass.isAtEnd && !isKnown && !isIgnored) return
    this.completeState = isIgnored ? null : pass.state!
    this.isComplete = true
    this.pass = null
  }

  private get fitsOneRequest(): boolean {
    const { source } = this
    if (source.topics.size <= source.partSize()) return true
    return this.knowsParts !== true && !source.alwaysSplits() && source.topics.size <= this.wholeMax
  }

  /** Returns false if the current pass can continue instead. */
  private beginPass(): boolean {
    const epoch = this.source.epoch()
    const replaces = epoch !== this.epoch
    this.wantsAll = false
    if (!replaces && this.pass !== null) return false
    this.epoch = epoch
    this.pass = { rest: this.source.topics.all(), replaces, state: undefined, isAtEnd: false }
    return true
  }

  private whole(): RegistrationPart<Topic> {
    const { topics } = this.source
    this.wantsAll = false
    this.pass = null
    this.epoch = this.source.epoch()
    this.changed.clear()
    this.deleted.clear()
    const version = { ...this.newVersion(), timestamp: topics.dataVersion.timestamp }
    const part = { topics: take(topics.all(), topics.size), deleted: [], version, isWhole: true }
    this.last = { part, pass: null }
    return part
  }

  private partOf(pass: Pass<Topic>): RegistrationPart<Topic> {
    const size = this.source.partSize()
    const topics = take(pass.rest, size)
    pass.isAtEnd = topics.length < size
    const version = pass.replaces ? this.newVersion() : this.last!.part.version
    return { topics, deleted: [], version, isWhole: false }
  }

  private changes(): RegistrationPart<Topic> {
    const { source } = this
    const names = takeOut(this.changed, source.partSize())
    const topics = names
      .map((name) => source.topics.select(name))
      .filter((topic) => topic !== undefined)
    const deleted = takeOut(this.deleted, DELETIONS_MAX).filter(
      (name) => source.topics.select(name) === undefined,
    )
    return { topics, deleted, version: this.newVersion(), isWhole: false }
  }

  private newVersion(): DataVersionFields {
    const { counter, stateVersion, timestamp } = this.source.topics.dataVersion
    const key = `${stateVersion},${timestamp},${counter}`
    const uses = key === this.lastVersion.key ? this.lastVersion.uses + 1 : 0
    this.lastVersion = { key, uses }
    return { counter, stateVersion, timestamp: timestamp - uses }
  }
}

function take<T>(items: Iterator<T>, count: number): T[] {
  const taken: T[] = []
  while (taken.length < count) {
    const next = items.next()
    if (next.done === true) break
    taken.push(next.value)
  }
  return taken
}

function takeOut(names: Set<string>, count: number): string[] {
  const taken = take(names.values(), count)
  for (const name of taken) names.delete(name)
  return taken
}
