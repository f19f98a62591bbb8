import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed } from '@apogee/base'
import {
  decodeBody,
  decodeRegisterBrokerBody,
  encodeClaim,
  encodeRegisterBrokerBody,
  NO_CLAIM,
  RequestCode,
  TopicRouteData,
} from '@apogee/protocol'
import { brokerBody, registerFields } from '../testing/broker-body.ts'
import { FakeConnection, HandlerBench } from '../testing/handler-bench.ts'

const NAMES = Array.from({ length: 3000 }, (_, index) => `t${index}`)
const body = encodeRegisterBrokerBody(brokerBody(NAMES), false)
const fields = registerFields('a', '10.0.0.1:1')

test('an unsplit registration may have as many topics as the limit', () => {
  equal(isMalformed(decodeRegisterBrokerBody(body, false, 479, { topicsMax: NAMES.length })), false)
})

test('a large registration is answered when its routes exist, also right after the loss of its topics', async () => {
  const bench = new HandlerBench()
  const { topics, work } = bench.routes.table
  const connection = new FakeConnection(2)
  await bench.call(RequestCode.REGISTER_BROKER, { fields, body, connection })
  equal(topics.size, NAMES.length)
  connection.close('test')
  equal(work.isIdle, false)
  await bench.call(RequestCode.REGISTER_BROKER, { fields, body })
  deepEqual([topics.size, work.isIdle], [NAMES.length, true])
})

test('neither an unregistration nor a closed connection overtakes a registration that is being decoded', async () => {
  const bench = new HandlerBench()
  const connection = new FakeConnection(2)
  const calls = [
    bench.call(RequestCode.REGISTER_BROKER, { fields, body }),
    bench.call(RequestCode.UNREGISTER_BROKER, { fields }),
    bench.call(RequestCode.REGISTER_BROKER, {
      fields: registerFields('b', '10.0.0.2:1'),
      body,
      connection,
    }),
  ]
  connection.close('test')
  await Promise.all(calls)
  const { brokers, topics } = bench.routes.table
  deepEqual([brokers.size, topics.size], [0, 0])
})

test('without a master, an empty member with the lowest id hides neither the topics nor the member that has them', async () => {
  const bench = new HandlerBench()
  for (const [id, topics] of [
    [1, ['x', 'y']],
    [2, ['x', 'orders']],
  ] as const) {
    const claim = encodeClaim({ ...NO_CLAIM, storeId: `store${id}`, hasMessages: id === 2 })
    const more = { ...Object.fromEntries(claim), brokerId: String(id), enableActingMaster: 'false' }
    await bench.call(RequestCode.REGISTER_BROKER, {
      fields: registerFields('a', `10.0.1.${id}:1`, more),
      body: encodeRegisterBrokerBody(brokerBody(topics), false),
      connection: new FakeConnection(id),
    })
  }
  const answer = await bench.call(RequestCode.GET_ROUTEINFO_BY_TOPIC, {
    fields: { topic: 'orders' },
  })
  const route = decodeBody(TopicRouteData, answer.body!) as TopicRouteData
  deepEqual([...route.brokerDatas[0]!.brokerAddrs.keys()], [2])
})
