import { equal, notEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { brokerHost, ServerWorld } from '../testing/server-world.ts'
import { isIdentityId } from './store-identity.ts'

test('a store has the same ids after a power cut, and new ones on an empty disk', async () => {
  const node = new ServerWorld(1).node(brokerHost(1), { namesrvAddr: '' })
  await node.start()
  const { replicaSetId, storeId } = node.services.identity
  ok(isIdentityId(storeId) && isIdentityId(replicaSetId))

  node.simHost.cutPower()
  await node.start()
  equal(node.services.identity.storeId, storeId)
  equal(node.services.identity.replicaSetId, replicaSetId)

  node.kill()
  node.simHost.replaceDisk()
  await node.start()
  notEqual(node.services.identity.storeId, storeId)
  notEqual(node.services.identity.replicaSetId, replicaSetId)
})
