import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { silentLogger } from '@apogee/base'
import type { Socket } from '@apogee/env'
import { SimWorld } from '@apogee/env/sim'
import { GrpcServer } from '../grpc-server.ts'
import { echoService } from '../testing/echo-service.ts'
import { block, connectPeer, frame, goodbye, MESSAGE, uint32 } from '../testing/raw-peer.ts'
import { FrameFlag, FrameType, PREFACE } from './frame-format.ts'

const { CONTINUATION, DATA, HEADERS, PING, RST_STREAM, SETTINGS, WINDOW_UPDATE } = FrameType
const { END_HEADERS, END_STREAM } = FrameFlag

describe('connections of HTTP/2', () => {
  test('a request is answered however the network cuts its frames', () => {
    for (let seed = 1; seed < 30; seed++) {
      const peer = connectPeer({}, seed)
      const headers = block('/echo')
      peer.send(frame(SETTINGS, 0, 0), frame(HEADERS, 0, 1, headers.subarray(0, 3)))
      peer.send(frame(CONTINUATION, 0, 1), frame(CONTINUATION, END_HEADERS, 1, headers.subarray(3)))
      for (const byte of MESSAGE) peer.send(frame(DATA, 0, 1, [byte]))
      peer.send(frame(DATA, 8 | END_STREAM, 1, [2, ...MESSAGE, 0, 0]))
      peer.settle()
      const answer = peer.received().filter(({ id }) => id === 1)
      deepEqual(
        answer.map(({ type }) => type),
        [HEADERS, DATA, DATA, HEADERS],
      )
      deepEqual(answer[2]!.payload, MESSAGE)
      equal(peer.server.connectionCount, 1)
    }
  })

  test('answers wait for the windows of the peer', () => {
    const peer = connectPeer()
    const small = Buffer.concat([Buffer.from([0, 4]), uint32(5)])
    const request = [
      frame(HEADERS, END_HEADERS, 1, block('/echo')),
      frame(DATA, END_STREAM, 1, MESSAGE),
    ]
    peer.send(frame(SETTINGS, 0, 0, small), ...request)
    peer.settle()
    const sent = (): number[] =>
      peer
        .received()
        .filter(({ id }) => id === 1)
        .map(({ payload, type }) => (type === DATA ? payload.length : -1))
    deepEqual(sent(), [-1, 5])
    peer.send(frame(WINDOW_UPDATE, 0, 1, uint32(1)))
    peer.settle()
    deepEqual(sent(), [-1, 5, 1])
    peer.send(frame(SETTINGS, 0, 0, Buffer.concat([Buffer.from([0, 4]), uint32(100)])))
    peer.settle()
    deepEqual(sent(), [-1, 5, 1, 1, -1])
  })
})

describe('the end of answers over HTTP/2', () => {
  test('a call is over when its answer is sent, however large that is', () => {
    const peer = connectPeer()
    const wide = Buffer.concat([Buffer.from([0, 4]), uint32(0x7fff_0000)])
    peer.send(frame(SETTINGS, 0, 0, wide), frame(WINDOW_UPDATE, 0, 0, uint32(0x7000_0000)))
    peer.send(frame(HEADERS, END_HEADERS, 1, block('/echo')))
    const parts = 10
    const head = Buffer.concat([Buffer.from([0]), uint32(parts * 16_000)])
    peer.send(frame(DATA, 0, 1, head))
    for (let part = 1; part <= parts; part++) {
      peer.send(frame(DATA, part === parts ? END_STREAM : 0, 1, Buffer.alloc(16_000)))
    }
    peer.settle()
    equal(peer.echo.noticed.closed, 1)
  })

  test('a method hears of an answer that may be lost', () => {
    for (const confirms of [false, true]) {
      const peer = connectPeer({ silentMs: 1000 })
      peer.send(frame(HEADERS, END_HEADERS, 1, block('/echo')), frame(DATA, END_STREAM, 1, MESSAGE))
      peer.settle()
      if (confirms) peer.send(frame(PING, 1, 0, Buffer.alloc(8)))
      peer.settle(5000)
      equal(peer.server.connectionCount, 0)
      equal(peer.echo.noticed.lost, confirms ? 0 : 1)
    }
    const peer = connectPeer()
    peer.send(frame(HEADERS, END_HEADERS, 1, block('/hold')), frame(RST_STREAM, 0, 1, uint32(8)))
    peer.settle()
    equal(peer.echo.noticed.lost, 1)
  })

  test('a peer that takes one answer after the other is read, and stays, however long that takes', () => {
    const peer = connectPeer({ stalledMs: 500 })
    const wide = Buffer.concat([Buffer.from([0, 4]), uint32(0x7fff_0000)])
    peer.send(frame(SETTINGS, 0, 0, wide), frame(WINDOW_UPDATE, 0, 0, uint32(0x7000_0000)))
    let bytes = 0
    const add = (count: number): void => {
      bytes += count
    }
    peer.socket.events = { ...peer.socket.events, data: (part) => add(part.length) }
    for (let id = 1; id < 20; id += 2) {
      peer.send(
        frame(HEADERS, END_HEADERS, id, block('/flood')),
        frame(DATA, END_STREAM, id, MESSAGE),
      )
    }
    for (let turn = 0; turn < 400 && bytes < 30_000_000; turn++) {
      peer.socket.pause()
      peer.settle(40)
      peer.socket.resume()
      peer.settle(1)
      if (turn === 20) peer.send(frame(HEADERS, END_HEADERS, 101, block('/hold')))
      if (turn === 30) equal(peer.echo.noticed.calls.length, 1)
    }
    equal(peer.server.connectionCount, 1)
    ok(bytes >= 30_000_000, `${bytes} bytes`)
  })
})

