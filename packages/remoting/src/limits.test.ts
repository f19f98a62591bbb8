import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { Connection } from './connection/connection.ts'
import { RemotingClient, success } from './mod.ts'
import { FakeNet, frameOf, frames, framesIn, hotHandler, serve } from './testing/test-support.ts'

const SEND = RequestCode.SEND_MESSAGE_V2
const KIB = 1024

test('a client that never reads is paused, then closed, with bounded memory; others are served', () => {
  const limits = { outputPauseBytes: 64 * KIB, outputCloseBytes: 256 * KIB, outputStalledMs: 5_000 }
  let handled = 0
  const { net, clock, server, log } = serve(
    [hotHandler(SEND, 'send', 8 * KIB, () => handled++)],
    limits,
  )
  const greedy = net.open()
  greedy.stuck = true
  for (let i = 0; i < 1_000; i++) {
    if (greedy.paused) break
    greedy.deliver(frames(4))
    clock.settle()
  }
  equal(greedy.paused, true)
  ok(greedy.pendingBytes < 64 * KIB + 5 * 9 * KIB, `${greedy.pendingBytes} bytes pending`)
  const handledThen = handled
  greedy.deliver(frames(20))
  clock.settle()
  equal(handled, handledThen)
  const honest = net.open('10.0.0.8')
  honest.deliver(frames(1))
  equal(framesIn(honest.output()).length, 1)
  clock.advance(6_000)
  equal(greedy.gone, true)
  equal(honest.gone, false)
  equal(server.closings.get('output_stalled'), 1)
  equal(log.events.filter(({ event }) => event === 'connection_closed').length, 1)
})

test('a paused client that reads again goes on where it was', () => {
  const limits = { outputPauseBytes: 64 * KIB, outputCloseBytes: 256 * KIB }
  const { net, clock } = serve([hotHandler(SEND, 'send', 8 * KIB)], limits)
  const socket = net.open()
  socket.stuck = true
  socket.deliver(frames(12))
  socket.deliver(frames(30))
  equal(socket.paused, true)
  socket.drain()
  clock.settle()
  clock.advance(100)
  equal(socket.paused, false)
  equal(framesIn(socket.output()).length, 42)
})

test('pushing more than the close limit at a client closes it at once', () => {
  const limits = { outputPauseBytes: 64 * KIB, outputCloseBytes: 256 * KIB }
  const { net, clock, server } = serve([], limits)
  const socket = net.open()
  socket.stuck = true
  const [connection] = server.connections
  for (let i = 0; i < 40; i++) {
    connection!.answer(i, 0, success(Buffer.alloc(8 * KIB)))
    clock.settle()
  }
  equal(socket.gone, true)
  deepEqual([...server.closings], [['output_too_large', 1]])
})

test('a slow client does not hold pooled memory for small replies', () => {
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 10)])
  const socket = net.open()
  socket.deliver(frames(1))
  socket.stuck = true
  for (let i = 0; i < 50; i++) {
    socket.deliver(frames(1))
    clock.settle()
  }
  equal(socket.writes, 51)
  ok(socket.pendingBytes < 50 * 300)
  // One chunk went out with the first write that found no one before it; one is back in the pool for all the others.
  const [connection] = server.connections
  equal(connection!.pendingOutput, socket.pendingBytes)
  socket.drain()
  equal(framesIn(socket.output()).length, 51)
})

test('a connection without a request stays open until the idle limit', () => {
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 0)])
  const [silent, late, slow] = [net.open(), net.open(), net.open()]
  slow.deliver(frames(1).subarray(0, 10))
  clock.advance(119_000)
  late.deliver(frames(1))
  slow.deliver(frames(1).subarray(10))
  clock.advance(3_000)
  deepEqual(
    [silent.gone, framesIn(late.output()).length, framesIn(slow.output()).length],
    [true, 1, 1],
  )
  deepEqual([...server.closings], [['idle', 1]])
})

test('at a limit, a new connection replaces the oldest one that has sent no frame for 10 s', () => {
  const limits = { connectionsMax: 4, connectionsPerAddressMax: 2 }
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 0)], limits)
  const sockets = ['1', '2', '3', '3'].map((host) => net.open(`10.0.0.${host}`))
  const isServed = (address: string): boolean => {
    const socket = net.open(address)
    socket.deliver(frames(1))
    return framesIn(socket.output())[0]?.code === ResponseCode.SUCCESS
  }
  const gone = (): boolean[] => sockets.map((socket) => socket.gone)
  sockets[0]!.deliver(frames(1))
  sockets[1]!.deliver(frames(1).subarray(0, 10))
  equal(isServed('10.0.0.4'), false)
  clock.advance(10_100)
  equal(isServed('10.0.0.3'), true)
  deepEqual(gone(), [false, false, true, false])
  deepEqual(
    [1, 2, 3].map(() => isServed('10.0.0.4')),
    [true, true, false],
  )
  deepEqual(gone(), [false, true, true, true])
  clock.settle()
  deepEqual([server.connections.size, isServed('10.0.0.5')], [4, false])
})

