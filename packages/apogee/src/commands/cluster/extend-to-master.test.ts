import { deepEqual, equal, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { extendToMaster } from '@apogee/admin'
import { MessageRequestModeSerializeWrapper, RequestCode } from '@apogee/protocol'
import { connectAdmin, startCluster } from '../../mod.ts'

test('a master gets the groups, consume modes and shared topics, but no placed topics', async () => {
  await using cluster = await startCluster({ mode: 'multi-master', masters: 3 })
  await using admin = await connectAdmin({ nameservers: cluster.nameservers })
  const mode = {
    topic: 'orders',
    consumerGroup: 'billing',
    mode: 'POP',
    popShareQueueNum: 2,
  } as const
  for (const brokerName of ['broker-a', 'broker-b']) {
    await admin.topics.create('orders', { queues: 3, type: 'fifo' }, { brokerName })
    for (const topic of ['pinned', 'used'])
      await admin.topics.create(topic, { queues: 2 }, { brokerName })
    await admin.groups.create('billing', { retryMaxTimes: 3 }, { brokerName })
    await admin.groups.setRequestMode(mode, { brokerName })
  }
  await admin.topics.create('archive', {}, { brokerName: 'broker-b' })
  await admin.topics.create('used', { queues: 5 }, { brokerName: 'broker-c' })
  await admin.namesrv.putKv('ORDER_TOPIC_CONFIG', 'pinned', 'broker-a:2;broker-b:2')

  const result = await extendToMaster(admin, 'broker-c')
  deepEqual(result.topics.toSorted(), ['orders', 'used'])
  deepEqual(result.placedTopics.toSorted(), ['archive', 'pinned'])
  const { address } = await admin.cluster.master('broker-c')
  const orders = await admin.topics.config(address, 'orders')
  deepEqual([orders.writeQueueNums, orders.attributes.get('message.type')], [3, 'FIFO'])
  equal((await admin.topics.config(address, 'used')).readQueueNums, 5)
  for (const topic of result.placedTopics) {
    await rejects(admin.topics.config(address, topic), { code: 'ADMIN_TOPIC_NOT_FOUND' })
  }
  const groups = await admin.groups.configs(address)
  equal(groups.find(({ groupName }) => groupName === 'billing')?.retryMaxTimes, 3)
  const request = { code: RequestCode.GET_ALL_MESSAGE_REQUEST_MODE, header: {}, values: {} }
  const modes = await admin.transport.callBody(address, request, MessageRequestModeSerializeWrapper)
  equal(modes.messageRequestModeMap.get('orders')?.get('billing')?.mode, 'POP')
  deepEqual(await extendToMaster(admin, 'broker-c'), result)

  await cluster.masters[0]!.stop()
  await rejects(extendToMaster(admin, 'broker-c'), { code: 'ADMIN_BROKER_NOT_FOUND' })
})
