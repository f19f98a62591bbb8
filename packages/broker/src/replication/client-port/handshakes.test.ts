import { deepEqual, equal, ok } from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { ApogeeRequestCode, ResponseCode } from '@apogee/protocol'
import { Connection, HANDSHAKES_MAX, Handshakes } from '@apogee/remoting'
import { heartbeatRequest, sendRequest } from '../../testing/requests.ts'
import { ClientSession } from './client-session.ts'
import { type PortClient, portScene } from './testing/port-scene.ts'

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

/** Returns a follower whose handshakes wait, as in a full backlog, and three more clients that cannot begin one. */
async function fullBacklog(t: TestContext) {
  const { cluster, connect, followers } = await portScene(1)
  const request = Reflect.get(Connection.prototype, 'request')
  const handshakes: { client: string; send: () => void }[] = []
  t.mock.method(
    Connection.prototype,
    'request',
    function (this: Connection, ...args: Parameters<typeof request>) {
      const [code, fields] = args
      const send = (): void => request.apply(this, args)
      if (code !== ApogeeRequestCode.RELAY_CONNECTION) send()
      else handshakes.push({ client: fields!.get('client')!.split(':')[0]!, send })
    },
  )
  const arrive = (): PortClient => {
    const client = connect(followers[0])
    client.begin(heartbeatRequest({ group: 'g' })).catch(() => {})
    return client
  }
  for (let count = 0; count < HANDSHAKES_MAX; count++) arrive()
  const waiting: PortClient[] = []
  for (let count = 0; count < 3; count++) {
    await cluster.pass(50)
    waiting.push(arrive())
  }
  await cluster.pass(50)
  return { cluster, handshakes, waiting }
}

test('the newest waiting client begins the next handshake', async (t) => {
  const { cluster, handshakes, waiting } = await fullBacklog(t)
  for (const { send } of handshakes.slice(0, 2)) send()
  await cluster.pass(50)
  const next = handshakes.slice(HANDSHAKES_MAX).map(({ client }) => client)
  deepEqual(next, [waiting[2]!.host, waiting[1]!.host])
})

test('clients that wait for a handshake are not polled, and are disconnected at their deadline', async (t) => {
  t.mock.getter(Handshakes.prototype, 'hasRoom', () => false)
  const { cluster, waiting } = await fullBacklog(t)
  const advances = t.mock.method(ClientSession.prototype, 'advance').mock
  await cluster.pass(2000)
  equal(advances.callCount(), 0)
  ok(waiting.every(({ connection }) => connection.open))
  await cluster.pass(600)
  ok(waiting.every(({ connection }) => !connection.open))
})
