import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import { encodeBody, TopicRouteData } from '@apogee/protocol'
import { proxyLimitDefaults } from '../options.ts'
import type { Remote } from '../remote/remote.ts'
import { Topics } from './topics.ts'

test('brokers that exchange their addresses are known by the new ones', async () => {
  const addresses = new Map([
    ['a', '10.0.0.1:1'],
    ['b', '10.0.0.2:1'],
  ])
  const routeOf = (): Buffer =>
    encodeBody(TopicRouteData, {
      orderTopicConf: null,
      queueDatas: [],
      brokerDatas: [...addresses].map(([brokerName, address]) => {
        const brokerAddrs = new Map([[0, address]])
        return { cluster: 'c', brokerName, brokerAddrs, zoneName: null, enableActingMaster: false }
      }),
      filterServerTable: new Map(),
      topicQueueMappingByBroker: null,
    })
  const remote = {
    askNameServer: async () => ({ code: 0, body: routeOf() }),
    invoke: async () => ({ code: 0, body: Buffer.from('{"topicName":"orders"}') }),
    checkAdmitted() {},
  } as unknown as Remote
  const clock = new ManualClock()
  const topics = new Topics(proxyLimitDefaults, { clock, log: silentLogger, remote })
  await topics.latest('orders')
  addresses.set('a', '10.0.0.2:1').set('b', '10.0.0.1:1')
  await clock.advanceAsync(1000)
  await topics.latest('orders')
  deepEqual(
    ['10.0.0.1:1', '10.0.0.2:1'].map((it) => topics.brokerNameOf(it)),
    ['b', 'a'],
  )
})
