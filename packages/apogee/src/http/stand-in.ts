import { once } from 'node:events'
import { Worker } from 'node:worker_threads'

/** The worker's program. It is plain JavaScript in a string, so that the packages for users need no further file. */
const PROGRAM = `
const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads')
const server = process.getBuiltinModule('node:http').createServer((request, response) => {
  const isLivez = request.url.split('?')[0] === '/livez'
  response.writeHead(isLivez ? 200 : 503, { 'content-type': 'text/plain; charset=utf-8', connection: 'close' })
  response.end(isLivez ? 'ok\\n' : workerData.reason + '\\n')
})
server.maxConnections = workerData.connectionsMax
parentPort.on('message', (order) => {
  if (order === 'listen') return server.listen(workerData.port, workerData.host, () => parentPort.postMessage(null))
  server.close()
  parentPort.postMessage(null)
})
parentPort.postMessage(null)
`

/** Time for the worker to answer the connections that it has accepted. */
const LAST_ANSWERS_MS = 1000

interface StandInOptions {
  readonly host: string
  readonly port: number
  readonly connectionsMax: number
  /** The body of the answer 503, which every path but /livez gets. */
  readonly reason: string
}

/** A worker thread that answers probes while the main thread is blocked. Its methods reject when the worker fails. */
export class StandIn {
  private readonly worker: Worker

  private constructor(worker: Worker) {
    this.worker = worker
  }

  /** Resolves when the worker can listen without delay. */
  static async start(options: StandInOptions): Promise<StandIn> {
    const worker = new Worker(PROGRAM, { eval: true, workerData: options, execArgv: [] })
    await once(worker, 'message')
    return new StandIn(worker)
  }

  async listen(): Promise<void> {
    this.worker.postMessage('listen')
    await once(this.worker, 'message')
  }

  /** Resolves when the port is free. The worker ends a little later. */
  async close(): Promise<void> {
    this.worker.postMessage('close')
    await once(this.worker, 'message')
    this.worker.unref()
    setTimeout(() => void this.worker.terminate(), LAST_ANSWERS_MS).unref()
  }
}
