import { equal, rejects } from 'node:assert/strict'
import { once } from 'node:events'
import { Server } from 'node:net'
import { type TestContext, test } from 'node:test'
import { Cables, connectionKey } from './faults/cables.ts'
import { startCluster } from './start-cluster.ts'

/** Occupies the first `count` fixed ports that the cluster listens on, as a parallel test could. */
function takePorts(t: TestContext, count: number): Server[] {
  const listen: (this: Server, options: object) => Server = Reflect.get(Server.prototype, 'listen')
  const thieves: Server[] = []
  t.mock.method(Server.prototype, 'listen', function (this: Server, ...args: [{ port?: number }]) {
    if (args[0].port && thieves.length < count)
      thieves.push(
        listen.call(new Server((socket) => socket.destroy()), args[0]).on('error', () => {}),
      )
    return listen.apply(this, args)
  })
  t.after(() => Promise.all(thieves.map((one) => once(one.close(), 'close'))))
  return thieves
}

test('a Raft group starts although one of its chosen ports was taken', async (t) => {
  const thieves = takePorts(t, 1)
  await using cluster = await startCluster({ mode: 'raft' })
  equal(thieves.length, 1)
  equal(cluster.masters.length, 1)
})

test('the start fails if the chosen ports are always taken', async (t) => {
  takePorts(t, Number.POSITIVE_INFINITY)
  await rejects(startCluster({ mode: 'raft' }), { code: /BIND_FAILED|EADDRINUSE/ })
})

test('a client connection is not mistaken for a node connection with the same source port', () => {
  const cables = new Cables(() => ['broker-a'])
  cables.connected(connectionKey(40_000, 9876))
  equal(cables.isFromNode(connectionKey(40_000, 9876)), true)
  equal(cables.isFromNode(connectionKey(40_000, 10_911)), false)
})
