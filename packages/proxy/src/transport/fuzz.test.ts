// Whole connections with random frames, which are cut anywhere.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { type Logger, Prng, silentLogger } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { simEnv } from '@apogee/env/sim'
import { GrpcServer, type GrpcServerOptions } from './grpc-server.ts'
import {
  DEFAULT_WINDOW,
  FRAME_PAYLOAD_MAX,
  FrameFlag,
  FrameType,
  PREFACE,
} from './http2/frame-format.ts'
import { StreamOutput } from './http2/stream-output.ts'
import { echoService } from './testing/echo-service.ts'
import { ManualSocket } from './testing/manual-socket.ts'
import { mutate, RandomFrames } from './testing/random-frames.ts'
import { block, type Frame, frame, framesOf, GREETING, MESSAGE } from './testing/raw-peer.ts'

const SEEDS = seeds({ quick: 40, long: 400 })
const { DATA, GOAWAY, HEADERS, RST_STREAM, WINDOW_UPDATE } = FrameType
const { END_HEADERS, END_STREAM } = FrameFlag

/** Messages of this size are decompressed without a thread, so that a seed repeats its run. */
const LIMITS = { messageBytesMax: 32 * 1024, headerBytesMax: 1000, stalledMs: 30_000 }
/** Limits that random connections reach. */
const TIGHT: readonly Partial<GrpcServerOptions>[] = [
  {},
  {},
  { streamsMax: 3 },
  { cancelsMax: 2 },
  { controlFramesMax: 5 },
  { stalledMs: 100, silentMs: 200 },
  { connectionMemoryMax: 60_000 },
  { messageMs: 100 },
]

/** A server with one connection that gets random input. */
class Run {
  readonly socket: ManualSocket
  private readonly clock = simEnv(1).clock
  private readonly echo = echoService()
  private readonly server: GrpcServer
  private readonly random: Prng

  constructor(random: Prng, options: Partial<GrpcServerOptions>) {
    const log: Logger = {
      ...silentLogger,
      error: (fields) => equal((fields as { path?: string }).path, '/fail'),
    }
    this.random = random
    this.server = new GrpcServer(
      { ...LIMITS, ...options },
      { clock: this.clock, log, service: this.echo.service },
    )
    this.socket = this.connect()
  }

  /** Feeds the bytes in random pieces, while time passes and the peer sometimes stops reading. */
  feed(bytes: Buffer): void {
    const { clock, random, socket } = this
    for (let at = 0; at < bytes.length && !socket.isClosed; ) {
      const end = at + 1 + random.below(random.chance(0.6) ? 20 : random.chance(0.7) ? 500 : 65_536)
      socket.read(bytes.subarray(at, end))
      at = end
      if (random.chance(0.1)) socket.setFull(random.chance(0.4))
      clock.runFor(random.chance(0.03) ? 300 : 0)
    }
    socket.setFull(false)
    clock.runFor(1)
  }

  /** Cancels the calls that are left, and checks that the open connection then holds nothing and waits for nothing. */
  cancelAll(frames: readonly Buffer[]): void {
    const requests = frames.filter((one) => one[3] === HEADERS)
    this.feed(
      Buffer.concat(requests.map((one) => frame(RST_STREAM, 0, one.readUInt32BE(5), [0, 0, 0, 8]))),
    )
    this.clock.runFor(LIMITS.stalledMs + 1000)
    deepEqual([this.server.connectionCount, this.server.heldBytes], [1, 0], 'an idle connection')
  }

  /** Closes the connection, and checks that nothing is left of it and that the next client is served. */
  finish(): void {
    const { clock, echo, server } = this
    this.socket.destroy(this.random.chance(0.5) ? new Error('reset') : undefined)
    clock.runFor(1)
    equal(server.connectionCount, 0)
    equal(echo.noticed.closed, echo.noticed.calls.length, 'each call is closed once')
    equal(server.heldBytes, 0, 'all memory is given back')
    const honest = this.connect()
    const call = [
      frame(HEADERS, END_HEADERS, 1, block('/echo')),
      frame(DATA, END_STREAM, 1, MESSAGE),
    ]
    honest.read(Buffer.concat([GREETING, ...call]))
    deepEqual(answerOf(outputOf(honest), 1), MESSAGE)
  }

  private connect(): ManualSocket {
    const socket = new ManualSocket(this.clock)
    socket.events = this.server.accept(socket)
    return socket
  }
}

