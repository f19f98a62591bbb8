import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { RemotingClient } from '@apogee/remoting'
import { largeTopic, writeLargeTables } from '../testing/large-tables.ts'
import { BROKER_PORT, ServerWorld } from '../testing/server-world.ts'

test('the queues of many unused topics are deleted in several turns of the event loop', async (t) => {
  const servers = new ServerWorld(1)
  const node = servers.node('10.0.0.1')
  writeLargeTables(node.simHost.disk, { topics: 1, groups: 0 })
  await servers.startNameServers()
  await node.start()
  const { store } = node.services
  const names = Array.from({ length: 1200 }, (_, index) => largeTopic(index))
  for (const name of names) store.consumeQueue(name, 0)
  const left = (): string[] => store.topics().filter((name) => name.startsWith('site-'))
  let leftAfterOneTurn = 0
  const deleteTopic = store.deleteTopic.bind(store)
  t.mock.method(store, 'deleteTopic').mock.mockImplementationOnce((topic: string) => {
    node.env!.clock.soon(() => {
      leftAfterOneTurn = left().length
    })
    return deleteTopic(topic)
  })

  const env = servers.world.host('10.0.2.1').boot()
  const client = new RemotingClient({}, { env, log: silentLogger })
  const request = { code: RequestCode.CLEAN_UNUSED_TOPIC, fields: new Map() }
  const { code } = await servers.settle(client.invoke(`10.0.0.1:${BROKER_PORT}`, request, 10_000))
  equal(code, ResponseCode.SUCCESS)
  ok(leftAfterOneTurn > 1)
  deepEqual(left(), [largeTopic(0)])
  await node.stop()
})
