import { equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerWorld } from '../testing/broker-world.ts'
import { writeLargeTables } from '../testing/large-tables.ts'
import { topicRequest } from '../testing/requests.ts'

test('a broker takes 1,000,000 queues by default, and refuses one more', async () => {
  const world = new BrokerWorld(1)
  writeLargeTables(world.host.disk, { topics: 997, queues: 1000, groups: 0 })
  const { topics } = (await world.start()).services!
  let room = 1_000_000
  for (const one of topics.all()) room -= Math.max(one.readQueueNums, one.writeQueueNums)
  const client = world.client('10.0.0.9')
  for (; room > 0; room -= 500) {
    const response = await world.ask(client, topicRequest(`last-${room}`, Math.min(room, 500)))
    equal(response.code, 0)
  }
  match((await world.ask(client, topicRequest('surplus', 1))).remark ?? '', /queuesMax=1000000/)
})
