import { equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import type { ClientRequest } from '@apogee/remoting'
import { ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { pullRequest } from '../testing/requests.ts'

test('a consumer that takes a broker for another one gets neither messages nor offsets', async () => {
  const cluster = new ClusterWorld(83_100)
  const node = cluster.node('10.0.0.1', { brokerName: 'broker-b', namesrvAddr: '' })
  await node.start()
  await cluster.send(node, 'orders', 'of broker-b')
  const place = { consumerGroup: 'g', topic: 'orders', queueId: '0', commitOffset: '1' }
  const ofPlace = (code: number): ClientRequest => ({
    code,
    fields: new Map(Object.entries(place)),
  })
  const requests = [
    pullRequest({ consumerGroup: 'g', topic: 'orders' }),
    ofPlace(RequestCode.UPDATE_CONSUMER_OFFSET),
    ofPlace(RequestCode.QUERY_CONSUMER_OFFSET),
    ofPlace(RequestCode.GET_MAX_OFFSET),
  ]
  for (const request of requests) {
    const naming = (name: string): ClientRequest => ({
      ...request,
      fields: new Map(request.fields).set('bname', name),
    })
    const refused = await cluster.ask(node.address, naming('broker-a'))
    equal(refused.code, ResponseCode.SERVICE_NOT_AVAILABLE)
    match(refused.remark!, /BROKER_IDENTITY_WRONG/)
    equal((await cluster.ask(node.address, naming('broker-b'))).code, ResponseCode.SUCCESS)
  }
})
