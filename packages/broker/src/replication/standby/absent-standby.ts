import type { StandbyLag } from '@apogee/protocol'
import { LagMeter } from './lag-meter.ts'
import type { SiteDeps } from './site-deps.ts'

const SAVE_MS = 30_000

/** Remembers how far the standby had copied, so that a restarted primary knows the lag of one that is down. */
export class AbsentStandby {
  private readonly deps: SiteDeps
  private meter: LagMeter | null = null
  private saveDueMs = 0

  constructor(deps: SiteDeps) {
    this.deps = deps
  }

  /** Null once a standby has connected. The lag may be overestimated, because the saved offset may be outdated. */
  get lag(): StandbyLag | null {
    const lag = this.meter?.lag ?? null
    return lag && { ...lag, isEstimate: true }
  }

  /** `ends` are the log ends that the standbys have reported since this broker's start. */
  tick(ends: readonly number[], isMaster: boolean): void {
    const { env, siteFile, store } = this.deps
    const { standbyEnd } = siteFile.state
    if (ends.length === 0 && isMaster && standbyEnd !== undefined) {
      this.meter ??= new LagMeter(store, env.clock)
      void this.meter.measure(standbyEnd)
    } else this.meter = null
    const end = Math.max(...ends)
    if (ends.length === 0 || end === standbyEnd || env.clock.monotonicMs() < this.saveDueMs) return
    this.saveDueMs = env.clock.monotonicMs() + SAVE_MS
    // The file logs a failure, and the next interval retries.
    void siteFile.change(store.configChecksums, () => ({ standbyEnd: end })).catch(() => null)
  }
}
