import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import { SECURED } from '../../testing/secured.ts'
import { ReplicaPair } from '../testing/replica-pair.ts'

test('with access control, a slave copies offsets every haMetadataIntervalMs', async () => {
  const { cluster, master, slave } = new ReplicaPair(testSeed(74_100), SECURED, SECURED)
  await cluster.startNameServers()
  await master.start()
  master.services.topics.createInSendBack('orders', 1, 6)
  master.services.groups.find('g')
  await slave.start()
  await cluster.until(() => slave.services.groups.select('g') !== undefined)
  for (const offset of [1, 2, 3]) {
    master.services.offsets.commitOffset('g', 'orders', 0, offset)
    await cluster.pass(2000)
    equal(slave.services.offsets.queryOffset('g', 'orders', 0), offset)
  }
})
