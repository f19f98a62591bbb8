// Starts NATS with JetStream and one stream in files: a single server, or a cluster with a replica on each server.
// NATS acknowledges from the page cache by default; synchronous flush selects `sync_interval: always`.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts, mustRun, RunningProcess } from '../../e2e/harness/processes.ts'
import { until } from '../../e2e/harness/until.ts'
import type { Endpoint } from '../load/endpoint.ts'
import { BENCH_PASSWORD, BENCH_USER } from '../load/frames.ts'
import { jetStreamRequest, NATS_STREAM } from '../load/nats-socket.ts'
import { Candidate, type CandidateOptions, type FlushMode } from './candidate.ts'
import { natsServer } from './peer-builds.ts'
import { untilListening } from './until-listening.ts'

const HOST = '127.0.0.1'
const READY_MS = 60_000
const REPLICAS = 3

interface StreamInfo {
  cluster?: { leader?: string; replicas?: { current: boolean }[] }
}

interface NatsOptions extends Pick<CandidateOptions, 'folder' | 'flush'> {
  /** Requires a password and TLS from clients, and mutual TLS between the servers. */
  secure: boolean
}

export async function startNats({ folder, flush, conf }: CandidateOptions): Promise<Candidate> {
  const server = await launch(folder, flush, {})
  await createStream(endpointOf(server, false), 1, conf)
  return server
}

export class NatsCluster {
  readonly servers: readonly Candidate[]
  private readonly endpoint: Endpoint

  private constructor(servers: readonly Candidate[], endpoint: Endpoint) {
    this.servers = servers
    this.endpoint = endpoint
  }

  static async start({ folder, flush, secure }: NatsOptions): Promise<NatsCluster> {
    const tls = secure ? await createCertificate(folder) : null
    const authorization = { user: BENCH_USER, password: BENCH_PASSWORD }
    const clients = secure ? { authorization, tls: { ...tls, handshake_first: true } } : {}
    const first = await freePorts(REPLICAS)
    const addresses = Array.from({ length: REPLICAS }, (_, index) => `${HOST}:${first + index}`)
    const routes = addresses.map((address) => `nats://${address}`)
    const servers: Candidate[] = []
    for (const [index, listen] of addresses.entries()) {
      const cluster = { name: 'bench', listen, routes, ...(secure ? { tls } : {}) }
      servers.push(await launch(join(folder, `n${index}`), flush, { cluster, ...clients }))
    }
    const endpoint = endpointOf(servers[0] as Candidate, secure)
    await createStream(endpoint, REPLICAS)
    return new NatsCluster(servers, endpoint)
  }

  /** Waits until the stream has a leader and its followers are current, and returns the leader. */
  async leader(): Promise<Candidate> {
    let leader: Candidate | undefined
    await until('the stream of NATS has a leader', READY_MS, async () => {
      const call = `STREAM.INFO.${NATS_STREAM}`
      const info = await jetStreamRequest<StreamInfo>(this.endpoint, call, {})
      leader = this.servers.find((one) => serverName(one.port) === info.cluster?.leader)
      const current = info.cluster?.replicas?.filter((one) => one.current) ?? []
      return leader !== undefined && current.length === REPLICAS - 1
    })
    return leader as Candidate
  }

  async end(): Promise<void> {
    for (const server of this.servers) await server.kill()
  }
}

function endpointOf({ port }: Candidate, secure: boolean): Endpoint {
  return { host: HOST, port, tls: secure, user: secure ? BENCH_USER : '' }
}

/** Creates a self-signed certificate, and returns the TLS settings that use and trust it. */
async function createCertificate(folder: string): Promise<Record<string, string>> {
  mkdirSync(folder, { recursive: true })
  const [cert, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench'
  const own = ['-addext', `subjectAltName=IP:${HOST}`, '-out', cert, '-keyout', key]
  await mustRun({ command: 'openssl', args: [...request.split(' '), ...own], timeoutMs: READY_MS })
  return { cert_file: cert, key_file: key, ca_file: cert }
}

function serverName(port: number): string {
  return `bench-${port}`
}

async function launch(folder: string, flush: FlushMode, settings: object): Promise<Candidate> {
  const command = await natsServer()
  const port = await freePorts(1)
  const file = join(folder, 'nats.conf')
  const sync = flush === 'sync' ? { sync_interval: 'always' } : {}
  const jetstream = { store_dir: join(folder, 'store'), ...sync }
  const conf = { server_name: serverName(port), listen: `${HOST}:${port}`, jetstream, ...settings }
  mkdirSync(folder, { recursive: true })
  writeFileSync(file, JSON.stringify(conf, null, 2))
  const startedMs = performance.now()
  const logFile = join(folder, 'nats.out')
  const running = new RunningProcess({ name: 'nats', command, args: ['-c', file], logFile })
  await untilListening(running, port)
  return new Candidate('nats', port, running, performance.now() - startedMs)
}

/** Repeats the request until it succeeds, because a cluster has to elect a leader first. */
async function createStream(
  endpoint: Endpoint,
  replicas: number,
  settings: object = {},
): Promise<void> {
  const config = {
    name: NATS_STREAM,
    subjects: [NATS_STREAM],
    storage: 'file',
    num_replicas: replicas,
    ...settings,
  }
  await until('NATS creates the stream', READY_MS, () =>
    jetStreamRequest(endpoint, `STREAM.CREATE.${NATS_STREAM}`, config).then(() => true),
  )
}