describe('limits of HTTP/2', () => {
  test('a silent peer is asked, and closed when it does not answer', () => {
    const peer = connectPeer({ silentMs: 10_000 })
    peer.send(frame(SETTINGS, 0, 0))
    peer.settle(11_000)
    equal(peer.received().filter(({ type }) => type === PING).length, 1)
    peer.send(frame(PING, 1, 0, Buffer.alloc(8)))
    peer.settle(15_000)
    equal(peer.server.connectionCount, 1)
    peer.settle(20_000)
    equal(peer.server.connectionCount, 0)
    ok(peer.isClosed())
  })

  test('after a standstill of the server, a peer that has spoken meanwhile is not silent', () => {
    const world = new SimWorld(1)
    const machine = world.host('server')
    const { clock, net } = machine.boot()
    const { service } = echoService()
    const server = new GrpcServer({ silentMs: 10_000 }, { clock, log: silentLogger, service })
    const accept = (socket: Socket): void => {
      socket.events = server.accept(socket)
    }
    net.listen({ host: 'server', port: 8081 }, accept, () => {})
    const peers = ['first', 'second'].map((host) => {
      const socket = world.host(host).boot().net.connect({ host: 'server', port: 8081 })
      socket.write(Buffer.concat([PREFACE, frame(SETTINGS, 0, 0)]))
      return socket
    })
    world.clock.runFor(1_000)
    equal(server.connectionCount, 2)
    machine.pause()
    world.clock.runFor(25_000)
    peers[0]!.write(frame(PING, 0, 0, Buffer.alloc(8)))
    world.clock.runFor(1_000)
    machine.resume()
    world.clock.runFor(1_000)
    equal(server.connectionCount, 1)
  })

  test('more calls than allowed are refused, and can be made again', () => {
    const peer = connectPeer({ streamsMax: 2 })
    for (const id of [1, 3, 5]) peer.send(frame(HEADERS, END_HEADERS, id, block('/hold')))
    peer.settle()
    const refused = peer.received().filter(({ type }) => type === RST_STREAM)
    deepEqual(
      refused.map(({ id, payload }) => [id, payload.readUInt32BE()]),
      [[5, 7]],
    )
    equal(peer.echo.noticed.calls.length, 2)
  })

  test('a peer that opens no window is closed when its answers take too much memory', () => {
    const peer = connectPeer({ connectionMemoryMax: 50_000_000 })
    peer.send(frame(HEADERS, END_HEADERS, 1, block('/flood')), frame(DATA, END_STREAM, 1, MESSAGE))
    peer.settle()
    equal(peer.server.connectionCount, 1)
    const tight = connectPeer({ connectionMemoryMax: 50_000 })
    tight.send(frame(HEADERS, END_HEADERS, 1, block('/flood')), frame(DATA, END_STREAM, 1, MESSAGE))
    tight.settle()
    equal(tight.server.connectionCount, 0)
  })
})

