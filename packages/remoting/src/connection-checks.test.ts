import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { queryObjects } from 'node:v8'
import { Connection } from './connection/connection.ts'
import { type FakeServer, frameOf, hotHandler, serve } from './testing/test-support.ts'

const ROUTE = 105

function liveConnections(): number {
  return queryObjects(Connection, { format: 'count' })
}

function connectAndClose({ clock, net }: FakeServer, count: number): void {
  const sockets = Array.from({ length: count }, () => net.open())
  for (const socket of sockets) socket.deliver(frameOf({ code: ROUTE, opaque: 1 }))
  clock.advance(100)
  for (const socket of sockets) socket.peerCloses()
  clock.advance(100)
}

test('a server releases closed connections, below and above the number that it checks in turns', () => {
  const before = liveConnections()
  const served = serve([hotHandler(ROUTE, 'route', 0)])
  for (const count of [16, 200, 1000, 200, 16]) connectAndClose(served, count)
  equal(Math.max(0, liveConnections() - before), served.server.connections.size)
})

test('a request times out on time although the timer was skipping ticks', () => {
  const { clock, net, server } = serve([hotHandler(ROUTE, 'route', 0)])
  net.open().deliver(frameOf({ code: ROUTE, opaque: 1 }))
  clock.advance(200)
  const [connection] = server.connections
  let code: string | undefined
  connection!.request(ROUTE, null, null, 100, (error) => {
    code = error?.code
  })
  clock.advance(160)
  equal(code, 'REMOTING_TIMEOUT')
})
