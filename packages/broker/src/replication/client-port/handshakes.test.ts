import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { heartbeatRequest, sendRequest } from '../../testing/requests.ts'
import { HANDSHAKES_MAX } from './client-port.ts'
import { portScene } from './testing/port-scene.ts'

test('a follower limits its pending connections to a busy leader, except for producers', async (t) => {
  const { cluster, connect, followers, leader } = await portScene(1)
  const [follower] = followers
  const dials = t.mock.method(follower.env!.net, 'connect').mock
  leader.simHost.pause()
  const requests = Array.from({ length: HANDSHAKES_MAX + 20 }, (_, index) => {
    return connect(follower).begin(heartbeatRequest({ group: `g${index}` }))
  })
  await cluster.pass(100)
  equal(dials.callCount(), HANDSHAKES_MAX)
  requests.push(connect(follower).begin(sendRequest({}, 'a')))
  await cluster.pass(50)
  equal(dials.callCount(), HANDSHAKES_MAX + 1)
  const mixed = connect(follower)
  const heartbeat = heartbeatRequest({ group: 'mixed' })
  for (const one of [heartbeat, sendRequest({}, 'b'), heartbeat]) requests.push(mixed.begin(one))
  await cluster.pass(100)
  equal(dials.callCount(), HANDSHAKES_MAX + 2)

  leader.simHost.resume()
  const responses = await cluster.settle(Promise.all(requests))
  for (const { code } of responses) equal(code, ResponseCode.SUCCESS)
})
