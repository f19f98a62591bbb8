import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { testSeed } from '@apogee/base/testing'
import { ManualClock } from '@apogee/env/testing'
import { LevelClock } from './level-clock.ts'

const SEED = testSeed(71_300)
const MINUTE = 60_000
const YEAR = 365 * 24 * 60 * MINUTE
/** How often the delivery looks at least. */
const POLL_MS = 1000

/** A level whose entries are stored at some times, and whose clock is set at others, both in passed time. */
function waits(
  delayMs: number,
  stored: readonly number[],
  set: ReadonlyMap<number, number>,
): number[] {
  const clock = new ManualClock()
  const level = new LevelClock(clock, delayMs)
  const entries: { deliver: number; at: number }[] = []
  const waited: number[] = []
  const end = Math.max(...stored) + 3 * delayMs
  for (let at = 0; at <= end && waited.length < stored.length; at += POLL_MS / 4) {
    clock.advance(at - clock.monotonicMs())
    clock.jump(set.get(at) ?? 0)
    for (const time of stored) {
      if (time === at) entries.push({ deliver: clock.wallMs() + delayMs, at })
    }
    if (at % POLL_MS !== 0) continue
    level.detectClockJump(waited.length, entries.length)
    while (waited.length < entries.length) {
      const { at: storedAt, deliver } = entries[waited.length]!
      if (level.waitMs(waited.length, deliver) > 0) break
      waited.push(at - storedAt)
    }
    if (waited.length === entries.length) level.reset()
  }
  return waited
}

for (const [what, ms] of [
  ['2 s', 2000],
  ['a minute', MINUTE],
  ['a year', YEAR],
] as const) {
  for (const sign of [-1, 1]) {
    test(`a clock that is set ${sign < 0 ? 'back' : 'ahead'} by ${what} changes no delay`, () => {
      const delayMs = 5 * MINUTE
      const stored = [0, 30_000, 59_000, 61_000, 90_000, 200_000, 400_000]
      const waited = waits(delayMs, stored, new Map([[60_000, sign * ms]]))
      const isRight = waited.every((wait) => wait >= delayMs && wait <= delayMs + POLL_MS)
      ok(isRight && waited.length === stored.length, JSON.stringify(waited))
    })
  }
}

test('whenever the clock is set, messages wait for their delay', () => {
  const prng = new Prng(SEED)
  for (let run = 0; run < 200; run++) {
    const delayMs = (1 + prng.below(600)) * 1000
    const moment = (): number => prng.below(2400) * 250
    const stored = Array.from({ length: 20 }, moment).sort((a, b) => a - b)
    const steps = [2000, MINUTE, 60 * MINUTE, YEAR]
    const set = new Map(
      Array.from({ length: 1 + prng.below(3) }, () => {
        return [moment(), steps[prng.below(steps.length)]! * (prng.below(2) === 0 ? -1 : 1)]
      }),
    )
    const waited = waits(delayMs, stored, set)
    const isRight = waited.every((wait) => wait >= delayMs && wait <= delayMs + POLL_MS)
    const told = JSON.stringify({ SEED, run, delayMs, stored, set: [...set], waited })
    ok(isRight && waited.length === stored.length, told)
  }
})

test('messages of before a start with a clock that is a year behind keep their distances', () => {
  const clock = new ManualClock()
  const level = new LevelClock(clock, MINUTE)
  const now = clock.wallMs() + YEAR
  const deliver = [now + 20_000, now + 30_000, now + 50_000]
  const waited: number[] = []
  for (let at = 0; waited.length < 3 && at < 5 * MINUTE; at += POLL_MS) {
    level.detectClockJump(waited.length, 3)
    while (waited.length < 3 && level.waitMs(waited.length, deliver[waited.length]!) <= 0) {
      waited.push(at)
    }
    clock.advance(POLL_MS)
  }
  // How long they had waited before is not known: the first waits for the whole delay.
  ok(waited.join() === '60000,70000,90000', waited.join())
})
