// Starts NATS with JetStream and one stream in files: a single server, or a cluster with a replica on each server.
// All other settings are the defaults, so a message is acknowledged from the page cache.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts, RunningProcess } from '../../e2e/harness/processes.ts'
import { until } from '../../e2e/harness/until.ts'
import { jetStreamRequest, NATS_STREAM } from '../load/nats-socket.ts'
import { Candidate, type CandidateOptions } from './candidate.ts'
import { natsServer } from './peer-builds.ts'
import { untilListening } from './until-listening.ts'

const HOST = '127.0.0.1'
const READY_MS = 60_000
const REPLICAS = 3

interface StreamInfo {
  cluster?: { leader?: string; replicas?: { current: boolean }[] }
}

export async function startNats({ folder, flush }: CandidateOptions): Promise<Candidate> {
  if (flush === 'sync') throw new Error('NATS is measured only with asynchronous flush')
  const server = await launch(folder, {})
  await createStream(server, 1)
  return server
}

export class NatsCluster {
  private readonly servers: readonly Candidate[]

  private constructor(servers: readonly Candidate[]) {
    this.servers = servers
  }

  static async start(folder: string): Promise<NatsCluster> {
    const first = await freePorts(REPLICAS)
    const addresses = Array.from({ length: REPLICAS }, (_, index) => `${HOST}:${first + index}`)
    const routes = addresses.map((address) => `nats://${address}`)
    const servers: Candidate[] = []
    for (const [index, listen] of addresses.entries()) {
      const cluster = { name: 'bench', listen, routes }
      servers.push(await launch(join(folder, `n${index}`), { cluster }))
    }
    await createStream(servers[0] as Candidate, REPLICAS)
    return new NatsCluster(servers)
  }

  /** Waits until the stream has a leader and its followers are current, and returns the leader. */
  async leader(): Promise<Candidate> {
    const { port } = this.servers[0] as Candidate
    let leader: Candidate | undefined
    await until('the stream of NATS has a leader', READY_MS, async () => {
      const call = `STREAM.INFO.${NATS_STREAM}`
      const info = await jetStreamRequest<StreamInfo>(HOST, port, call, {})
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

function serverName(port: number): string {
  return `bench-${port}`
}

async function launch(folder: string, settings: object): Promise<Candidate> {
  const command = await natsServer()
  const port = await freePorts(1)
  const file = join(folder, 'nats.conf')
  const jetstream = { store_dir: join(folder, 'store') }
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
async function createStream({ port }: Candidate, replicas: number): Promise<void> {
  const config = {
    name: NATS_STREAM,
    subjects: [NATS_STREAM],
    storage: 'file',
    num_replicas: replicas,
  }
  await until('NATS creates the stream', READY_MS, () =>
    jetStreamRequest(HOST, port, `STREAM.CREATE.${NATS_STREAM}`, config).then(() => true),
  )
}
