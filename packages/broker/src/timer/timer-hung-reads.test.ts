import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerWorld } from '../testing/broker-world.ts'
import { textsOf } from '../testing/requests.ts'

const HANG_MS = 20 * 60_000
const PAGE = 4096

test('a timer message whose read hangs blocks no other, and is delivered once it is readable', async () => {
  const world = new BrokerWorld(1, {})
  const { store } = (await world.start()).services!
  const user = world.client('10.0.0.2')
  const names = ['before', 'weak', 'after', 'later']
  let weakPage = 0
  for (const name of names) {
    const end = store.maxPhysicalOffset
    if (name === 'weak') weakPage = Math.ceil(end / PAGE) * PAGE
    const properties: [string, string][] = [['TIMER_DELAY_SEC', name === 'later' ? '90' : '60']]
    await world.send(user, 'orders', name.padEnd(3 * PAGE), { properties })
  }
  await world.stop()
  await world.start()
  await world.pass(5000)
  const { faults } = world.host.disk
  faults.failWhen(
    ({ kind, length, path, position }) =>
      kind === 'read' &&
      path.includes('/commitlog/') &&
      position < weakPage + PAGE &&
      position + length > weakPage,
    { stallMs: HANG_MS },
  )
  const received = async (): Promise<string[]> =>
    textsOf(await world.pull(user, 'g', 'orders')).map((text) => text.trim())
  await world.pass(90_000)
  deepEqual(await received(), ['before', 'after', 'later'])

  faults.clear()
  await world.pass(HANG_MS + 60_000)
  equal((await received()).at(-1), 'weak')
  await world.stop()
})
