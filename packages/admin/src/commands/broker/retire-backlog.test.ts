// `broker retire` waits only for messages that someone will receive.
import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { heartbeatRequest, pullRequest, sendRequest } from '@apogee/broker/testing'
import { formatProperties, RequestCode } from '@apogee/protocol'
import { type AdminWorld, BROKER_1 } from '../../testing/admin-world.ts'
import { DeadLetterWorld } from '../../testing/dead-letter-world.ts'

const GROUP = 'billing'

async function start(seed: number): Promise<DeadLetterWorld> {
  const world = new DeadLetterWorld(seed, { enablePropertyFilter: true })
  await world.startNameServer()
  await world.startBroker(1)
  return await world.prepare()
}

async function call(world: DeadLetterWorld, code: number, fields: object): Promise<void> {
  const texts = Object.entries(fields).map(([key, value]) => [key, String(value)] as const)
  const response = await world.ask({ code, fields: new Map(texts) })
  equal(response.code, 0, response.remark ?? '')
}

function commit(world: DeadLetterWorld, commitOffset: number): Promise<void> {
  const fields = { consumerGroup: GROUP, topic: 'orders', queueId: 0, commitOffset }
  return call(world, RequestCode.UPDATE_CONSUMER_OFFSET, fields)
}

async function send(world: AdminWorld, tag: string, count: number): Promise<void> {
  const properties = formatProperties([['TAGS', tag]])
  const request = sendRequest({ topic: 'orders', properties }, 'x')
  for (let left = count; left > 0; left -= 500) {
    const sends = Array.from({ length: Math.min(left, 500) }, () =>
      world.admin.transport.invoke(BROKER_1, request, 30_000),
    )
    await world.settle(Promise.all(sends))
  }
}

/** Returns the number of messages that the command would wait for. */
async function backlog(world: AdminWorld): Promise<number> {
  const status = await world.settle(world.admin.retirement.status('broker-1'))
  return Object.values(status.backlog!).reduce((sum, count) => sum + count)
}

const FILTERS = { TAG: 'paid', SQL92: "TAGS = 'paid'" }

for (const [expressionType, expression] of Object.entries(FILTERS)) {
  test(`a LitePull group with a ${expressionType} filter is drained after its last matching message`, async () => {
    const world = await start(1)
    await send(world, 'paid', 2)
    // More than one read examines.
    await send(world, 'created', 2000)
    const beat = { group: GROUP, consumeType: 'CONSUME_ACTIVELY' } as const
    await world.ask(heartbeatRequest({ ...beat, expression, expressionType }))
    const pull = { consumerGroup: GROUP, subscription: expression, expressionType }
    await world.ask(pullRequest(pull, RequestCode.LITE_PULL_MESSAGE))
    await commit(world, 1)
    equal(await backlog(world), 2001)
    await commit(world, 2)
    equal(await backlog(world), 0)
    await send(world, 'paid', 1)
    equal(await backlog(world), 2001)
    await commit(world, 2003)
    await send(world, 'created', 3)
    const retired = world.admin.retirement.retire('broker-1', { waitMs: 10_000 })
    const { isRetired, warnings } = await world.settle(retired, 100_000)
    deepEqual([isRetired, warnings.filter((text) => text.includes('backlog'))], [true, []])
  })
}

test('expired messages and their retries are no backlog of an offline group', async () => {
  const world = await start(2)
  await world.run('topic create', { topic: 'orders', attributes: '+message.ttl=60' })
  await send(world, 'paid', 3)
  const offset = (await world.pull('orders'))[0]!.physicalOffset
  await call(world, RequestCode.CONSUMER_SEND_MSG_BACK, { group: GROUP, offset, delayLevel: 1 })
  await commit(world, 1)
  await world.pass(5000)
  equal(await backlog(world), 3)
  await world.pass(60_000)
  equal(await backlog(world), 0)
})

test('a deleted group has no backlog, although its offsets remain', async () => {
  const world = await start(3)
  await send(world, 'paid', 3)
  await commit(world, 1)
  equal(await backlog(world), 2)
  await world.settle(world.admin.groups.delete(GROUP, {}, { removeOffset: false }))
  equal(await backlog(world), 0)
})

test('a group that has begun to broadcast is drained once it has pulled everything', async () => {
  const world = await start(4)
  await send(world, 'paid', 3)
  await commit(world, 1)
  await world.ask(heartbeatRequest({ group: GROUP, messageModel: 'BROADCASTING' }))
  equal(await backlog(world), 2)
  await world.pull('orders')
  equal(await backlog(world), 0)
})
