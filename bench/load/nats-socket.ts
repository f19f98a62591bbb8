// A connection to a NATS server. It speaks the few lines of the protocol that the loads need:
//   client:  CONNECT {json} | SUB subject sid | PUB subject reply size, then the payload | PONG
//   server:  INFO {json} | MSG subject sid [reply] size, then the payload | PING | -ERR text
// Every line and every payload ends with CR LF.
import type { Socket } from 'node:net'
import { connectTo, type Endpoint } from './endpoint.ts'
import { BENCH_PASSWORD } from './frames.ts'

/** The name of the only stream of a NATS candidate, and the subject that the stream stores. */
export const NATS_STREAM = 'bench'

export interface NatsListener {
  /** Called for each message of the inbox. Its payload is at [at, end) in `buffer`. */
  message(buffer: Buffer, at: number, end: number): void
  /** Called after the messages of one chunk. */
  chunkEnded?(): void
  closed(error: Error | null): void
}

const LINE_FEED = 0x0a
const SPACE = 0x20
const ZERO = 0x30
const LETTER_M = 0x4d
const LINE_END_SIZE = 2
const REQUEST_TIMEOUT_MS = 5000

let inboxes = 0

export class NatsSocket {
  /** The subject to which this connection subscribes. */
  readonly inbox: string = `_I.${process.pid}.${inboxes++}`
  private readonly listener: NatsListener
  private socket: Socket | null = null
  /** The beginning of a line or message whose end has not arrived. */
  private rest: Buffer | null = null

  constructor(listener: NatsListener) {
    this.listener = listener
  }

  async open(endpoint: Endpoint): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const socket = connectTo(endpoint, resolve).once('error', reject)
    await promise
    const { user = '' } = endpoint
    const hello = { verbose: false, ...(user === '' ? {} : { user, pass: BENCH_PASSWORD }) }
    this.socket = socket
    socket.on('error', (error) => this.listener.closed(error))
    socket.on('close', () => this.listener.closed(null))
    socket.on('data', (chunk: Buffer) => this.received(chunk))
    socket.write(`CONNECT ${JSON.stringify(hello)}\r\nSUB ${this.inbox} 1\r\n`)
  }

  write(bytes: Buffer | string): void {
    this.socket?.write(bytes)
  }

  close(): void {
    this.socket?.removeAllListeners('close')
    this.socket?.destroy()
  }

  private received(chunk: Buffer): void {
    const buffer = this.rest === null ? chunk : Buffer.concat([this.rest, chunk])
    let at = 0
    while (at < buffer.length) {
      let next = at
      while (next < buffer.length && buffer[next] !== LINE_FEED) next++
      if (++next > buffer.length) break
      if (buffer[at] === LETTER_M) {
        const end = next + numberBefore(buffer, next - LINE_END_SIZE)
        if (end + LINE_END_SIZE > buffer.length) break
        this.listener.message(buffer, next, end)
        next = end + LINE_END_SIZE
      } else this.control(buffer.toString('latin1', at, next))
      at = next
    }
    this.rest = at < buffer.length ? buffer.subarray(at) : null
    this.listener.chunkEnded?.()
  }

  private control(line: string): void {
    if (line.startsWith('PING')) this.write('PONG\r\n')
    else if (line.startsWith('-ERR')) this.listener.closed(new Error(line.trim()))
  }
}

/** Reads the decimal number between the last space before `end` and `end`. */
function numberBefore(buffer: Buffer, end: number): number {
  let value = 0
  for (let at = end - 1, unit = 1; buffer[at] !== SPACE; at--, unit *= 10) {
    value += ((buffer[at] ?? ZERO) - ZERO) * unit
  }
  return value
}

/** Calls the JetStream API over a connection of its own. Rejects when the answer is an error or does not come. */
export async function jetStreamRequest<Answer>(
  endpoint: Endpoint,
  call: string,
  request: object,
): Promise<Answer> {
  const { promise, resolve, reject } = Promise.withResolvers<string>()
  const socket = new NatsSocket({
    message: (buffer, at, end) => resolve(buffer.toString('utf8', at, end)),
    closed: (error) => reject(error ?? new Error(`${call}: NATS closed the connection`)),
  })
  await socket.open(endpoint)
  const timer = setTimeout(() => reject(new Error(`${call}: no answer`)), REQUEST_TIMEOUT_MS)
  try {
    const body = JSON.stringify(request)
    socket.write(`PUB $JS.API.${call} ${socket.inbox} ${Buffer.byteLength(body)}\r\n${body}\r\n`)
    const answer = JSON.parse(await promise) as Answer & { error?: { description: string } }
    if (answer.error !== undefined) throw new Error(`${call}: ${answer.error.description}`)
    return answer
  } finally {
    clearTimeout(timer)
    socket.close()
  }
}
