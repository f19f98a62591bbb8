// Runs several test files in this process, each as a suite, and records the time of each.
import asyncHooks, { type AsyncHook } from 'node:async_hooks'
import { appendFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

export interface FileTime {
  readonly file: string
  /** Of all threads of the test process, without its child processes. */
  readonly cpuMs: number
  readonly wallMs: number
}

type TestModule = typeof import('node:test')

/** Appends one FileTime for each file to `timesFile`, as JSON Lines. */
export function runFiles(files: readonly string[], timesFile: string): void {
  const { after, before, describe, hooks } = loadTestModule()
  const imports: Promise<unknown>[] = []
  const loaded = Promise.withResolvers<void>()
  for (const file of files) {
    void describe(file, async () => {
      let stop: () => FileTime
      before(async () => {
        await loaded.promise
        stop = startStopwatch(file)
      })
      after(() => appendFileSync(timesFile, `${JSON.stringify(stop())}\n`))
      const imported = import(pathToFileURL(resolve(file)).href)
      imports.push(imported)
      await imported
    })
  }
  void Promise.allSettled(imports).then(() => {
    for (const hook of hooks) hook.disable()
    loaded.resolve()
  })
  // Without its hook, node:test reports an uncaught error without a stack. The error still fails the run.
  process.on('uncaughtExceptionMonitor', (error) => console.error(error))
  process.on('unhandledRejection', (error) => console.error(error))
}

/**
 * Loads node:test, and collects the async hooks that it creates. It follows every promise to know the suite to which a
 * `test()` call belongs. That is only needed while the files load, and is expensive for a simulation.
 */
function loadTestModule(): Pick<TestModule, 'after' | 'before' | 'describe'> & {
  hooks: readonly AsyncHook[]
} {
  const hooks: AsyncHook[] = []
  const { createHook } = asyncHooks
  asyncHooks.createHook = (callbacks) => {
    const hook = createHook(callbacks)
    hooks.push(hook)
    return hook
  }
  const { after, before, describe } = createRequire(import.meta.url)('node:test') as TestModule
  asyncHooks.createHook = createHook
  return { after, before, describe, hooks }
}

function startStopwatch(file: string): () => FileTime {
  const startMs = performance.now()
  const startUsage = process.cpuUsage()
  return () => {
    const { system, user } = process.cpuUsage(startUsage)
    return { file, cpuMs: (system + user) / 1000, wallMs: performance.now() - startMs }
  }
}