/** Returns the frames that the server has sent, and checks their order within each stream. */
function outputOf(socket: ManualSocket): Frame[] {
  const frames = framesOf(Buffer.concat(socket.written))
  const states = new Map<number, 'open' | 'ended'>()
  for (const [at, { flags, id, payload, type }] of frames.entries()) {
    ok(payload.length <= FRAME_PAYLOAD_MAX)
    // Damage can produce a very high stream ID. The server then asks for a new connection, but keeps serving this one.
    const isFinal = type === GOAWAY && !payload.includes('stream IDs are nearly exhausted')
    if (isFinal) equal(at, frames.length - 1, 'GOAWAY is the last frame')
    if (type === RST_STREAM) states.set(id, 'ended')
    if (type !== DATA && type !== HEADERS) continue
    ok(
      states.get(id) === 'open' || (type === HEADERS && !states.has(id)),
      `a frame out of order on stream ${id}`,
    )
    states.set(id, (flags & END_STREAM) === 0 ? 'open' : 'ended')
  }
  return frames
}

/** Returns the data of a response that has ended with the status OK. */
function answerOf(output: readonly Frame[], stream: number): Buffer {
  const frames = output.filter(({ id }) => id === stream)
  const last = frames.findLast(({ type }) => type === HEADERS)
  ok(last?.payload.includes('grpc-status\x010'), `stream ${stream} ends with OK`)
  return Buffer.concat(frames.filter(({ type }) => type === DATA).map(({ payload }) => payload))
}

/** Checks that the server has never sent more data than the window of the connection allowed. */
function feedWithinWindow(run: Run, frames: readonly Buffer[]): void {
  // The last frame opens the window wide.
  const input = Buffer.concat(frames.slice(0, -1))
  run.feed(Buffer.concat([PREFACE, input]))
  let window = DEFAULT_WINDOW
  for (const { id, payload, type } of framesOf(input))
    if (type === WINDOW_UPDATE && id === 0) window += payload.readUInt32BE()
  for (const { payload, type } of outputOf(run.socket)) if (type === DATA) window -= payload.length
  ok(window >= 0, 'the window of the connection is respected')
  run.feed(frames.at(-1)!)
}

/** Calls `play` for each seed. It returns the number of frames in both directions, which bounds the turns of streams. */
function eachSeed(play: (random: Prng) => number): void {
  const original = Object.getOwnPropertyDescriptor(StreamOutput.prototype, 'pump')!
  let turns = 0
  StreamOutput.prototype.pump = function () {
    turns++
    ;(original.value as () => void).call(this)
  }
  let seed = SEEDS.first
  try {
    for (; seed < SEEDS.first + SEEDS.count; seed++) {
      turns = 0
      const frames = play(new Prng(seed))
      ok(turns <= 2 * frames, `${turns} turns of streams for ${frames} frames`)
    }
  } catch (cause) {
    throw new Error(`APOGEE_SEED=${seed}`, { cause })
  } finally {
    Object.defineProperty(StreamOutput.prototype, 'pump', original)
  }
}

test('each correct call gets its answer, whatever the other streams of its connection do', () => {
  eachSeed((random) => {
    const client = new RandomFrames(random)
    const frames = client.make(80)
    const run = new Run(random, {})
    feedWithinWindow(run, frames)
    const output = outputOf(run.socket)
    equal(output.find(({ type }) => type === GOAWAY)?.payload.toString('latin1', 8), undefined)
    for (const [id, bytes] of client.expected)
      ok(answerOf(output, id).equals(bytes), `the answer of stream ${id}`)
    run.cancelAll(frames)
    run.finish()
    return frames.length + output.length
  })
})

function playDamaged(random: Prng, steps: number): number {
  const frames = new RandomFrames(random).make(steps)
  for (let count = random.below(5); count > 0; count--) mutate(frames, random)
  const run = new Run(random, TIGHT[random.below(TIGHT.length)]!)
  const bytes = Buffer.concat([PREFACE, ...frames])
  run.feed(random.chance(0.7) ? bytes : bytes.subarray(0, random.below(bytes.length)))
  run.finish()
  return frames.length + outputOf(run.socket).length
}

test('damaged frames and tight limits leave nothing behind, and the next client is served', () => {
  // Most damage ends a connection, so many short ones try more than one long one.
  const lengths = [60, 20, 20, 12, 12, 12, 12, 12]
  eachSeed((random) => lengths.reduce((frames, steps) => frames + playDamaged(random, steps), 0))
})
