import { deepEqual, equal, ok } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import { GrpcServer } from '../grpc-server.ts'
import { ManualSocket } from '../testing/manual-socket.ts'
import {
  block,
  connectPeer,
  field,
  frame,
  GREETING,
  goodbye,
  MESSAGE,
  type Peer,
  settings,
  uint32,
} from '../testing/raw-peer.ts'
import { ErrorCode, FrameFlag, FrameType, Setting } from './frame-format.ts'
import { PING_INTERVAL_MS } from './ping-answers.ts'

const { DATA, GOAWAY, HEADERS, PING, PRIORITY, RST_STREAM, SETTINGS, WINDOW_UPDATE } = FrameType
const { ACK, END_HEADERS, END_STREAM } = FrameFlag
const { ENHANCE_YOUR_CALM } = ErrorCode
const { INITIAL_WINDOW_SIZE } = Setting

const ping = frame(PING, 0, 0, Buffer.alloc(8))

function open(id: number, path = '/hold'): Buffer {
  return frame(HEADERS, END_HEADERS, id, block(path))
}

/** Joins the frames that `make` returns for `count` odd streams, from `firstId` on. */
function each(count: number, make: (id: number) => Buffer[], firstId = 1): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, at) => make(firstId + 2 * at)).flat())
}

function countOf(peer: Peer, type: number): number {
  return peer.received().filter((one) => one.type === type).length
}

describe('floods of settings', () => {
  test('a frame with many settings ends the connection', () => {
    const peer = connectPeer()
    peer.send(
      settings(...Array.from({ length: 33 }, (_, at) => [INITIAL_WINDOW_SIZE, at] as const)),
    )
    deepEqual(goodbye(peer), [ENHANCE_YOUR_CALM, 'more than 32 settings in a frame'])
  })

  test('only the last window of a frame counts', () => {
    const peer = connectPeer()
    peer.send(settings([INITIAL_WINDOW_SIZE, 0]), open(1, '/echo'), frame(DATA, 0, 1, MESSAGE))
    peer.send(settings([INITIAL_WINDOW_SIZE, 100], [INITIAL_WINDOW_SIZE, 2]))
    peer.settle()
    const data = peer.received().filter(({ type }) => type === DATA)
    deepEqual(
      data.map(({ payload }) => payload.length),
      [2],
    )
  })

  test('a change of the windows costs more with many streams', () => {
    const peer = connectPeer({ tickMs: 60_000 })
    peer.send(
      each(2048, (id) => [open(id)]),
      each(1000, (id) => [settings([INITIAL_WINDOW_SIZE, id])]),
    )
    deepEqual(goodbye(peer), [ENHANCE_YOUR_CALM, 'too many control frames'])
    ok(countOf(peer, SETTINGS) < 200, `${countOf(peer, SETTINGS)} changes were applied`)
  })
})

describe('floods of other frames', () => {
  const floods: Record<string, (id: number) => Buffer> = {
    pings: () => ping,
    'answers to pings': () => frame(PING, ACK, 0, Buffer.alloc(8)),
    'empty settings': () => settings(),
    'answers to settings': () => frame(SETTINGS, ACK, 0),
    'updates of the window of the connection': () => frame(WINDOW_UPDATE, 0, 0, uint32(1)),
    'updates of the window of a stream': () => frame(WINDOW_UPDATE, 0, 1, uint32(1)),
    priorities: (id) => frame(PRIORITY, 0, id, [0, 0, 0, 0, 1]),
    'empty data': () => frame(DATA, 0, 1),
    'data that is only padding': () => frame(DATA, FrameFlag.PADDED, 1, [2, 0, 0]),
    'resets of a closed stream': () => frame(RST_STREAM, 0, 3, uint32(8)),
    'headers for a closed stream': () => open(3),
    goodbyes: () => frame(GOAWAY, 0, 0, Buffer.alloc(8)),
    'unknown frames': () => frame(77, 0, 0),
    'malformed requests': (id) => frame(HEADERS, END_HEADERS, id, [0x83]),
    'requests beyond the limit of streams': (id) => open(id),
    'requests with too many headers': (id) =>
      frame(HEADERS, END_HEADERS, id, block('/hold', field('x', 'x'.repeat(200)))),
  }
  for (const [name, make] of Object.entries(floods)) {
    test(`${name} have a budget`, () => {
      const peer = connectPeer({
        controlFramesMax: 50,
        headerBytesMax: 300,
        streamsMax: 1,
        tickMs: 60_000,
      })
      peer.send(
        open(1),
        open(3),
        each(40, (id) => [make(id)], 5),
      )
      peer.settle()
      equal(peer.server.connectionCount, 1)
      peer.send(each(20, (id) => [make(id)], 101))
      deepEqual(goodbye(peer), [ENHANCE_YOUR_CALM, 'too many control frames'])
    })
  }

  test('resets that the peer provokes count as cancelled requests', () => {
    const faults = [
      (id: number) => frame(WINDOW_UPDATE, 0, id, uint32(0)),
      (id: number) => frame(WINDOW_UPDATE, 0, id, uint32(0x7fff_ffff)),
      (id: number) => frame(PRIORITY, 0, id, [1]),
      (id: number) => open(id),
    ]
    for (const fault of faults) {
      const peer = connectPeer({ cancelsMax: 20, tickMs: 60_000 })
      peer.send(each(50, (id) => [open(id), fault(id)]))
      deepEqual(goodbye(peer), [ENHANCE_YOUR_CALM, 'too many cancelled requests'])
      equal(peer.echo.noticed.calls.length, 21)
    }
  })
})

