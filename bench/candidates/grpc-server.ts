// A broker that serves gRPC clients in its own process, with its NameServer: Apogee's, or Apache's with its proxy in local
// mode.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { startApacheNamesrv, startApacheProxy } from '../../e2e/harness/apache.ts'
import { startApogeeNamesrv, startApogeeProcess } from '../../e2e/harness/apogee.ts'
import { freePorts, type RunningProcess } from '../../e2e/harness/processes.ts'
import { CLUSTER_NAME, writeConf } from '../../e2e/harness/target.ts'
import { Candidate, type CandidateOptions } from './candidate.ts'
import type { PairName } from './pair.ts'
import { APACHE_HEAP, brokerConf, withProfile } from './start-candidate.ts'

interface Addresses {
  readonly grpcPort: number
  readonly brokerAddr: string
  readonly namesrvAddr: string
}

/** The process of the broker. Its `port` is that for gRPC clients. */
export class GrpcServer extends Candidate {
  readonly brokerAddr: string
  readonly namesrvAddr: string
  private readonly namesrv: RunningProcess

  constructor(
    name: PairName,
    { brokerAddr, grpcPort, namesrvAddr }: Addresses,
    broker: { running: RunningProcess; readyMs: number },
    namesrv: RunningProcess,
  ) {
    super(name, grpcPort, broker.running, broker.readyMs)
    this.brokerAddr = brokerAddr
    this.namesrvAddr = namesrvAddr
    this.namesrv = namesrv
  }

  override async stop(): Promise<void> {
    await super.stop()
    await this.kill()
  }

  override async kill(): Promise<void> {
    await super.kill()
    this.namesrv.kill()
    await this.namesrv.exited
  }
}

export async function startGrpcServer(
  name: PairName,
  options: CandidateOptions,
): Promise<GrpcServer> {
  const { folder, pin, profileFolder } = options
  mkdirSync(folder, { recursive: true })
  const namesrvPort = await freePorts(1)
  const namesrvAddr = `127.0.0.1:${namesrvPort}`
  const namesrvDir = join(folder, 'namesrv')
  const namesrv =
    name === 'apache'
      ? await startApacheNamesrv(namesrvDir, namesrvPort)
      : (await startApogeeNamesrv(namesrvDir, namesrvPort)).running
  const port = (await freePorts(6)) + 2
  const grpcPort = port + 2
  // The harness configures Apache's proxy for this cluster.
  const conf = { ...brokerConf(options, port), brokerClusterName: CLUSTER_NAME, namesrvAddr }
  const startedMs = performance.now()
  const running =
    name === 'apache'
      ? await startApacheProxy(folder, {
          port: grpcPort,
          namesrvAddr,
          brokerConf: conf,
          fixedHeap: APACHE_HEAP,
        })
      : await withProfile(profileFolder, async () => {
          const all = { ...conf, grpcServerPort: grpcPort }
          const args = ['-c', writeConf(folder, 'broker.conf', all)]
          return (await startApogeeProcess('broker', args, folder, options.bin)).running
        })
  const broker = { running, readyMs: performance.now() - startedMs }
  const addresses = { brokerAddr: `127.0.0.1:${port}`, grpcPort, namesrvAddr }
  const server = new GrpcServer(name, addresses, broker, namesrv)
  if (pin) server.pinToServerCores()
  return server
}
