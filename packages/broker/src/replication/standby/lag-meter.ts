import type { Clock } from '@apogee/env'
import type { HaLogPart, StandbyLag } from '@apogee/protocol'
import { type MessageStore, readForCopy } from '@apogee/store'
import { countPart } from '../log-part.ts'
import { CONTACT_MS } from './site-peers.ts'

/** Reads of 256 KiB for one measurement. The next one continues the count if the standby has not moved. */
const WINDOWS_MAX = 4

/** Returns the worst case once a measurement is outdated: the standby has copied nothing since. */
export function agedLag(lag: StandbyLag, ageMs: number): StandbyLag {
  if (ageMs < CONTACT_MS) return lag
  return { ms: Math.round(lag.ms + ageMs), messages: null, isEstimate: false }
}

/** Measures one standby's lag in the master's log, so that it is also known after an election or a restart. */
export class LagMeter {
  private readonly store: MessageStore
  private readonly clock: Clock
  private part: HaLogPart | null = null
  private counting: Promise<void> | null = null
  private countingSinceMs = 0
  private counted: StandbyLag | null = null

  constructor(store: MessageStore, clock: Clock) {
    this.store = store
    this.clock = clock
  }

  /** Null before the first measurement. It grows while a measurement waits for the disk. */
  get lag(): StandbyLag | null {
    if (this.counted === null || this.counting === null) return this.counted
    return agedLag(this.counted, this.clock.monotonicMs() - this.countingSinceMs)
  }

  measure(standbyEnd: number): Promise<void> {
    this.counting ??= this.count(standbyEnd).finally(() => {
      this.counting = null
    })
    return this.counting
  }

  private async count(from: number): Promise<void> {
    const { commitLog, replication } = this.store
    const { fileSize, minOffset } = replication
    const read: typeof replication.read = (...args) => readForCopy(replication, ...args)
    const log = { fileSize, minOffset, read, written: commitLog.confirmed }
    this.countingSinceMs = this.clock.monotonicMs()
    const part = await countPart(log, from, this.part, WINDOWS_MAX)
    const { countedTo, end, firstMs, messages } = part
    const start = Math.max(from, minOffset)
    const isEstimate = countedTo < end
    this.part = part
    // An uncounted backlog must not look like none.
    if (isEstimate && messages === 0) this.counted = null
    else {
      this.counted = {
        ms: messages === 0 ? 0 : Math.max(0, Math.round(this.clock.wallMs() - firstMs)),
        messages: isEstimate
          ? Math.round((messages * (end - start)) / Math.max(1, countedTo - start))
          : messages,
        isEstimate,
      }
    }
  }
}
