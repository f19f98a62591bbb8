import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { popScene } from '../../testing/pop.ts'
import { CheckPoint } from './check-point.ts'

test('a message that a crash has left in two check points stays only in the later one', async () => {
  const { consumer, send, world } = await popScene()
  await send('extended', 'other')
  await consumer.pop()
  const { inFlight } = world.broker!.services!.pop.parts
  const queue = inFlight.findQueue('orders', 'g', 0)!
  const old = [...queue.allPoints()][0]!
  const times = { popTime: old.popTime + 1, invisibleMs: old.invisibleMs, dueMs: old.dueMs }
  const later = new CheckPoint(queue, 0, [0], times)
  inFlight.add(later)

  deepEqual(inFlight.finishReplaced(), [old])

  deepEqual([old.offsetsOf(~old.done), later.offsetsOf(~later.done)], [[1], [0]])
  await world.stop()
})
