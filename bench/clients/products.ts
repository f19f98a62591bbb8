// Starts a server together with its own client library, for the scenarios that compare whole products.
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { accessConf } from '../../e2e/access/conf.ts'
import { startApogeeNamesrv } from '../../e2e/harness/apogee.ts'
import { createTopic, waitForRoute } from '../../e2e/harness/raw-client.ts'
import { createBenchUser } from '../candidates/bench-user.ts'
import type { Candidate, CandidateOptions } from '../candidates/candidate.ts'
import { javaClassPath, natsClient } from '../candidates/peer-builds.ts'
import { startCandidate } from '../candidates/start-candidate.ts'
import { type Experiment, withExperiment } from '../ceilings/experiment.ts'
import { BENCH_PASSWORD, BENCH_USER } from '../load/frames.ts'
import { NATS_STREAM } from '../load/nats-socket.ts'
import { ClientProcess } from './client-process.ts'
import { publishedEntry } from './published-entry.ts'

export const PRODUCT_TOPIC = 'BenchTopic'
/** Number of Apogee's queues and of Kafka's partitions. */
export const PRODUCT_QUEUES = 4
const ROUTE_TIMEOUT_MS = 60_000
const OUR_LOAD = fileURLToPath(new URL('./apogee-load.ts', import.meta.url))
const KAFKA_CLIENT_HEAP = ['-Xms1g', '-Xmx1g']

type ProductOptions = Omit<CandidateOptions, 'flush' | 'conf'>

/** The processes of one scenario. Each server has an empty topic and flushes asynchronously. */
export class Products {
  private readonly options: ProductOptions
  private readonly endings: (() => Promise<unknown>)[] = []

  constructor(options: ProductOptions) {
    this.options = options
  }

  /** Starts Apogee's NameServer and broker, and returns a function that starts a client of theirs. */
  async apogee({
    signed = false,
    tls = false,
    experiment,
    brokerConf,
  }: {
    signed?: boolean
    tls?: boolean
    experiment?: Experiment
    brokerConf?: CandidateOptions['conf']
  } = {}): Promise<(mode: 'singles' | 'bare-hash' | 'lists' | 'auto-batch') => ClientProcess> {
    const module = await publishedEntry('client')
    const conf = signed ? accessConf : {}
    const { running, ports } = await startApogeeNamesrv(
      join(this.options.folder, 'namesrv'),
      0,
      conf,
    )
    this.endings.push(() => running.stop())
    const namesrvAddr = `127.0.0.1:${ports.namesrv}`
    const start = (): Promise<Candidate> =>
      this.server('apogee', { ...conf, ...brokerConf, namesrvAddr })
    const server = await (experiment === undefined ? start() : withExperiment(experiment, start))
    await (signed ? createBenchUser : createTopic)(server.address, PRODUCT_TOPIC, PRODUCT_QUEUES)
    const security = {
      ...(signed ? { credentials: { accessKey: BENCH_USER, secretKey: BENCH_PASSWORD } } : {}),
      ...(tls ? { tls: { rejectUnauthorized: false } } : {}),
    }
    const words = [process.execPath, OUR_LOAD, module, namesrvAddr, PRODUCT_TOPIC]
    return (mode) => {
      const client = this.client(server, [...words, mode, JSON.stringify(security)])
      // The NameServer drops a broker that is suspended for long, until that broker registers again.
      client.ready = () => waitForRoute(namesrvAddr, PRODUCT_TOPIC, ROUTE_TIMEOUT_MS)
      return client
    }
  }

  async kafka(): Promise<ClientProcess> {
    const server = await this.server('kafka')
    const java = ['java', ...KAFKA_CLIENT_HEAP, '-cp', await javaClassPath('kafka')]
    const client = this.client(server, [...java, 'KafkaLoad', server.address, PRODUCT_TOPIC])
    await client.run('create', PRODUCT_QUEUES)
    return client
  }

  async nats(): Promise<ClientProcess> {
    const server = await this.server('nats')
    return this.client(server, [await natsClient(), server.address, NATS_STREAM])
  }

  async end(): Promise<void> {
    for (const ending of this.endings.toReversed()) await ending()
  }

  private async server(
    name: Candidate['name'],
    conf: CandidateOptions['conf'] = {},
  ): Promise<Candidate> {
    const folder = join(this.options.folder, name)
    const server = await startCandidate(name, { ...this.options, folder, flush: 'async', conf })
    // Apogee writes its CPU profile only when it stops in order.
    this.endings.push(() => (name === 'apogee' ? server.stop() : server.kill()))
    return server
  }

  private client(server: Candidate, words: readonly string[]): ClientProcess {
    const client = new ClientProcess(server, words, this.options)
    this.endings.push(() => client.kill())
    return client
  }
}
