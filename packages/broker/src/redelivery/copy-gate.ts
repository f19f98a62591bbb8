import type { Clock } from '@apogee/env'

/** Lets MasterServices pause the copies of a service, and wait for those in flight. */
export class CopyGate {
  /** Monotonic times. */
  closedUntilMs = 0
  copiedMs: number = Number.NEGATIVE_INFINITY
  /** Whether the service's progress does not yet cover a copy that it has begun. */
  readonly isBusy: () => boolean
  private readonly clock: Clock

  constructor(clock: Clock, isBusy: () => boolean) {
    this.clock = clock
    this.isBusy = isBusy
  }

  /** The service must ask before each copy, and ask again later if the gate is closed. */
  get isClosed(): boolean {
    return this.closedUntilMs > 0 && this.clock.monotonicMs() < this.closedUntilMs
  }

  /** Called for each copy. */
  copied(): void {
    this.copiedMs = this.clock.monotonicMs()
  }
}
