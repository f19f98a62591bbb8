import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '@apogee/env/testing'
import { UnreadableRecords, UnreadableWait } from './unreadable-records.ts'

const FIRST_MS = 60_000
const MINUTE_MS = 60_000

function errorOf(code: string): Error {
  return Object.assign(new Error(code), { code })
}

const EIO: Error = errorOf('EIO')

class Scene {
  readonly clock: ManualClock = new ManualClock()
  isReadable = true
  readonly wait: UnreadableWait = new UnreadableWait(
    { clock: this.clock, store: { isLogReadable: () => Promise.resolve(this.isReadable) } },
    FIRST_MS,
  )

  /** Lets a record fail every second. Returns after how many seconds it is given up; −1 if it never is. */
  async failsFor(record: number, seconds: number, error: Error = EIO): Promise<number> {
    for (let i = 0; i <= seconds; i++) {
      if (await this.wait.isLost(record, error)) return i
      this.clock.advance(1000)
    }
    return -1
  }
}

test('records that follow a lost one have a shorter time, but each its own', async () => {
  const scene = new Scene()
  equal(await scene.failsFor(0, 100), 60)
  equal(await scene.failsFor(1, 100), 10)
  equal(await scene.failsFor(2, 9), -1)
  equal(await scene.failsFor(3, 100), 10)
})

test('a record has the whole time when one was read since the last loss, or long after it', async () => {
  const scene = new Scene()
  equal(await scene.failsFor(0, 100), 60)
  scene.wait.wasRead()
  equal(await scene.failsFor(1, 100), 60)
  scene.clock.advance(FIRST_MS)
  equal(await scene.failsFor(2, 100), 60)
})

test('a failure before the last success does not count', async () => {
  const scene = new Scene()
  equal(await scene.failsFor(0, 50), -1)
  scene.wait.wasRead()
  equal(await scene.failsFor(0, 50), -1)
})

test('errors of opening a file start the time anew', async () => {
  const scene = new Scene()
  equal(await scene.failsFor(0, 50), -1)
  equal(await scene.failsFor(0, 100, errorOf('EMFILE')), -1)
  equal(await scene.failsFor(0, 100), 60)
})

test('no record is lost while the disk gives back nothing at all', async () => {
  const scene = new Scene()
  scene.isReadable = false
  equal(await scene.failsFor(0, 1000), -1)
  scene.isReadable = true
  equal((await scene.failsFor(0, 100)) > 0, true)
})

test('two failures of a waiting message that are far apart do not make it lost', () => {
  const clock = new ManualClock()
  const unread = new UnreadableRecords(clock)
  unread.failed(7, EIO)
  clock.advance(60 * MINUTE_MS)
  unread.failed(7, EIO)
  equal(unread.isLost(7), false)
  for (let i = 0; i < 60; i++) {
    clock.advance(10_000)
    equal(unread.isLost(7), false)
    unread.failed(7, EIO)
  }
  equal(unread.isLost(7), true)
  clock.advance(60 * MINUTE_MS)
  unread.failed(7, EIO)
  equal(unread.isLost(7), true)
})
