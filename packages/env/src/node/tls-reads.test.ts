import { deepEqual, equal, ok } from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { Socket as StreamSocket } from 'node:net'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { runCount } from '@apogee/base/testing'
import { fc } from '@apogee/base/testing/fast-check'
import { NO_EVENTS } from '../discard-socket.ts'
import type { Socket } from '../ports.ts'
import { NodeNet } from './net.ts'
import { TlsReads } from './tls-reads.ts'

const RECORD = 16 * 1024
const host = '127.0.0.1'
const pem = (name: string): string =>
  readFileSync(new URL(`./testdata/server-${name}.pem`, import.meta.url), 'utf8')
const identity = { key: pem('key'), cert: pem('cert') }
/** All sockets share the read buffers of one NodeNet. */
const net = new NodeNet()

async function until(isReached: () => boolean): Promise<void> {
  const endMs = performance.now() + 10_000
  while (!isReached()) {
    ok(performance.now() < endMs, 'timed out')
    await nextTurn()
  }
}

async function connectedPair(
  isReaderAccepted = true,
): Promise<{ reader: Socket; writer: Socket } & Disposable> {
  const accepting = Promise.withResolvers<Socket>()
  const listener = net.listen({ host, port: 0, tls: () => identity }, accepting.resolve, () => {})
  await until(() => listener.port > 0)
  const outgoing = net.connect({ host, port: listener.port, tls: { ca: identity.cert } })
  const accepted = await accepting.promise
  listener.close()
  await until(() => accepted.encrypted && outgoing.encrypted)
  return {
    reader: isReaderAccepted ? accepted : outgoing,
    writer: isReaderAccepted ? outgoing : accepted,
    [Symbol.dispose]() {
      accepted.destroy()
      outgoing.destroy()
    },
  }
}

test('both ends receive the records of a write together, in a reused buffer', async () => {
  const buffers = new Set<ArrayBufferLike>()
  for (const isReaderAccepted of [true, false]) {
    using pair = await connectedPair(isReaderAccepted)
    const sizes: number[] = []
    pair.reader.events = {
      ...NO_EVENTS,
      lent(bytes) {
        sizes.push(bytes.length)
        buffers.add(bytes.buffer)
      },
    }
    pair.writer.write(Buffer.alloc(RECORD + 100))
    await until(() => sizes.length === 1)
    // No shorter record follows this one.
    pair.writer.write(Buffer.alloc(RECORD))
    await until(() => sizes.length === 2)
    deepEqual(sizes, [RECORD + 100, RECORD])
  }
  equal(buffers.size, 1)
})

test('a paused reader applies backpressure, and receives everything after it resumes', async () => {
  using pair = await connectedPair()
  const { reader, writer } = pair
  const size = 32 << 20
  let received = 0
  const read = (bytes: Buffer): void => {
    if (received === 0) reader.pause()
    received += bytes.length
  }
  reader.events = { ...NO_EVENTS, data: read, lent: read }
  equal(writer.write(Buffer.alloc(size)), false)
  await until(() => received > 0)
  for (let turn = 0; turn < 1000; turn++) await nextTurn()
  ok(received <= 4 * RECORD)
  ok(writer.pendingBytes > 0)
  reader.resume()
  await until(() => received === size)
})

test('a socket that is destroyed by the handler of another one receives nothing more', async () => {
  using first = await connectedPair()
  using second = await connectedPair()
  let reads = 0
  let closings = 0
  const lent = (): void => {
    reads++
    first.reader.destroy()
    second.reader.destroy()
  }
  for (const { reader, writer } of [first, second]) {
    reader.events = { ...NO_EVENTS, lent, closed: () => closings++ }
    writer.write(Buffer.alloc(RECORD))
  }
  await until(() => closings === 2)
  equal(reads, 1)
})

