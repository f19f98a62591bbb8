// A virtual clock for the unit tests of the harness.
import { syncBuiltinESMExports } from 'node:module'
import type { TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'

/** Mocks timeouts and both clocks until the test ends. Returns a function that advances the time. */
export function mockClock(t: TestContext): (ms: number) => Promise<void> {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  t.mock.method(performance, 'now', () => Date.now())
  // Named imports of node:timers/promises see a change only after this call.
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.timers.reset()
    syncBuiltinESMExports()
  })
  return async (ms) => {
    await setImmediate()
    for (let passedMs = 0; passedMs < ms; passedMs++) {
      t.mock.timers.tick(1)
      await setImmediate()
    }
  }
}
