import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import type { GrpcCall } from '../grpc-call.ts'
import { FrameFlag, FrameType, Setting } from './http2/frame-format.ts'
import { framed } from './testing/grpc-client.ts'
import {
  block,
  connectPeer,
  field,
  frame,
  MESSAGE,
  type Peer,
  settings,
  uint32,
} from './testing/raw-peer.ts'

const { DATA, GOAWAY, HEADERS, WINDOW_UPDATE } = FrameType
const { END_HEADERS, END_STREAM } = FrameFlag
const KIB = 1024
const LIMITS = { connectionMemoryMax: 1024 * KIB, messageBytesMax: 256 * KIB }
const LARGE = framed(Buffer.alloc(200 * KIB))

function open(id: number, path: string, ...more: Buffer[]): Buffer {
  return frame(HEADERS, END_HEADERS, id, block(path, ...more))
}

function data(id: number, bytes: Buffer): Buffer[] {
  const count = Math.ceil(bytes.length / 16_000)
  return Array.from({ length: count }, (_, i) =>
    frame(DATA, 0, id, bytes.subarray(i * 16_000, (i + 1) * 16_000)),
  )
}

function ids(count: number): number[] {
  return Array.from({ length: count }, (_, i) => 2 * i + 1)
}

/** Returns the status and the text with which a call has ended. */
function endOf(peer: Peer, id: number): string | undefined {
  const last = peer.received().find((one) => one.id === id && one.flags === 5)
  return last?.payload.toString('latin1').replace(/^.*grpc-status./s, '')
}

/** A client that reads everything, and has had a call open for a long time, as the SDKs have. */
function honestPeer(): Peer {
  const peer = connectPeer(LIMITS)
  const wide = 0x4000_0000
  peer.send(settings([Setting.INITIAL_WINDOW_SIZE, wide]), frame(WINDOW_UPDATE, 0, 0, uint32(wide)))
  peer.send(open(1, '/hold'))
  peer.settle(50_000)
  peer.echo.service.set('/keep', () => ({ takesOneMessage: true, message: () => {} }))
  return peer
}

/** Each makes the server hold 300 to 500 KiB. */
const HOARDERS: Readonly<Record<string, () => Buffer[]>> = {
  'unfinished requests': () =>
    ids(2).flatMap((id) => [open(id, '/echo'), ...data(id, LARGE.subarray(0, -1))]),
  'requests that their methods keep': () =>
    ids(2).flatMap((id) => [open(id, '/keep'), ...data(id, LARGE)]),
  'large headers': () => ids(7).map((id) => open(id, '/hold', field('x-a', 'a'.repeat(15_000)))),
  'open calls': () => ids(600).map((id) => open(id, '/hold')),
  'answers without a window': () => [
    settings([Setting.INITIAL_WINDOW_SIZE, 0]),
    ...ids(2).flatMap((id) => [open(id, '/echo'), ...data(id, LARGE)]),
  ],
  'answers whose last bytes stay unread': () => [
    settings([Setting.INITIAL_WINDOW_SIZE, LARGE.length - 1]),
    frame(WINDOW_UPDATE, 0, 0, uint32(1 << 20)),
    ...ids(2).flatMap((id) => [open(id, '/echo'), ...data(id, LARGE)]),
  ],
}

