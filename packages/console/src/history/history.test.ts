import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ConsoleWorld } from '../testing/console-world.ts'
import { SeriesTable, SLOT_MS, SLOTS } from './series-table.ts'

type Series = (number | null)[]
type Sampled = { timesMs: number[]; lag: Series; queues: Record<string, Series> }

test('a table keeps one hour, leaves gaps, and has a limit of series', () => {
  const table = new SeriesTable(2)
  table.add(0, new Map(Object.entries({ a: 1, b: 2, c: 3 })), true)
  table.add(2, new Map(Object.entries({ a: 0, b: null, c: 3 })), true)
  deepEqual(Object.fromEntries(table.readAll([0, 1, 2, 3])), {
    a: [1, null, 0, null],
    b: [2, null, null, null],
  })
  table.add(SLOTS + 1, new Map([['a', 7]]), false)
  deepEqual(Object.fromEntries(table.readAll([1, 2, SLOTS, SLOTS + 1])), { a: [null, 0, null, 7] })
})

test('the history has the lag of a group and its queues, a gap while the broker is away, and none of an earlier group', async () => {
  const world = await ConsoleWorld.open(26_030, false)
  const { groups, offsets } = world.admin
  const begin = async (): Promise<void> => {
    await world.settle(groups.create('mail'))
    for (const queue of await world.settle(offsets.queues('orders')))
      await world.settle(offsets.commit('mail', queue, 0))
  }
  const history = async (): Promise<Sampled> =>
    (await world.call<Sampled>('history.group', { group: 'mail' })).value
  await begin()
  deepEqual((await history()).lag, [0])
  await world.send('orders', 3)
  await world.pass(SLOT_MS + 1000)
  await world.master.stop()
  await world.pass(SLOT_MS)
  await world.master.start()
  await world.pass(SLOT_MS)
  const { lag, queues, timesMs } = await history()
  deepEqual(
    [lag, queues['orders broker-1 0'], queues['orders broker-1 1']],
    [
      [0, 3, null, 3],
      [0, 3, null, 3],
      [0, 0, null, 0],
    ],
  )
  equal(timesMs[3]! - timesMs[0]!, 3 * SLOT_MS)
  await world.settle(groups.delete('mail', {}, { removeOffset: true }))
  await world.pass(SLOT_MS)
  await begin()
  await world.pass(SLOT_MS)
  deepEqual((await history()).lag, [null, null, null, null, null, 3])
  deepEqual(world.bugs, [])
})

test('the sampling ends with the session whose keys it uses', async () => {
  const world = await ConsoleWorld.open(26_031, true)
  await world.logIn('admin')
  await world.call('history.cluster')
  await world.pass(SLOT_MS + 1000)
  await world.call('session.logout')
  await world.pass(3 * SLOT_MS)
  await world.logIn('admin')
  deepEqual((await world.call<Sampled>('history.cluster')).value.lag, [0, 0, null, null, 0])
})
