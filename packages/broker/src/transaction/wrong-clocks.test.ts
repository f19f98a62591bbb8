import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import { ResponseCode } from '@apogee/protocol'
import { transactionScene } from '../testing/transactions.ts'

const SEED = testSeed(71_500)
const MINUTE = 60_000
const YEAR = 365 * 24 * 60 * MINUTE
const ROUND_MS = 30_000

for (const [what, ms] of [
  ['a minute behind', -MINUTE],
  ['a year behind', -YEAR],
  ['a year ahead', YEAR],
] as const) {
  test(`transactions of a producer whose clock is ${what} are ended, and asked about`, async () => {
    const { producer, texts, world } = await transactionScene(SEED)
    producer.clockErrorMs = ms
    await producer.beat()
    const immunity: [string, string] = ['CHECK_IMMUNITY_TIME_IN_SECONDS', '20']
    const ended = await producer.prepared('pay', 'ended', [immunity])
    equal((await producer.end(ended, 'commit')).code, ResponseCode.SUCCESS)
    await producer.prepared('pay', 'asked')
    await world.pass(ROUND_MS + 7000)
    await world.stop()
    await world.start()
    await producer.beat()
    await world.pass(2 * ROUND_MS)
    const last = producer.checks.at(-1)!
    equal((await producer.end(last, 'commit', { fromTransactionCheck: true })).code, 0)
    deepEqual(await texts('pay'), ['ended', 'asked'])
  })
}

test('a clock of the broker that is set back by a year keeps no producer from being asked', async () => {
  const { producer, world } = await transactionScene(SEED)
  await producer.beat()
  await producer.prepared('pay', 'one')
  world.host.jumpWall(-YEAR)
  await producer.beat()
  await world.pass(2 * ROUND_MS)
  equal(producer.checks[0]?.id, 'one')
})