for (const [name, frames] of Object.entries(HOARDERS)) {
  test(`peers that hoard ${name} are closed, and an honest one is served`, () => {
    const honest = honestPeer()
    const hoarders = ids(5).map((round) => {
      const hoarder = honest.another()
      hoarder.send(...frames())
      honest.settle(500)
      honest.send(open(round + 2, '/echo'), ...data(round + 2, LARGE))
      honest.send(frame(DATA, END_STREAM, round + 2))
      honest.settle()
      equal(endOf(honest, round + 2), '0')
      ok(honest.server.heldBytes <= LIMITS.connectionMemoryMax)
      return hoarder
    })
    const closed = hoarders.filter((one) => one.isClosed())
    ok(closed.length >= 2 && closed.length < hoarders.length, `${closed.length} are closed`)
    const goodbye = closed[0]!.received().findLast(({ type }) => type === GOAWAY)
    match(goodbye!.payload.toString(), /connectionMemoryMax/)
    const line = honest.warnings.find(({ event }) => event === 'connections_closed')
    equal(line?.['key'], 'connectionMemoryMax')
    ok(closed.some(({ socket }) => line['peer'] === `127.0.0.1:${socket.localPort}`))
    for (const { socket } of hoarders) socket.destroy()
    honest.settle(1000)
    deepEqual([honest.server.heldBytes, honest.isClosed()], [0, false])
  })
}

test('a connection beyond its share loses single calls, also for what gzip expands to', () => {
  const peer = honestPeer()
  const packed = framed(gzipSync(Buffer.alloc(32 * KIB)), 1)
  for (const id of [3, 5, 7]) peer.send(open(id, '/keep'), ...data(id, LARGE))
  for (const id of [9, 11, 13]) {
    peer.send(open(id, '/keep', field('grpc-encoding', 'gzip')), ...data(id, packed))
  }
  peer.send(open(15, '/echo'), frame(DATA, END_STREAM, 15, MESSAGE))
  peer.settle()
  const statuses = ids(8).map((id) => endOf(peer, id)?.[0] ?? '-')
  equal(statuses.join(''), '------80')
  equal(peer.warnings[0]?.['peer'], `127.0.0.1:${peer.socket.localPort}`)
})

test('a message that does not come completely ends its call, however it trickles', () => {
  const peer = honestPeer()
  peer.send(open(3, '/echo'), ...data(3, LARGE.subarray(0, 100)), open(5, '/keep'))
  // This stream is always within a message, but each one is complete after a second.
  const shifted = Buffer.concat([MESSAGE.subarray(3), MESSAGE.subarray(0, 3)])
  peer.send(open(7, '/hold'), ...data(7, MESSAGE.subarray(0, 3)))
  for (let second = 0; second < 121; second++) {
    equal(endOf(peer, 3), undefined)
    peer.send(...data(3, Buffer.alloc(1)), ...data(7, shifted))
    peer.settle(1000)
  }
  for (const id of [3, 5]) match(endOf(peer, id)!, /^4.*not fully received within 120000 ms/s)
  deepEqual(
    [endOf(peer, 1), endOf(peer, 7), peer.server.heldBytes < 100],
    [undefined, undefined, true],
  )
  equal(peer.warnings[0]?.['reason'], 'message_incomplete')
})

test('memory that a method retains for an unread answer counts, and marks the connection', () => {
  const peer = connectPeer()
  const calls: GrpcCall[] = []
  peer.echo.service.set('/part', (call) => {
    calls.push(call)
    return { message: (bytes) => void call.send([bytes], 20_000_000) }
  })
  peer.send(settings([Setting.INITIAL_WINDOW_SIZE, 0]), open(1, '/part'), ...data(1, MESSAGE))
  peer.settle(300)
  deepEqual([peer.server.heldBytes, calls[0]!.isBacklogged], [20_000_000, true])
  peer.send(frame(WINDOW_UPDATE, 0, 1, uint32(100)))
  peer.settle(300)
  deepEqual([peer.server.heldBytes, calls[0]!.isBacklogged], [0, false])
})

test('one address has a limit of connections, and the log names the key', () => {
  const first = connectPeer({ connectionsPerAddressMax: 2 })
  const others = [first.another(), first.another()]
  first.settle()
  equal([first, ...others].filter((one) => one.isClosed()).length, 1)
  equal(first.warnings[0]?.['key'], 'connectionsPerAddressMax')
  for (const { socket } of [first, ...others]) socket.destroy()
  first.settle()
  const next = first.another()
  next.settle()
  equal(next.isClosed(), false)
})
