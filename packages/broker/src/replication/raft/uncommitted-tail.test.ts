import { deepEqual, equal, notEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { pullRequest } from '../../testing/requests.ts'
import { Stores } from './testing/stores.ts'

test('a restarted member does not serve a message that was never committed', async () => {
  const stores = await Stores.withMessages(1, 3, 'a')
  const { cluster } = stores
  const leader = await stores.leader()
  const others = stores.nodes.filter((node) => node !== leader)
  cluster.world.network.partition(
    [leader.host],
    others.map(({ host }) => host),
  )
  notEqual((await cluster.send(leader, 'orders', 'uncommitted')).code, ResponseCode.SUCCESS)
  leader.kill()
  await stores.join(leader)
  await stores.pass(2000)
  equal(leader.services.store.maxOffset('orders', 0), 2)
  const pulled = await cluster.ask(leader.address, pullRequest({ queueOffset: 1 }))
  notEqual(pulled.code, ResponseCode.SUCCESS)

  await stores.send(await stores.leader(others), 'b')
  cluster.world.network.heal()
  await stores.untilSame()
  deepEqual(await cluster.allTexts(leader, 'orders'), ['a', 'b'])
})
