import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { runSteps } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import { QueueOffsets } from '../offset/queue-offsets.ts'
import { writeOffsetLines } from './offset-text.ts'

function save(offsets: QueueOffsets): string {
  const pieces: string[] = []
  const rows = [{ topic: 'orders', group: 'g', offsets }]
  runSteps(writeOffsetLines('{\n\t"offsetTable":{}\n}', rows, (piece) => pieces.push(piece)))
  return pieces.join('')
}

test('a save contains every change since the previous one', () => {
  const change = fc.tuple(fc.constantFrom(0, 1, 9, 5000), fc.option(fc.nat(2)))
  fc.assert(
    fc.property(fc.array(change), (changes) => {
      const offsets = new QueueOffsets()
      for (const [queueId, offset] of changes) {
        if (offset === null) offsets.delete(queueId)
        else offsets.set(queueId, offset)
        const copy = new QueueOffsets()
        for (const entry of offsets.entries()) copy.set(...entry)
        equal(save(offsets), save(copy))
      }
    }),
  )
})

test('a save does not encode an unchanged row again', (t) => {
  const offsets = new QueueOffsets()
  const entries = t.mock.method(offsets, 'entries').mock
  for (let round = 0; round < 2; round++) {
    offsets.set(0, 17)
    save(offsets)
  }
  equal(entries.callCount(), 1)
})