/** An adopted stream whose records arrive when the test says so. `sizes` has the size of each read. */
function scriptedStream(): { stream: Readable; arrive: (size: number) => void; sizes: number[] } {
  const callback = Symbol('kBufferCb')
  const stream = Object.assign(new Readable({ read() {} }), {
    _handle: { useUserBuffer() {} },
    [callback]: (_size: number) => {},
  })
  Object.assign(stream, { [Symbol('kBuffer')]: null })
  const sizes: number[] = []
  const read = (bytes: Buffer): number => sizes.push(bytes.length)
  new TlsReads().adopt(stream.on('data', read) as unknown as StreamSocket, read)
  return { stream, arrive: stream[callback], sizes }
}

test('a held record survives a pause that the end of the stream follows', async () => {
  const { arrive, sizes, stream } = scriptedStream()
  arrive(RECORD)
  stream.pause().push(null)
  await nextTurn()
  deepEqual(sizes, [])
  stream.resume()
  await until(() => stream.readableEnded)
  deepEqual(sizes, [RECORD])
})

test('a record that arrives directly after a resume does not overtake queued ones', async () => {
  const { arrive, sizes, stream } = scriptedStream()
  stream.pause()
  arrive(1)
  stream.resume()
  arrive(2)
  await until(() => sizes.length === 2)
  deepEqual(sizes, [1, 2])
})

interface Transfer {
  isReaderAccepted: boolean
  hasLent: boolean
  sizes: number[]
  /** For each read, whether the reader pauses in its handler. */
  pausesInRead: boolean[]
  /** For each turn of the event loop, whether the reader is paused. */
  pausesInTurn: boolean[]
}

const writeSize = fc.oneof(
  fc.nat(100),
  fc.nat(10 * RECORD),
  fc.nat(9).map((records) => records * RECORD),
)
const transfers: fc.Arbitrary<Transfer> = fc.record({
  isReaderAccepted: fc.boolean(),
  hasLent: fc.boolean(),
  sizes: fc.array(writeSize, { maxLength: 6 }),
  pausesInRead: fc.array(fc.boolean()),
  pausesInTurn: fc.array(fc.boolean()),
})

async function checkTransfer(transfer: Transfer, id: number): Promise<void> {
  using pair = await connectedPair(transfer.isReaderAccepted)
  const { reader, writer } = pair
  const received: Buffer[] = []
  const events: (Error | string | null)[] = []
  let isPaused = false
  const setPaused = (value = false): void => {
    isPaused = value
    if (value) reader.pause()
    else reader.resume()
  }
  const data = (bytes: Buffer): void => {
    if (isPaused || events.length > 0) events.push('read while paused or closed')
    setPaused(transfer.pausesInRead[received.length])
    received.push(bytes)
  }
  reader.events = { ...NO_EVENTS, data, closed: (error) => events.push(error) }
  if (transfer.hasLent) reader.events.lent = (bytes) => data(Buffer.from(bytes))
  const writes = transfer.sizes.map((outputLength, i) =>
    createHash('shake128', { outputLength }).update(`${id} ${i}`).digest(),
  )
  let turn = 0
  await until(() => {
    if (turn < writes.length) writer.write(writes[turn]!)
    if (turn >= writes.length - 1) writer.end()
    setPaused(transfer.pausesInTurn[turn++])
    return events.length > 0
  })
  deepEqual(events, [null])
  ok(Buffer.concat(received).equals(Buffer.concat(writes)))
}

test('full records directly before the end of the stream are delivered', async () => {
  for (const pausesInTurn of [[], [true, true, true], [false, true, true, true]]) {
    const transfer = { isReaderAccepted: true, hasLent: true, pausesInRead: [], pausesInTurn }
    await checkTransfer({ ...transfer, sizes: [RECORD] }, 0)
  }
})

test('concurrent sockets receive exactly what was written, with any sizes and pauses', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(transfers, { minLength: 2, maxLength: 4 }), async (all) => {
      await Promise.all(all.map(checkTransfer))
    }),
    { numRuns: runCount({ quick: 15, long: 400 }) },
  )
})
