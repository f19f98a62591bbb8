import { AgingCache } from '@apogee/base'
import type { Clock } from './ports.ts'

const IDLE_MS = 120_000

/** A bounded cache that drops an entry after `idleMs` to twice `idleMs` without use. It has no timer while it is empty. */
export class IdleCache<K, V> extends AgingCache<K, V> {
  private readonly clock: Pick<Clock, 'after'>
  private readonly idleMs: number
  private isScheduled = false

  constructor(clock: Pick<Clock, 'after'>, sizeMax: () => number, idleMs: number = IDLE_MS) {
    super(sizeMax)
    this.clock = clock
    this.idleMs = idleMs
  }

  override set(key: K, value: V): V {
    if (!this.isScheduled) this.schedule()
    return super.set(key, value)
  }

  private schedule(): void {
    this.isScheduled = true
    this.clock.after(this.idleMs, () => {
      this.isScheduled = false
      this.age()
      if (this.size > 0) this.schedule()
    })
  }
}
