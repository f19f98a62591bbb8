import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { drainPromises, SimWorld } from '@apogee/env/sim'
import { EventLog } from './event-log.ts'

test('a flood of refused sends stays within its own two files', async () => {
  const world = new SimWorld(43_102)
  const env = world.host('10.0.0.1').boot()
  const events = new EventLog({ env, log: silentLogger })
  events.open('broker-a', '/data/events')
  for (let i = 0; i < 2000; i++) {
    events.add({ event: 'sends_refused' }, 'x'.repeat(5000))
    if (i % 50 === 0) await world.clock.runForAsync(1000, drainPromises)
  }
  await world.clock.settle(events.close(), drainPromises)
  const names = ['events-refused.log', 'events-refused.log.1', 'events.log']
  deepEqual(env.disk.list('/data').toSorted(), names)
  for (const name of names) ok(env.disk.stat(`/data/${name}`)!.size <= 256 * 1024, name)
})
