import type { SimulatorName } from '../simulators.ts'

/** A mistake that has occurred in brokers or consensus libraries, as a change at one place in our source. */
interface SourceChange {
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

/** A bug with a seed that exposes it. */
export interface SeededBug extends SourceChange {
  readonly simulator: SimulatorName
  readonly seed: number
  /** The expected violation. The default is any. */
  readonly rule?: RegExp
}

/** A bug that the simulators rarely or never find has a test instead of a seed. */
export type PlantedBug = SeededBug | (SourceChange & { readonly test: Detector })
