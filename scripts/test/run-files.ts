// Runs several test files in this process, each as a suite, and records the time of each.
import asyncHooks, { type AsyncHook } from 'node:async_hooks'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { startStopwatch } from './times.ts'

type TestModule = typeof import('node:test')

/** Appends one FileTime for each file to `timesFile`, as JSON Lines. */
export function runFiles(files: readonly string[], timesFile: string): void {
  const { after, before, describe, hooks } = loadTestModule()
  const imports: Promise<unknown>[] = []
  const loaded = Promise.withResolvers<void>()
  for (const file of files) {
    void describe(file, async () => {
      let stop: () => void
      before(async () => {
        await loaded.promise
        stop = startStopwatch(file, timesFile)
      })
      after(() => {
        // Child processes count only after their exit, which can follow the last test.
        if (files.length === 1) process.on('exit', stop)
        else stop()
      })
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
