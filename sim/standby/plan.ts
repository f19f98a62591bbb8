import { Prng } from '@apogee/base'
import { SITE_SHAPES, type SiteShape } from './sites.ts'

export const FAULT_KINDS = ['kill', 'power-cut', 'pause', 'partition'] as const
/** The steps of a switch, by the events that brokers log. `command` is its beginning. */
export const TRIGGERS = [
  'command',
  'site_writes_stopped',
  'site_promoted',
  'site_fenced',
  'store_open',
] as const

export interface Fault {
  readonly kind: (typeof FAULT_KINDS)[number]
  readonly trigger: (typeof TRIGGERS)[number]
  readonly afterMs: number
  readonly forMs: number
  /** The old site's master, or a process of the old or the new site. */
  readonly target: 'master' | 'old' | 'new'
  readonly index: number
}

export interface Step {
  /** In `split`, the old site continues without a link to the new one. In `disaster`, it then loses power. */
  readonly kind: 'planned' | 'disaster' | 'split' | 'no switch'
  readonly faults: readonly Fault[]
}

export interface Plan {
  readonly seed: number
  readonly shapes: readonly [SiteShape, SiteShape]
  readonly steps: readonly Step[]
}

export function drawPlan(seed: number): Plan {
  const prng = new Prng(seed)
  const pick = <T>(all: readonly T[]): T => all[prng.below(all.length)]!
  const fault = (): Fault => ({
    kind: pick(FAULT_KINDS),
    trigger: pick(TRIGGERS),
    afterMs: prng.below(pick([10, 200, 1500])),
    forMs: 100 + prng.below(pick([1000, 5000, 12_000])),
    target: pick(['master', 'old', 'new', 'new']),
    index: prng.below(6),
  })
  const step = (): Step => ({
    kind: pick(['planned', 'planned', 'planned', 'disaster', 'split', 'no switch']),
    faults: Array.from({ length: prng.below(3) }, fault),
  })
  const { length } = SITE_SHAPES
  const shapes = [
    SITE_SHAPES[seed % length]!,
    SITE_SHAPES[Math.floor(seed / length) % length]!,
  ] as const
  return { seed, shapes, steps: Array.from({ length: 3 }, step) }
}
