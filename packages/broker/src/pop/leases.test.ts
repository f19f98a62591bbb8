import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeRequestCode, encodeBody, LeaseMessagesRequestBody } from '@apogee/protocol'
import { GroupScene, SHAPES } from '../admin/fence/testing/group-scene.ts'
import type { Popped } from '../testing/pop.ts'

/** Reports as a proxy does that the consumer `slow` is alive for 30 s, and leases these messages to it. */
async function report(scene: GroupScene, leased: readonly Popped[] = []): Promise<void> {
  const owner = { clientId: 'slow', consumerGroup: 'g', topic: 'orders' }
  const body = encodeBody(LeaseMessagesRequestBody, {
    clients: [{ clientId: 'slow', aliveMs: 30_000 }],
    messages: leased.map(({ extraInfo }) => ({ ...owner, extraInfo })),
    maxMs: 3_600_000,
  })
  await scene.call(ApogeeRequestCode.LEASE_MESSAGES, {}, {}, body)
}

for (const shape of SHAPES) {
  for (const order of [false, true]) {
    test(`${shape}: the next master honours the lease of ${order ? 'ordered' : 'concurrent'} messages until the reports end`, async () => {
      const scene = await GroupScene.start(shape)
      const { cluster, consumer } = scene
      await scene.produce('ab')
      const popped = await consumer.pop({ order, invisibleTime: 5000 })
      await report(scene, popped)
      await scene.settle()
      await scene.failOver()
      for (let round = 0; round < 3; round++) {
        await cluster.pass(20_000)
        deepEqual(await consumer.texts({ order }), [])
        await report(scene)
      }
      await consumer.ack(popped[0]!)
      await cluster.pass(32_000)
      equal(await scene.drain('g', { order }), 'b')
    })
  }
}
