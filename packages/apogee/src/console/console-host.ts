import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Logger } from '@apogee/base'
import type { ConsoleRequest } from '@apogee/console'
import { failureResponse, refusalOf } from '@apogee/console/gate'
import { ConsoleThread } from './console-thread.ts'
import type { ConsoleSetup } from './worker-messages.ts'

export interface ConsoleHostDeps {
  readonly log: Logger
  /** Null while the server starts. When anything but the certificates or NameServers changes, the console restarts. */
  setup(): ConsoleSetup | null
  voucherFor(peer: string): string | null
}

/** A body holds one message in base64, and brokers take messages of 4 MiB by default. */
const BODY_BYTES_MAX = 8 * 1024 * 1024
const BODIES_BYTES_MAX = 4 * BODY_BYTES_MAX
const IN_FLIGHT_MAX = 128
/** A client that reads nothing of its answer for this long is disconnected. */
const STALLED_MS = 60_000
/** The thread samples the cluster for this long after the last visit. Then it ends, and its memory is free again. */
const IDLE_MS = 24 * 3_600_000
/** The thread also samples between visits, so it gets the current NameServers this often. */
const RENEWAL_MS = 1000

const FAILURES = {
  starting: { status: 503, code: 'CONSOLE_STARTING', message: 'the server is starting' },
  busy: {
    status: 503,
    code: 'CONSOLE_BUSY',
    message: 'too many requests are in flight; try again',
  },
  large: {
    status: 413,
    code: 'CONSOLE_TOO_LARGE',
    message: `the request body exceeds ${BODY_BYTES_MAX} bytes`,
  },
  ended: { status: 503, code: 'CONSOLE_ENDED', message: 'the console has restarted; try again' },
} as const

type Failure = Parameters<typeof failureResponse>[1]

interface Running {
  readonly thread: ConsoleThread
  /** The part of the setup that requires a restart. */
  readonly setup: string
  readonly idle: NodeJS.Timeout
  readonly renewal: NodeJS.Timeout
}

/** Passes the HTTP requests for the console to its thread, which the first of them starts. */
export class ConsoleHost {
  private readonly deps: ConsoleHostDeps
  private running: Running | null = null
  private lastId = 0
  private inFlight = 0
  private bodyBytes = 0

  constructor(deps: ConsoleHostDeps) {
    this.deps = deps
  }

  async handle(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const head = headOf(incoming)
    const failure = await this.serve(head, incoming, response)
    if (failure === null) return
    if (response.headersSent) return void response.destroy()
    const { body, headers, status } = failureResponse(head.path, failure)
    response.writeHead(status, headers).end(body)
  }

  /** Passes the current certificates and NameServers to the running thread, which keeps its logins and its history. */
  renewSetup(): void {
    const setup = this.deps.setup()
    if (setup !== null) this.running?.thread.renewSetup(setup)
  }

  async stop(): Promise<void> {
    const { running } = this
    this.running = null
    clearTimeout(running?.idle)
    clearInterval(running?.renewal)
    await running?.thread.stop()
  }

  private async serve(
    head: Omit<ConsoleRequest, 'body' | 'voucher'>,
    incoming: IncomingMessage,
    response: ServerResponse,
  ): Promise<Failure | null> {
    const setup = this.deps.setup()
    if (setup === null) return FAILURES.starting
    // The thread checks again, since only it can learn whether another cluster has access control.
    const refusal = refusalOf(head, setup.settings)
    if (refusal !== null) return refusal
    if (this.inFlight >= IN_FLIGHT_MAX) return FAILURES.busy
    const chunks: Buffer[] = []
    let bytes = 0
    this.inFlight++
    try {
      for await (const chunk of incoming.iterator({
        destroyOnReturn: false,
      }) as AsyncIterable<Buffer>) {
        chunks.push(chunk)
        bytes += chunk.length
        this.bodyBytes += chunk.length
        if (bytes <= BODY_BYTES_MAX && this.bodyBytes <= BODIES_BYTES_MAX) continue
        return bytes > BODY_BYTES_MAX ? FAILURES.large : FAILURES.busy
      }
      const voucher = this.deps.voucherFor(head.peer)
      return await this.relay(
        // The certificates may have been renewed while the body was read.
        this.deps.setup() ?? setup,
        { ...head, voucher, body: Buffer.concat(chunks.splice(0)) },
        response,
      )
    } finally {
      // The rest of a body that is refused is read and dropped, so that the client gets to read the refusal.
      incoming.resume()
      this.inFlight--
      this.bodyBytes -= bytes
    }
  }

  private async relay(
    setup: ConsoleSetup,
    request: ConsoleRequest,
    response: ServerResponse,
  ): Promise<Failure | null> {
    const { idle, thread } = this.threadFor(setup)
    const id = ++this.lastId
    response.once('close', () => thread.abort(id))
    let answer = await thread.ask({ id, kind: 'request', request })
    if (answer === null) return FAILURES.ended
    const { headers, status } = answer.head!
    if (status < 400) idle.refresh()
    response.writeHead(
      status,
      answer.isLast ? { ...headers, 'content-length': answer.chunk.length } : headers,
    )
    for (; answer !== null; answer = await thread.ask({ id, kind: 'next' })) {
      await written(response, answer.chunk)
      if (!answer.isLast) continue
      response.end()
      return null
    }
    return FAILURES.ended
  }

  private threadFor(setup: ConsoleSetup): Running {
    const text = JSON.stringify({ ...setup, nameservers: null, clientTls: null, requiredTls: null })
    if (this.running?.setup === text && !this.running.thread.hasEnded) return this.running
    void this.stop()
    const idle = setTimeout(() => void this.stop(), IDLE_MS).unref()
    const renewal = setInterval(() => this.renewSetup(), RENEWAL_MS).unref()
    this.running = { thread: new ConsoleThread(setup, this.deps.log), setup: text, idle, renewal }
    return this.running
  }
}

function headOf({
  headers,
  httpVersion,
  method = '',
  socket,
  url = '',
}: IncomingMessage): Omit<ConsoleRequest, 'body' | 'voucher'> {
  return {
    method,
    httpVersion,
    path: url.split('?')[0]!,
    headers: headers as ConsoleRequest['headers'],
    peer: socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/, '') ?? '',
    isTls: 'encrypted' in socket,
  }
}

/** Resolves when the client has room for more, or has gone. */
async function written(response: ServerResponse, chunk: Uint8Array): Promise<void> {
  if (response.destroyed || response.write(chunk)) return
  const stalled = setTimeout(() => response.destroy(), STALLED_MS).unref()
  await new Promise<void>((resolve) => {
    const done = (): void => {
      response.off('drain', done).off('close', done)
      resolve()
    }
    response.on('drain', done).on('close', done)
  })
  clearTimeout(stalled)
}
