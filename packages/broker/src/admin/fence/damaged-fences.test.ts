import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { SystemTopic } from '@apogee/protocol'
import type { BrokerNode } from '../../replication/slave/testing/cluster-world.ts'
import type { Shape } from '../../testing/retention-scene.ts'
import { GroupScene } from './testing/group-scene.ts'

interface StoppedScene {
  scene: GroupScene
  replica: BrokerNode
  /** The log offset of the fence. */
  position: number
}

/** Resets the group `g` between two messages, and stops all brokers. */
async function stoppedAfterReset(shape: Shape): Promise<StoppedScene> {
  const scene = await GroupScene.start(shape)
  await scene.produce('a')
  await scene.drain()
  await scene.reset()
  await scene.produce('b')
  await scene.untilSame()
  await scene.settle()
  const replica = scene.replicas[0]!
  const position = replica.services.store.positionOf(SystemTopic.GROUP_FENCE, 0, 0)
  for (const node of [...scene.replicas, scene.master]) await node.stop()
  return { scene, replica, position }
}

function damage(node: BrokerNode, position: number): void {
  node.simHost.disk.corrupt('/store/commitlog/00000000000000000000', position + 90, 0xff)
}

for (const shape of ['pair', 'group'] as const) {
  test(`${shape}: a replica that starts alone with a damaged fence repairs it later instead of skipping it`, async () => {
    const { scene, replica, position } = await stoppedAfterReset(shape)
    damage(replica, position)
    await replica.start()
    await scene.settle()
    for (const node of scene.nodes) if (node !== replica) await node.start()
    await scene.untilSame()
    await scene.settle()

    const { fences, store } = replica.services
    deepEqual(store.damageReport.open, [])
    equal(fences.lastOf('g'), position)
    ok(scene.nodes.every(({ services }) => services.missingLog.isEmpty))
    equal(await scene.drain(), 'b')
  })

  test(`${shape}: if every copy of a fence is damaged, the brokers serve and read later fences`, async () => {
    const { scene, position } = await stoppedAfterReset(shape)
    for (const node of scene.nodes) damage(node, position)
    for (const node of scene.nodes) await node.start()
    await scene.untilSame()
    equal(await scene.drain(), 'b')
    await scene.reset()
    await scene.settle()

    ok(scene.nodes.every(({ services }) => services.fences.lastOf('g') > position))
  })
}
