import type { Steps } from '@apogee/base'

const ENTRIES_MAX = 100_000
/** Several groups of one process can share a connection, and look up their starts at the same time. */
const START_LOOKUPS_MAX = 8

/** The result of GET_MAX_OFFSET, or of SEARCH_OFFSET_BY_TIMESTAMP if there is a timestamp. */
export interface Lookup {
  readonly offset: number
  readonly timestamp: number | null
}

/** Remembers the recent offset lookups of each client (ip:port). These requests name no consumer group. */
export class OffsetLookups {
  /** The lookups since a client was told that its group has no offset, or `seeking` since it began a seek. */
  private readonly starts: RecentValues<Lookup[] | 'seeking'>
  private readonly byClient: RecentValues<number>
  private readonly answers: RecentValues<true>

  constructor(logEnd: () => number) {
    this.starts = new RecentValues(logEnd)
    this.byClient = new RecentValues(logEnd)
    this.answers = new RecentValues(logEnd)
  }

  /** Forgets the lookups that are older than every message in the log. */
  *expire(logStart: number): Steps {
    for (const values of [this.starts, this.byClient, this.answers]) yield* values.expire(logStart)
  }

  /** Called after QUERY_NOT_FOUND, when a consumer looks up its starting position. */
  expectStart(client: string, topic: string, queueId: number): void {
    const key = keyOf(client, topic, queueId)
    if (!Array.isArray(this.starts.get(key))) this.starts.set(key, [])
  }

  /** Called for GET_MIN_OFFSET. Java's lite pull consumer sends it before every seek, and no client for its start. */
  expectSeek(client: string, topic: string, queueId: number): void {
    this.starts.set(keyOf(client, topic, queueId), 'seeking')
  }

  isSeeking(client: string, topic: string, queueId: number): boolean {
    return this.starts.get(keyOf(client, topic, queueId)) === 'seeking'
  }

  record(client: string, topic: string, queueId: number, lookup: Lookup): void {
    const key = keyOf(client, topic, queueId)
    const recent = this.starts.get(key)
    if (Array.isArray(recent) && recent.push(lookup) > START_LOOKUPS_MAX) recent.shift()
    this.byClient.set(key, Math.max(lookup.offset, this.byClient.get(key) ?? 0))
    this.answers.set(`${topic}@${queueId}@${lookup.offset}`, true)
  }

  /** Returns the lookups from which a client may have taken its starting position, oldest first. */
  ofStart(client: string, topic: string, queueId: number): readonly Lookup[] {
    const recent = this.starts.get(keyOf(client, topic, queueId))
    return Array.isArray(recent) ? recent : []
  }

  /** The highest offset that a lookup has returned to a client; −1 for none. */
  highest(client: string, topic: string, queueId: number): number {
    return this.byClient.get(keyOf(client, topic, queueId)) ?? -1
  }

  hasReturned(topic: string, queueId: number, offset: number): boolean {
    return this.answers.get(`${topic}@${queueId}@${offset}`) === true
  }
}

function keyOf(client: string, topic: string, queueId: number): string {
  return `${topic}@${queueId}@${client}`
}

/** Values in the order of their last change, each with the end of the log at that time. */
class RecentValues<T> {
  private readonly entries = new Map<string, { value: T; logEnd: number }>()
  private readonly logEnd: () => number

  constructor(logEnd: () => number) {
    this.logEnd = logEnd
  }

  get(key: string): T | undefined {
    return this.entries.get(key)?.value
  }

  set(key: string, value: T): void {
    const { entries } = this
    entries.delete(key)
    if (entries.set(key, { value, logEnd: this.logEnd() }).size <= ENTRIES_MAX) return
    for (const oldest of [...entries.keys()].slice(0, ENTRIES_MAX / 10)) entries.delete(oldest)
  }

  *expire(logStart: number): Steps {
    for (const [key, { logEnd }] of this.entries) {
      if (logEnd >= logStart) return
      this.entries.delete(key)
      yield
    }
  }
}
