import type { Shape } from '../plan.ts'

/** A mistake that has occurred in brokers or consensus libraries, as a change at one place in our source. */
export interface SourceChange {
  readonly name: string
  readonly what: string
  /** End of the module's path. */
  readonly file: string
  readonly find: string
  readonly replace: string
}

/** A deterministic test that passes normally, and fails when the bug is planted. */
export interface Detector {
  /** Path from the root of the repository. */
  readonly file: string
  /** Full name of a top-level test. */
  readonly name: string
  /** The expected error, for a test that is too slow to run a second time without the bug. */
  readonly error?: RegExp
}

/** A bug with the seed of the cluster simulator that shows it, or with a test if the simulator rarely finds it. */
export type PlantedBug = SourceChange & {
  /** The shape of the clusters in which the mistake can show. */
  readonly shape: Shape
} & ({ readonly seed: number } | { readonly test: Detector })
