import type { History } from './history.ts'

export interface Step {
  readonly text: string
  /** Sampled histories draw a few kinds, and then steps of these kinds. */
  readonly kind: string
  /** The step is skipped if this returns false. */
  readonly isPossible?: (history: History) => boolean
  readonly perform: (history: History) => unknown
}
