// A ceiling is the throughput of Apogee without some required work, and so bounds any optimization of that work.

export type Experiment = 'no-sync' | 'no-checksum' | 'no-write' | 'bare-hash'

/** The candidate name of a ceiling in the samples. */
export const CEILING = 'ceiling'
export const WITHOUT_INDEX = { messageIndexEnable: false } as const

/** Applies an experiment to the Node.js processes that `start` starts. */
export async function withExperiment<T>(name: Experiment, start: () => Promise<T>): Promise<T> {
  const before = process.env['NODE_OPTIONS'] ?? ''
  process.env['NODE_OPTIONS'] = `${before} --import=${import.meta.resolve('./preload.ts')}?${name}`
  try {
    return await start()
  } finally {
    process.env['NODE_OPTIONS'] = before
  }
}
