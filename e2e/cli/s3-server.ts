// A real SeaweedFS on loopback, behind a relay in which a test can hold a request.
import { once } from 'node:events'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { condaProgram } from '../harness/builds.ts'
import { freePorts, RunningProcess, temporaryFolder } from '../harness/processes.ts'

export const S3_KEYS = { accessKey: 'test-access-key', secretKey: 'test-secret-key' } as const

/** Each part of SeaweedFS has an HTTP port and a gRPC port. */
const PARTS = ['s3', 'master', 'volume', 'filer']

export interface Hold {
  readonly matches: (request: IncomingMessage) => boolean
  /** The part of the request that reaches the storage while it is held. */
  readonly delivered: 'nothing' | 'half' | 'all'
}

export interface HeldRequest {
  /** Lets a request of which nothing was delivered proceed. */
  release(): void
}

export class S3Server {
  /** The number of bytes in the bodies of all requests. */
  receivedBytes = 0
  private readonly weed: RunningProcess
  private readonly port: number
  private readonly relay = createServer((incoming, response) => {
    this.forward(incoming, response).catch(() => response.destroy())
  })
  private waiting: (Hold & { resolve: (held: HeldRequest) => void }) | null = null

  private constructor(weed: RunningProcess, port: number) {
    this.weed = weed
    this.port = port
  }

  /** The storage accepts requests a few seconds after this resolves. */
  static async start(): Promise<S3Server> {
    const folder = temporaryFolder('s3')
    const identity = { name: 'test', credentials: [S3_KEYS], actions: ['Admin'] }
    writeFileSync(join(folder, 's3.json'), JSON.stringify({ identities: [identity] }))
    mkdirSync(join(folder, 'data'))
    const first = await freePorts(8)
    const ports = PARTS.flatMap((part, index) => [
      `-${part}.port=${first + 2 * index}`,
      `-${part}.port.grpc=${first + 2 * index + 1}`,
    ])
    const args = ['-logtostderr', 'server', '-dir=data', '-ip=127.0.0.1', '-ip.bind=127.0.0.1']
    args.push('-master.telemetry=false', '-master.volumeSizeLimitMB=64', '-volume.max=32')
    args.push('-volume.minFreeSpace=64MiB', '-s3', '-s3.config=s3.json', '-s3.port.iceberg=0')
    args.push('-s3.localSocket=s3.sock', '-filer.localSocket=filer.sock', ...ports)
    const weed = new RunningProcess({
      name: 'SeaweedFS',
      command: await condaProgram('weed', 'conda-s3'),
      args,
      cwd: folder,
      env: { HOME: folder },
      logFile: join(folder, 'weed.log'),
    })
    const server = new S3Server(weed, first)
    await once(server.relay.listen(0, '127.0.0.1'), 'listening')
    return server
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.relay.address() as AddressInfo).port}`
  }

  /** Resolves when the next matching request is held. Its client gets no response. */
  hold(hold: Hold): Promise<HeldRequest> {
    return new Promise((resolve) => {
      this.waiting = { ...hold, resolve }
    })
  }

  async stop(): Promise<void> {
    this.relay.close().closeAllConnections()
    this.weed.kill()
    await this.weed.exited
    // No option moves these sockets.
    for (const [index, part] of PARTS.entries())
      rmSync(`/tmp/seaweedfs-${part}-grpc-${this.port + 2 * index + 1}.sock`, { force: true })
  }

  private async forward(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const hold = this.waiting?.matches(incoming) === true ? this.waiting : null
    if (hold !== null) this.waiting = null
    const body = await buffer(incoming)
    this.receivedBytes += body.length
    if (hold?.delivered === 'nothing')
      await new Promise<void>((release) => hold.resolve({ release }))
    const { headers, method, url: path } = incoming
    const outgoing = request({ host: '127.0.0.1', port: this.port, method, path, headers })
    outgoing.on('error', () => response.destroy())
    response.on('close', () => outgoing.destroy())
    const report = (): void => hold?.resolve({ release: () => response.destroy() })
    if (hold?.delivered === 'half') {
      outgoing.write(body.subarray(0, body.length >> 1), report)
      return
    }
    outgoing.end(body).on('response', (answer) => {
      if (hold?.delivered === 'all') answer.resume().on('end', report)
      else answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
    })
  }
}
