import { equal, ok } from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer, Socket } from 'node:net'
import { test } from 'node:test'
import { NO_EVENTS } from '../discard-socket.ts'
import type { Socket as NetSocket } from '../ports.ts'
import { connectByName } from './connect-by-name.ts'
import { NodeNet } from './net.ts'

const ADDRESSES = ['127.0.0.1', '::1', '127.0.0.1']

test('each address of a name has an equal part of the time', async (context) => {
  const server = createServer((socket) => socket.end())
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const connect = context.mock.method(Socket.prototype, 'connect')
  for (const [count, partMs] of [
    [1, 3_000],
    [2, 1_500],
    [3, 1_000],
  ] as const) {
    const socket = new Socket()
    connectByName(
      socket,
      { host: 'broker.test', port, timeoutMs: 3_000 },
      ADDRESSES.slice(0, count),
    )
    await once(socket, 'connect')
    const [options] = connect.mock.calls.at(-1)!.arguments as unknown[]
    const { autoSelectFamilyAttemptTimeout } = options as Record<string, unknown>
    equal(autoSelectFamilyAttemptTimeout, partMs)
    socket.destroy()
  }
  server.close()
})

function closed(socket: NetSocket): Promise<Error | null> {
  return new Promise((resolve) => {
    socket.events = { ...NO_EVENTS, closed: resolve }
  })
}

test('a name without an address, and a socket that is closed meanwhile, end without a connection', async (context) => {
  const connect = context.mock.method(Socket.prototype, 'connect')
  const failure = Object.assign(new Error('getaddrinfo'), { code: 'ENOTFOUND' })
  const net = new NodeNet({
    query: (host, done) => setImmediate(done, host === 'nowhere.test' ? failure : null, ADDRESSES),
  })
  const error = await closed(net.connect({ host: 'nowhere.test', port: 1 }))
  equal(error?.message, 'ENOTFOUND: the DNS lookup found no address for nowhere.test')
  const socket = net.connect({ host: 'broker.test', port: 1 })
  socket.destroy()
  await closed(socket)
  await new Promise((resolve) => net.lookup('broker.test', resolve))
  equal(connect.mock.callCount(), 0)
})

test('the time to connect begins when the lookup has ended', async () => {
  const server = createServer((socket) => socket.end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const net = new NodeNet({ query: (_host, done) => setTimeout(done, 600, null, ['127.0.0.1']) })
  const socket = net.connect({ host: 'broker.test', port, timeoutMs: 500 })
  equal(await closed(socket), null)
  ok(socket.localPort > 0)
  server.close()
})