test('half a frame may take its time, but not for ever', () => {
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 0)], { frameAssemblyMs: 1_000 })
  const half = net.open()
  const slow = net.open()
  const frame = frames(1, SEND, 100)
  half.deliver(frames(1))
  slow.deliver(frames(1))
  for (let i = 0; i < 30; i++) {
    half.deliver(frame.subarray(i, i + 1))
    slow.deliver(frame)
    slow.deliver(frame.subarray(0, 10))
    clock.advance(40)
    slow.deliver(frame.subarray(10))
  }
  deepEqual([half.gone, slow.gone], [true, false])
  deepEqual([...server.closings], [['frame_incomplete', 1]])
})

test('frames and headers beyond their limits close the connection, unanswered and logged once a second', () => {
  const { net, clock, server, log } = serve([hotHandler(SEND, 'send', 0)], {
    frameSizeMax: 1_000,
    headerSizeMax: 500,
    connectionsPerAddressMax: 1_000,
  })
  for (let i = 0; i < 100; i++) {
    const large = net.open()
    large.deliver(frames(1, SEND, 1_000))
    const header = net.open()
    header.deliver(frameOf({ code: SEND, opaque: 1, fields: new Map([['k', 'v'.repeat(600)]]) }))
    const garbage = net.open()
    garbage.deliver(Buffer.from('GET / HTTP/1.1\r\n\r\n'))
    deepEqual([large.gone, header.gone, garbage.gone], [true, true, true])
    deepEqual([large.writes, header.writes, garbage.writes], [0, 0, 0])
  }
  equal(server.closings.get('frame_malformed'), 300)
  equal(server.connections.size, 0)
  equal(log.events.length, 1)
  clock.advance(1_500)
  net.open().deliver(frames(1, SEND, 1_000))
  equal(log.events[1]!['suppressed'], 299)
})

test('connections beyond the total and beyond those of one address are closed as they come', () => {
  const { net, server, log } = serve([hotHandler(SEND, 'send', 0)], {
    connectionsMax: 10,
    connectionsPerAddressMax: 4,
    refusalsMax: 0,
  })
  const same = Array.from({ length: 6 }, () => net.open('10.0.0.1'))
  equal(same.filter(({ gone }) => gone).length, 2)
  const others = Array.from({ length: 10 }, (_, i) => net.open(`10.0.1.${i}`))
  equal(others.filter(({ gone }) => gone).length, 4)
  equal(server.connections.size, 10)
  equal(server.refused, 6)
  const refusals = log.events.filter(({ event }) => event === 'connection_refused')
  deepEqual(
    refusals.map(({ address, key, limit }) => [address, key, limit]),
    [['10.0.0.1', 'connectionsPerAddressMax', 4]],
  )
  same[0]!.peerCloses()
  const again = net.open('10.0.0.1')
  again.deliver(frames(1))
  equal(framesIn(again.output()).length, 1)
})

test('a refused connection is told the limit in the response to its first request', () => {
  const limits = { connectionsMax: 1, refusalsMax: 2 }
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 0)], limits)
  net.open()
  const [asking, silent, surplus] = [net.open(), net.open(), net.open()]
  equal(surplus.gone, true)
  asking.deliver(frames(2))
  deepEqual(
    framesIn(asking.output()).map(({ code, remark }) => [code, remark]),
    [[ResponseCode.SERVICE_NOT_AVAILABLE, 'too many connections: connectionsMax=1 is reached']],
  )
  equal(asking.ended, true)
  clock.advance(1_100)
  deepEqual([silent.gone, server.connections.size, server.refused], [true, 1, 3])
})

test('a port takes 16,000 connections by default, and 8,000 from one address', () => {
  const { net, server } = serve([hotHandler(SEND, 'send', 0)])
  const refusalOf = (address: string): unknown => {
    const socket = net.open(address)
    socket.deliver(frames(1))
    return framesIn(socket.output())[0]?.remark
  }
  for (let i = 0; i < 8_000; i++) net.open('10.0.0.1')
  equal(refusalOf('10.0.0.1'), 'too many connections: connectionsPerAddressMax=8000 is reached')
  for (let i = 0; i < 8_000; i++) net.open('10.0.0.2')
  equal(refusalOf('10.0.0.3'), 'too many connections: connectionsMax=16000 is reached')
  equal(server.connections.size, 16_000)
})

test('a tick checks few of the quiet connections, and all timeouts still apply', (t) => {
  const limits = { idleMs: 5_000, outputStalledMs: 200 }
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 0)], limits)
  const sockets = Array.from({ length: 3_000 }, () => net.open())
  for (const socket of sockets) socket.deliver(frames(1))
  clock.advance(1_000)
  const checks = t.mock.method(Connection.prototype, 'observeOutput')
  clock.advance(50)
  ok(checks.mock.callCount() <= 64, `${checks.mock.callCount()} checks`)
  checks.mock.restore()
  const stalled = sockets.slice(0, 1_000)
  for (const socket of stalled) {
    socket.stuck = true
    socket.deliver(frames(1))
  }
  const errors: unknown[] = []
  const last = [...server.connections].at(-1)!
  last.request(SEND, null, null, 50, (error) => errors.push(error?.code))
  clock.advance(150)
  deepEqual([errors, server.closings.size], [['REMOTING_TIMEOUT'], 0])
  clock.advance(150)
  equal(server.closings.get('output_stalled'), 1_000)
  clock.advance(6_000)
  equal(server.closings.get('idle'), 2_000)
})

