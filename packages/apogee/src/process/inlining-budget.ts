import { flushCompileCache } from 'node:module'

/** In bytes of bytecode. V8's defaults are 920 per optimized function, and about 30 for functions that do not count. */
const FLAGS = [
  '--max-inlined-bytecode-size-cumulative=4000',
  '--max-inlined-bytecode-size-small=100',
]

/**
 * Lets V8 inline the many small functions of the message path. Call it after startup, and only in a process that Apogee
 * owns: flags are global, and V8 rejects cached code that was compiled under other flags.
 */
export async function raiseInliningBudget(): Promise<void> {
  const { setFlagsFromString } = await import('node:v8')
  flushCompileCache()
  for (const flag of FLAGS) setFlagsFromString(flag)
}
