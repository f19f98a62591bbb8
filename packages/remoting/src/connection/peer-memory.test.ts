import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import { ManualClock } from '@apogee/env/testing'
import { RequestCode } from '@apogee/protocol'
import { HandlerRegistry, PeerMemory, RemotingServer } from '../mod.ts'
import {
  FakeNet,
  type FakeSocket,
  frames,
  framesIn,
  hotHandler,
  recordingLogger,
} from '../testing/test-support.ts'

const SEND = RequestCode.SEND_MESSAGE_V2
const PULL = RequestCode.PULL_MESSAGE
const KIB = 1024
const MIB = KIB * KIB

const limits = {
  frameSizeMax: MIB,
  inFlightBytesMax: 6 * MIB,
  inFlightCloseBytes: 8 * MIB,
  outputPauseBytes: MIB,
  outputCloseBytes: 4 * MIB,
}
/** One read, or the answers of one slice, come on top before anybody looks. */
const SLACK = MIB

interface Ports {
  readonly clock: ManualClock
  readonly nets: readonly [FakeNet, FakeNet]
  readonly servers: readonly RemotingServer[]
  readonly memory: PeerMemory
  readonly log: ReturnType<typeof recordingLogger>
}

/** Two ports with one bound, as a broker has them. */
function twoPorts(): Ports {
  const clock = new ManualClock()
  const nets = [new FakeNet(), new FakeNet()] as const
  const memory = new PeerMemory()
  const log = recordingLogger()
  const registry = new HandlerRegistry().add(
    hotHandler(SEND, 'send', 10),
    hotHandler(PULL, 'pull', 60 * KIB),
  )
  const servers = nets.map((net) => {
    const options = { host: '127.0.0.1', port: 0, ...limits }
    const server = new RemotingServer(options, { env: { clock, net }, registry, log, memory })
    void server.start()
    return server
  })
  return { clock, nets, servers, memory, log }
}

/** Counts from outside how many bytes the sockets, scanners and answers really take. */
function held(sockets: readonly { socket: FakeSocket; unfinished: number }[]): number {
  return sockets.reduce(
    (sum, { socket, unfinished }) => sum + (socket.gone ? 0 : socket.pendingBytes + unfinished),
    0,
  )
}

type Kind = 'half frame' | 'never reads' | 'reads a little'

test('bad peers hold no more memory than the bound together, and honest ones stay connected', () => {
  // fast-check prints the seed of a run that fails.
  fc.assert(
    fc.property(fc.integer(), (seed) => {
      const random = new Prng(seed)
      const { clock, log, memory, nets, servers } = twoPorts()
      const honest = nets.map((net) => net.open('10.0.0.8'))
      const bad: { socket: FakeSocket; kind: Kind; unfinished: number }[] = []
      const large = frames(1, SEND, 900 * KIB)
      const kinds = ['half frame', 'never reads', 'reads a little'] as const
      for (let round = 0; round < 120; round++) {
        const kind = kinds[random.below(3)]!
        const socket = nets[random.below(2)]!.open('10.6.6.6')
        socket.stuck = kind !== 'half frame'
        bad.push({ socket, kind, unfinished: 0 })
        for (const one of bad) {
          if (one.socket.gone || random.chance(0.7)) continue
          if (one.kind === 'half frame') {
            const size = Math.min(64 * KIB, large.length - 1 - one.unfinished)
            one.socket.deliver(large.subarray(one.unfinished, one.unfinished + size))
            one.unfinished += size
          } else if (!one.socket.paused) one.socket.deliver(frames(4, PULL))
          clock.settle()
          ok(memory.bytes <= limits.inFlightCloseBytes + SLACK, `${memory.bytes} bytes counted`)
          const real = held(bad)
          ok(real <= limits.inFlightCloseBytes + SLACK, `${real} bytes held`)
        }
        for (const socket of honest) {
          // A large message comes in pieces, as over a network.
          for (let at = 0; at < large.length; at += 64 * KIB) {
            socket.deliver(large.subarray(at, at + 64 * KIB))
          }
          socket.deliver(frames(2, PULL))
          clock.advance(random.below(60))
          equal(socket.gone, false)
        }
      }
      clock.advance(3_000)
      for (const socket of honest) equal(framesIn(socket.output()).length, 360)
      const closed = servers.reduce((sum, { closings }) => sum + (closings.get('memory') ?? 0), 0)
      ok(closed > 0)
      const line = log.events.find(({ event }) => event === 'connections_closed')
      equal(line?.['key'], 'connectionMemoryMax')
      for (const { socket } of bad) socket.peerCloses()
      equal(memory.bytes, 0)
    }),
    { numRuns: 4 },
  )
})

test('tiny answers that nobody reads are counted with what they take, not with their size', () => {
  const { clock, memory, nets, servers } = twoPorts()
  const greedy = nets[0].open()
  greedy.stuck = true
  for (let i = 0; i < 1_000; i++) {
    greedy.deliver(frames(1))
    clock.settle()
  }
  ok(memory.bytes > 1_000 * 512, `${memory.bytes} bytes for 1,000 answers`)
  equal(servers[0]!.connections.size, 1)
  greedy.drain()
  clock.advance(100)
  equal(memory.bytes, 0)
})

test('a peer that holds memory just below the bound does not keep others paused', () => {
  const { clock, nets } = twoPorts()
  const idle = Array.from({ length: 6 }, () => nets[0].open('10.6.6.6'))
  for (const socket of idle) socket.deliver(frames(1, SEND, 900 * KIB).subarray(0, 850 * KIB))
  clock.advance(500)
  const honest = nets[0].open('10.0.0.8')
  const large = frames(1, SEND, 1_000 * KIB)
  honest.deliver(large.subarray(0, 990 * KIB))
  equal(honest.paused, true)
  clock.advance(1_200)
  equal(honest.paused, false)
  honest.deliver(large.subarray(990 * KIB))
  equal(framesIn(honest.output()).length, 1)
  ok(idle.some(({ gone }) => gone))
})

test('a pause that is over does not count when memory runs short again', () => {
  const { clock, memory, nets } = twoPorts()
  const large = frames(1, SEND, 1_000 * KIB)
  const begin = (size: number): FakeSocket => {
    const socket = nets[0].open('10.0.0.8')
    socket.deliver(large.subarray(0, size * KIB))
    return socket
  }
  const others = Array.from({ length: 11 }, () => begin(500))
  const biggest = begin(990)
  equal(biggest.paused, true)
  deepEqual(
    others.map(({ paused }) => paused),
    others.map(() => false),
  )
  biggest.peerCloses()
  clock.advance(3_000)
  const next = begin(990)
  ok(memory.bytes > limits.inFlightBytesMax, `${memory.bytes} bytes`)
  equal(next.paused, true)
  deepEqual(
    [...others, next].filter(({ gone }) => gone),
    [],
  )
})
