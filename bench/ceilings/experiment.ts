// A ceiling is the throughput of Apogee without some required work, and so bounds any optimization of that work.
import { withNodeOptions } from '../candidates/node-options.ts'

export type Experiment = 'no-sync' | 'no-checksum' | 'no-write' | 'bare-hash'

/** The candidate name of a ceiling in the samples. */
export const CEILING = 'ceiling'
export const WITHOUT_INDEX = { messageIndexEnable: false } as const

/** Applies an experiment to the Node.js processes that `start` starts. */
export function withExperiment<T>(name: Experiment, start: () => Promise<T>): Promise<T> {
  return withNodeOptions(`--import=${import.meta.resolve('./preload.ts')}?${name}`, start)
}