test('a connection whose input takes long is not read until the others have had their turn', () => {
  const clock = new ManualClock()
  let nowMs = 0
  clock.monotonicMs = () => nowMs
  const slow = {
    message(): void {
      nowMs += 4
    },
  }
  const server = new GrpcServer(
    {},
    { clock, log: silentLogger, service: new Map([['/slow', () => slow]]) },
  )
  const socket = new ManualSocket(clock)
  socket.events = server.accept(socket)
  socket.read(Buffer.concat([GREETING, open(1, '/slow')]))
  for (let turn = 0; turn < 2; turn++) {
    const pauses = [1, 2, 3].map(() => {
      socket.read(frame(DATA, 0, 1, MESSAGE))
      return socket.isPaused
    })
    deepEqual(pauses, [false, false, true])
    socket.events.drained()
    equal(socket.isPaused, true)
    clock.settle()
    equal(socket.isPaused, false)
  }
})

describe('busy clients that are honest', () => {
  test('may answer each message with a ping and window updates', () => {
    const peer = connectPeer({ controlFramesMax: 10, tickMs: 60_000 })
    const update = (id: number): Buffer => frame(WINDOW_UPDATE, 0, id, uint32(MESSAGE.length))
    peer.send(
      open(1, '/echo'),
      each(500, () => [frame(DATA, 0, 1, MESSAGE), ping, update(0), update(1)]),
    )
    peer.settle()
    deepEqual([countOf(peer, DATA), countOf(peer, PING), countOf(peer, GOAWAY)], [500, 500, 0])
  })

  test('get paced acknowledgments of frequent pings, each with its payload', () => {
    const peer = connectPeer()
    const answered = (): number[] =>
      peer.received().flatMap(({ type, payload }) => (type === PING ? [payload[0]!] : []))
    peer.send(frame(PING, 0, 0, Buffer.alloc(8, 1)), frame(PING, 0, 0, Buffer.alloc(8, 2)))
    peer.settle(PING_INTERVAL_MS / 2)
    deepEqual(answered(), [1])
    peer.settle(PING_INTERVAL_MS)
    deepEqual(answered(), [1, 2])
  })

  test('get a new budget in each interval', () => {
    const peer = connectPeer({ controlFramesMax: 10, tickMs: 100 })
    for (let round = 0; round < 10; round++) {
      peer.send(each(9, () => [ping]))
      peer.settle(200)
    }
    deepEqual([countOf(peer, PING), countOf(peer, GOAWAY)], [90, 0])
  })

  test('may cancel all their long polls at once', () => {
    const peer = connectPeer()
    peer.send(each(2048, (id) => [open(id), frame(DATA, END_STREAM, id, MESSAGE)]))
    peer.settle(1000)
    peer.send(each(2048, (id) => [frame(RST_STREAM, 0, id, uint32(8))]))
    peer.settle()
    deepEqual([peer.echo.noticed.closed, peer.server.connectionCount], [2048, 1])
  })
})
