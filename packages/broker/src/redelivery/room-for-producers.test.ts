import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { MessageConst, ResponseCode } from '@apogee/protocol'
import { type PopScene, popScene } from '../testing/pop.ts'

const SIZE = 4_000_000
/** Together they are larger than the 64 MiB that may wait for the disk. */
const TEXTS = Array.from({ length: 18 }, (_, i) => `${10 + i}`.padEnd(SIZE, '.'))
const nameOf = (text: string): string => text.slice(0, 2)

/** Each way makes all TEXTS come due in 10 s. */
const WAYS: Record<string, (scene: PopScene) => Promise<void>> = {
  'retries of POP': async ({ consumer, send }) => {
    await send(...TEXTS)
    for (let count = 0; count < TEXTS.length; ) {
      count += (await consumer.pop({ invisibleTime: 10_000 })).length
    }
  },
  'delayed messages': async ({ consumer, world }) => {
    const properties: [string, string][] = [[MessageConst.DELAY_TIME_LEVEL, '3']]
    for (const text of TEXTS) await world.send(consumer.client, 'orders', text, { properties })
  },
}

for (const [name, prepare] of Object.entries(WAYS)) {
  test(`${name} that came due during a stop leave room for a producer on a slow disk [full]`, async () => {
    const scene = await popScene()
    const { consumer, world } = scene
    await prepare(scene)
    await world.stop()
    await world.pass(15_000)
    await world.start()
    world.host.disk.faults.failWhen(({ kind }) => kind === 'write', { stallMs: 900 })
    await world.pass(700)
    const sent = await world.send(consumer.client, 'other', 'x'.repeat(SIZE))
    equal(sent.code, ResponseCode.SUCCESS, sent.remark ?? '')
    world.host.disk.faults.clear()
    await world.pass(5000)
    const again: string[] = []
    for (let some = await consumer.texts(); some.length > 0; some = await consumer.texts()) {
      again.push(...some.map(nameOf))
    }
    deepEqual(again.toSorted(), TEXTS.map(nameOf))
    await world.stop()
  })
}