describe('memory of HTTP/2', () => {
  test('a peer that opens no window for its answers is closed after a while', () => {
    const peer = connectPeer({ stalledMs: 1000 })
    peer.send(frame(HEADERS, END_HEADERS, 1, block('/flood')), frame(DATA, END_STREAM, 1, MESSAGE))
    peer.settle(900)
    equal(peer.server.connectionCount, 1)
    peer.settle(1000)
    equal(peer.server.connectionCount, 0)
  })

  test('requests that take too much memory are refused, and give it back', () => {
    const peer = connectPeer({ connectionMemoryMax: 150_000, messageBytesMax: 61_000 })
    const open = (id: number): Buffer => frame(HEADERS, END_HEADERS, id, block('/hold'))
    const part = frame(
      DATA,
      0,
      0,
      Buffer.concat([Buffer.from([0]), uint32(60_001), Buffer.alloc(15_000)]),
    )
    const more = frame(DATA, 0, 0, Buffer.alloc(15_000))
    const on = (bytes: Buffer, id: number): Buffer =>
      Buffer.concat([bytes.subarray(0, 5), uint32(id), bytes.subarray(9)])
    for (const id of [1, 3])
      peer.send(open(id), on(part, id), on(more, id), on(more, id), on(more, id))
    peer.settle()
    const ended = peer.received().filter(({ flags, type }) => type === HEADERS && flags === 5)
    deepEqual(
      ended.map(({ id }) => id),
      [3],
    )
    ok(ended[0]!.payload.includes('\u{1}8'), 'status 8')
    peer.send(open(5), on(part, 5), on(more, 5))
    peer.settle()
    equal(peer.received().filter(({ id }) => id === 5).length, 0)
    // A message counts from its first part on.
    peer.send(open(7), on(part, 7))
    peer.settle()
    equal(peer.received().filter(({ id, type }) => id === 7 && type === HEADERS).length, 1)
  })

  test('the bytes that arrive behind a message that is being decompressed have a limit', () => {
    const peer = connectPeer({ messageBytesMax: 50_000 })
    const encoding = Buffer.from('\0\x0dgrpc-encoding\x04gzip', 'latin1')
    const packed = gzipSync(Buffer.alloc(50_000))
    const message = Buffer.concat([Buffer.from([1]), uint32(packed.length), packed])
    const more = frame(DATA, 0, 1, Buffer.alloc(15_000))
    peer.send(frame(HEADERS, END_HEADERS, 1, Buffer.concat([block('/hold'), encoding])))
    peer.send(frame(DATA, 0, 1, message), more, more, more)
    peer.settle()
    equal(peer.received().filter(({ type }) => type === HEADERS).length, 0)
    peer.send(more)
    peer.settle()
    const ended = peer.received().find(({ type }) => type === HEADERS)
    ok(ended!.payload.includes('\u{1}8'), 'status 8')
    equal(peer.echo.noticed.messages, 0)
  })
})

describe('hostile peers', () => {
  test('something else than HTTP/2 is closed at once', () => {
    const peer = connectPeer()
    peer.socket.write(Buffer.from('GET / HTTP/1.1\r\n\r\n'))
    peer.settle()
    equal(peer.server.connectionCount, 0)
  })

  test('wrong frames end the connection with the reason', () => {
    const cases: [Buffer[], number, RegExp][] = [
      [[frame(DATA, 0, 1, MESSAGE)], 1, /DATA on an idle stream/],
      [[frame(HEADERS, END_HEADERS, 2, block('/echo'))], 1, /stream ids must be odd/],
      [
        [frame(HEADERS, 0, 1, block('/echo')), frame(PING, 0, 0, Buffer.alloc(8))],
        1,
        /interrupted/,
      ],
      [[frame(CONTINUATION, 0, 1)], 1, /without HEADERS/],
      [[frame(HEADERS, END_HEADERS | 8, 1, [200, 1])], 1, /padding/],
      [[frame(HEADERS, END_HEADERS, 1, [0xff])], 9, /malformed headers/],
      [[frame(WINDOW_UPDATE, 0, 0, uint32(0))], 1, /window/],
      [[frame(WINDOW_UPDATE, 0, 0, uint32(0x7fff_ffff))], 3, /window/],
      [[frame(SETTINGS, 0, 0, [1, 2, 3])], 6, /size/],
      [[frame(PING, 0, 0, [1])], 6, /size/],
      [[frame(DATA, 0, 1, Buffer.alloc(16_385))], 6, /frame of/],
      [[frame(5, 0, 1, Buffer.alloc(8))], 1, /push/],
    ]
    for (const [frames, code, reason] of cases) {
      const peer = connectPeer()
      peer.send(...frames)
      const [foundCode, text] = goodbye(peer)
      match(text, reason)
      equal(foundCode, code, text)
    }
  })

  test('headers without an end take no memory', () => {
    const peer = connectPeer()
    peer.send(frame(HEADERS, 0, 1, block('/echo')))
    for (let count = 0; count < 1000; count++) peer.send(frame(CONTINUATION, 0, 1))
    deepEqual(goodbye(peer), [11, 'too many headers'])
  })

  test('a peer that only opens and cancels calls is closed', () => {
    const peer = connectPeer({ cancelsMax: 100, tickMs: 60_000 })
    for (let id = 1; id < 300; id += 2) {
      peer.send(
        frame(HEADERS, END_HEADERS, id, block('/hold')),
        frame(RST_STREAM, 0, id, uint32(8)),
      )
    }
    deepEqual(goodbye(peer), [11, 'too many cancelled requests'])
    const { calls, closed } = peer.echo.noticed
    equal(calls.length, closed)
  })

  test('a peer that takes no answers is not read either', () => {
    const peer = connectPeer({ controlFramesMax: Number.POSITIVE_INFINITY })
    peer.socket.pause()
    const ping = frame(PING, 0, 0, Buffer.alloc(8))
    const pings = Buffer.concat(Array.from({ length: 10_000 }, () => ping))
    for (let count = 0; count < 100; count++) peer.socket.write(pings)
    peer.settle(2000)
    ok(peer.socket.pendingBytes > 10_000_000, `${peer.socket.pendingBytes} bytes are not read`)
    peer.settle(130_000)
    equal(peer.server.connectionCount, 0)
  })
})
