import { insertBounded } from '@apogee/base'
import type { ReadOwner } from './read-owner.ts'

/** A gap of this size contains no whole page, so it costs the device nothing. */
export const GAP_MIN = 4095
/** Bounds the waste after a wrong estimate. Beyond it, parallel reads are about as fast as merged ones. */
export const GAP_MAX: number = 128 << 10
/** The time of a small read is the disk's latency, and that of a large one gives its bandwidth. */
const SMALL_BYTES_MAX = 16 << 10
const LARGE_BYTES_MIN = 64 << 10
/** The bandwidth of a cloud volume or a gigabit link, which is assumed until it is measured. */
const ASSUMED_BYTES_PER_MS = 125_000
/** A throttled volume stalls once every few hundred reads, and the mean must include those stalls. */
const SAMPLES_MAX = 256
/** A mean drops one sample per this many reads of the other size, so that it is eventually measured again. */
const AGING_READS = 32
const OWNERS_MAX = 4096

/** Null where it is not measured. */
export interface DiskSpeed {
  readonly latencyMs: number | null
  readonly bytesPerMs: number | null
}

/** Returns the largest gap between two ranges that is cheaper to read than to skip with a second read. */
export function gapWorthReading({ bytesPerMs, latencyMs }: DiskSpeed): number {
  const bytes = Math.floor((latencyMs ?? 0) * (bytesPerMs ?? ASSUMED_BYTES_PER_MS))
  return Math.min(Math.max(bytes, GAP_MIN), GAP_MAX)
}

class Mean {
  private value = 0
  private samples = 0

  get current(): number | null {
    return this.samples > 0 ? this.value : null
  }

  add(sample: number): void {
    this.samples = Math.min(this.samples + 1, SAMPLES_MAX)
    this.value += (sample - this.value) / this.samples
  }

  age(): void {
    this.samples = Math.max(0, this.samples - 1 / AGING_READS)
  }
}

class MeasuredSpeed implements DiskSpeed {
  readonly smallMs = new Mean()
  readonly largeMsPerByte = new Mean()

  get latencyMs(): number | null {
    return this.smallMs.current
  }

  get bytesPerMs(): number | null {
    const msPerByte = this.largeMsPerByte.current
    return msPerByte === null || msPerByte === 0 ? null : 1 / msPerByte
  }
}

const UNKNOWN: DiskSpeed = { latencyMs: null, bytesPerMs: null }

/**
 * Measures the disk from ordinary reads. Each owner has its own figures, because an owner whose records are in the page
 * cache would make the device look faster to the others.
 */
export class ReadCosts {
  private readonly speeds = new Map<string, MeasuredSpeed>()

  speedOf({ name }: ReadOwner): DiskSpeed {
    return this.speeds.get(name) ?? UNKNOWN
  }

  /** `costMs` is the duration of a read, divided by the number of reads that ran at the same time. */
  note({ name }: ReadOwner, bytes: number, costMs: number): void {
    const { speeds } = this
    const speed = speeds.get(name) ?? insertBounded(speeds, name, new MeasuredSpeed(), OWNERS_MAX)
    if (bytes <= SMALL_BYTES_MAX) {
      speed.smallMs.add(costMs)
      speed.largeMsPerByte.age()
    } else if (bytes >= LARGE_BYTES_MIN) {
      speed.largeMsPerByte.add(costMs / bytes)
      speed.smallMs.age()
    }
  }
}
