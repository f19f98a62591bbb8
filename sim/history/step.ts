import type { History } from './history.ts'

export interface Step {
  readonly text: string
  /** Sampled histories draw a few kinds, and then steps of these kinds. */
  readonly kind: string
  /** A step that is not possible is left out. */
  readonly isPossible?: (history: History) => boolean
  readonly perform: (history: History) => unknown
}
