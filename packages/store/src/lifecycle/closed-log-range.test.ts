import { deepEqual, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { crashOptions } from '../testing/crash-workload.ts'
import {
  killed,
  makeWorld,
  recordingLogger,
  TestStore,
  testOptions,
  type World,
} from '../testing/store-fixture.ts'
import { closedLogRange } from './closed-log-range.ts'

const options = crashOptions('SYNC_FLUSH')

function rangeOf({ clock, disk }: World): { min: number; end: number } {
  return closedLogRange(testOptions(options), { clock, disk, log: recordingLogger([]) })
}

test('the log of a closed store ends where the next start finds its end, and nothing is changed', async () => {
  await seeds({ quick: 10 }).each(async (seed) => {
    for (const isClean of [true, false]) {
      const prng = new Prng(seed)
      const it = new TestStore(makeWorld(seed), options)
      it.store.open()
      for (let i = prng.below(60); i >= 0; i--) {
        it.sendAndWait({ topic: 'T', queueId: 0, body: `m${i}`.padEnd(prng.below(900)) })
        if (prng.chance(0.1)) await it.runFor(60)
      }
      throws(() => rangeOf(it.world), { code: 'STORE_LOCKED' })
      if (isClean) await it.close()
      const world = killed(it.world)
      const before = world.disk.contents()
      const range = rangeOf(world)
      deepEqual(world.disk.contents(), before)
      const again = new TestStore(world, options)
      again.store.open()
      deepEqual(range, { min: 0, end: again.store.maxPhysicalOffset })
    }
  })
})
