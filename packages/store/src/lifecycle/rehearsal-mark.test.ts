import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { SimWorld } from '@apogee/env/sim'
import { prepareFolders } from '../folders.ts'
import { REHEARSAL_MARK, readRehearsalMark, writeRehearsalMark } from './rehearsal-mark.ts'

test('a rehearsal mark survives a power failure, and a damaged one is an error', async () => {
  const world = new SimWorld(1)
  const host = world.host('10.0.0.1')
  const before = host.boot().disk
  prepareFolders(before, ['/store'])
  equal(readRehearsalMark(before, '/store'), null)
  const mark = { source: 'broker-a', copiedAtMs: 5, settings: { brokerName: 'broker-a' } }
  const written = writeRehearsalMark(before, '/store', mark)
  world.clock.runFor(1000)
  await written
  host.cutPower()
  const { disk } = host.boot()
  deepEqual(readRehearsalMark(disk, '/store'), mark)
  const file = disk.open(`/store/${REHEARSAL_MARK}`)
  for (const text of ['', '{', 'null', '{"source":"a","settings":{}}']) {
    file.truncate(0)
    file.writeNow(Buffer.from(text), 0)
    throws(() => readRehearsalMark(disk, '/store'), { code: 'REHEARSAL_MARK_DAMAGED' })
  }
})
