import type { Logger } from '@apogee/base'
import { type Clock, IdleCache } from '@apogee/env'
import { CallError } from '../calls/status.ts'
import { Code } from '../proto/mod.ts'

/** Shortest time between two requests for the same value. */
const ASK_GAP_MS = 500
/**
 * A value that is in use is dropped when it has been unknown for this long. NameServers that were restarted know no topic
 * until the brokers have registered again, which takes them half a minute.
 */
const FORGET_MS = 60_000

interface Entry<T> {
  value: T | undefined
  askedMs: number
  /** The time since which the value is said not to exist; Infinity while it exists. */
  unknownMs: number
  loading: Promise<T> | null
}

interface CachedTableOptions {
  /** Largest number of values. The oldest one makes room for a new one. */
  sizeMax: number
  /** A value that is older than this is asked for again when it is used. The old one serves until the answer is there. */
  refreshMs: number
}

interface CachedTableDeps<T> {
  clock: Pick<Clock, 'after' | 'monotonicMs'>
  log: Logger
  /** Asks for the value. TOPIC_NOT_FOUND says that there is none; after any other error the old value stays in use. */
  load(key: string): Promise<T>
}

/** Values that brokers and NameServers know, by name: routes of topics, and configurations of groups. */
export class CachedTable<T> {
  private readonly entries: IdleCache<string, Entry<T>>
  private readonly options: CachedTableOptions
  private readonly deps: CachedTableDeps<T>

  constructor(options: CachedTableOptions, deps: CachedTableDeps<T>) {
    this.options = options
    this.deps = deps
    this.entries = new IdleCache(deps.clock, () => options.sizeMax)
  }

  /** Returns the value if it is known, without waiting. */
  peek(key: string): T | undefined {
    const entry = this.entries.get(key)
    if (entry?.value === undefined) return undefined
    this.refreshWhenOlder(entry, key, this.options.refreshMs)
    return entry.value
  }

  /** Returns the value, and asks for it when it is not known. Rejects with the error of `load`. */
  get(key: string): Promise<T> {
    const value = this.peek(key)
    return value === undefined ? this.load(this.entry(key), key) : Promise.resolve(value)
  }

  /**
   * Returns the value as it is now, for callers that the known one does not help. Waits for the answer, unless the value
   * was asked for a moment ago. Returns the old value when nobody answers.
   */
  async latest(key: string): Promise<T> {
    const entry = this.entries.get(key)
    const old = entry?.value
    if (entry === undefined || old === undefined) return this.get(key)
    const ageMs = this.deps.clock.monotonicMs() - entry.askedMs
    if (entry.loading === null && ageMs < ASK_GAP_MS) return old
    return this.load(entry, key).catch(() => old)
  }

  /** Asks for a value again that turned out to be wrong. The old one stays in use meanwhile. */
  refresh(key: string): void {
    const entry = this.entries.get(key)
    if (entry !== undefined) this.refreshWhenOlder(entry, key, ASK_GAP_MS)
  }

  /** Replaces a known value, without postponing its next refresh. */
  replace(key: string, value: T): void {
    const entry = this.entries.get(key)
    if (entry?.value !== undefined) entry.value = value
  }

  private refreshWhenOlder(entry: Entry<T>, key: string, ageMs: number): void {
    if (entry.loading !== null) return
    if (this.deps.clock.monotonicMs() - entry.askedMs < ageMs) return
    this.load(entry, key).catch((err) => {
      this.deps.log.debug(
        { event: 'proxy_refresh_failed', key, err },
        'A cached route or setting could not be refreshed',
      )
    })
  }

  private entry(key: string): Entry<T> {
    let entry = this.entries.get(key)
    if (entry === undefined) {
      entry = { value: undefined, askedMs: 0, unknownMs: Number.POSITIVE_INFINITY, loading: null }
      this.entries.set(key, entry)
    }
    return entry
  }

  private load(entry: Entry<T>, key: string): Promise<T> {
    entry.loading ??= this.loadOnce(entry, key)
    return entry.loading
  }

  private async loadOnce(entry: Entry<T>, key: string): Promise<T> {
    entry.askedMs = this.deps.clock.monotonicMs()
    try {
      entry.value = await this.deps.load(key)
      entry.unknownMs = Number.POSITIVE_INFINITY
      return entry.value
    } catch (error) {
      if (error instanceof CallError && error.status.code === Code.TOPIC_NOT_FOUND) {
        const nowMs = this.deps.clock.monotonicMs()
        entry.unknownMs = Math.min(entry.unknownMs, nowMs)
        if (nowMs - entry.unknownMs >= FORGET_MS) entry.value = undefined
      }
      // Names that do not exist take no room: any client can make up as many as it likes.
      if (entry.value === undefined && this.entries.get(key) === entry) this.entries.delete(key)
      throw error
    } finally {
      entry.loading = null
    }
  }
}