test('the first requests of many connections take turns, and do not delay an established client', () => {
  let handled = 0
  const { net, clock } = serve([hotHandler(SEND, 'send', 0, () => handled++)])
  const established = net.open()
  established.deliver(frames(1))
  const sockets = Array.from({ length: 2_000 }, () => net.open())
  for (const socket of sockets) socket.deliver(frames(1))
  equal(handled, 1 + 16)
  established.deliver(frames(1))
  equal(framesIn(established.output()).length, 2)
  clock.settle()
  equal(sockets.filter((socket) => framesIn(socket.output()).length === 1).length, 2_000)
})

test('when thousands of connections close at once, each turn cleans up a few', () => {
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 0)])
  const sockets = Array.from({ length: 2_000 }, () => net.open())
  for (const socket of sockets) socket.peerCloses()
  equal(server.connections.size, 2_000 - 32)
  clock.turn()
  equal(server.connections.size, 2_000 - 64)
  clock.settle()
  deepEqual([server.connections.size, server.closings.get('peer_closed')], [0, 2_000])
})

test('honest clients are served beside 4,000 idle connections of their address, and the limits can change', () => {
  const { net, server } = serve([hotHandler(SEND, 'send', 0)], { refusalsMax: 0 })
  const idle = Array.from({ length: 4_000 }, () => net.open('10.0.0.1'))
  const honest = net.open('10.0.0.1')
  honest.deliver(frames(1))
  equal(framesIn(honest.output()).length, 1)
  server.update({ connectionsPerAddressMax: 4_001 })
  equal(net.open('10.0.0.1').gone, true)
  idle[0]!.peerCloses()
  equal(net.open('10.0.0.1').gone, false)
})

test('a storm of connections leaves nothing behind', () => {
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 0)])
  const honest = net.open('10.0.0.8')
  for (let i = 0; i < 5_000; i++) {
    const socket = net.open()
    if (i % 2 === 0) socket.deliver(frames(1).subarray(0, i % 60))
    socket.peerCloses(new Error('ECONNRESET'))
  }
  clock.settle()
  equal(server.connections.size, 1)
  equal(server.refused, 0)
  honest.deliver(frames(1))
  equal(framesIn(honest.output()).length, 1)
})

test('a connection without traffic is closed after the idle time', () => {
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 0)], { idleMs: 2_000 })
  const idle = net.open()
  const busy = net.open()
  const fed = net.open()
  for (const socket of [idle, busy, fed]) socket.deliver(frames(1))
  const connection = [...server.connections][2]!
  for (let i = 0; i < 25; i++) {
    clock.advance(100)
    busy.deliver(frames(1))
    connection.oneway(40, null, null)
  }
  deepEqual([idle.gone, busy.gone, fed.gone], [true, false, false])
  deepEqual([...server.closings], [['idle', 1]])
})

/** Lets the process stand still for `ms`. What `peers` have sent meanwhile is read when the process goes on. */
function standStill(clock: ManualClock, ms: number, peers: () => void): void {
  clock.nowMs += ms
  const soon = clock.soon.bind(clock)
  let isRead = false
  clock.soon = (task) =>
    soon(() => {
      if (!isRead) peers()
      isRead = true
      task()
    })
  clock.advance(0)
}

test('after a standstill of the process, connections count as idle only when nothing has come', () => {
  const { net, clock, server } = serve([hotHandler(SEND, 'send', 10)], { idleMs: 120_000 })
  const [alive, silent] = [net.open(), net.open()]
  for (const socket of [alive, silent]) socket.deliver(frames(1))
  clock.advance(1_000)
  standStill(clock, 130_000, () => alive.deliver(frames(1)))
  deepEqual([alive.gone, silent.gone], [false, true])
  deepEqual([...server.closings], [['idle', 1]])
})

test('an answer that came while the process stood still counts, also after the time limit', () => {
  const clock = new ManualClock()
  const net = new FakeNet()
  const client = new RemotingClient({}, { env: { clock, net }, log: silentLogger })
  const outcomes: string[] = []
  client.connection('127.0.0.1:9876').request(SEND, null, null, 1_000, (error) => {
    outcomes.push(error?.code ?? 'answered')
  })
  const { socket } = net.connecting[0]!
  socket.events.connected!()
  clock.advance(100)
  const opaque = framesIn(socket.output())[0]!.opaque
  standStill(clock, 5_000, () => socket.deliver(frameOf({ code: 0, opaque, flag: 1 })))
  deepEqual(outcomes, ['answered'])
})
