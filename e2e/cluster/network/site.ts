// A NameServer, and brokers in network namespaces. All brokers have the same ports, as pods do, so that one broker can get
// the address of another. This needs root.
import { join } from 'node:path'
import { type Place, SwitchedNetwork } from '../../faults/network/switched-network.ts'
import { apogeeCommand, startApogeeBrokerIn, startApogeeNamesrv } from '../../harness/apogee.ts'
import { freePorts, type RunningProcess, temporaryFolder } from '../../harness/processes.ts'
import { ServerProcess } from '../../harness/server.ts'
import { type BrokerConf, commonBrokerConf } from '../../harness/target.ts'

const BROKER_PORT = 10_911
const PLACES = 3

/** A broker with its volume. Its place and its configuration can change between two starts. */
export class Pod extends ServerProcess {
  place: Place
  conf: BrokerConf
  readonly storeDir: string
  private readonly dir: string
  private readonly namesrvAddr: string

  constructor(dir: string, namesrvAddr: string, place: Place, conf: BrokerConf) {
    super()
    this.dir = dir
    this.storeDir = join(dir, 'store')
    this.namesrvAddr = namesrvAddr
    this.place = place
    this.conf = conf
  }

  get address(): string {
    return `${this.place.address}:${BROKER_PORT}`
  }

  protected override async launch(): Promise<RunningProcess> {
    const { dir, namesrvAddr, storeDir } = this
    const { address, command } = this.place
    const haAllowedPeers = address.replace(/\d+$/, '0/24')
    const hosts = { brokerIP1: address, brokerIP2: address, bindAddress: address, haAllowedPeers }
    const brokerConf = { ...hosts, ...this.conf }
    const conf = commonBrokerConf(
      { dir, brokerConf },
      { namesrv: 0, broker: BROKER_PORT },
      storeDir,
    )
    return (await startApogeeBrokerIn(command, dir, conf, namesrvAddr)).running
  }

  protected override async end(running: RunningProcess): Promise<void> {
    const { code } = await running.stop()
    if (code !== 0) throw new Error(`the broker at ${this.address} ended with ${code}`)
  }
}

export class Site {
  readonly dir: string
  readonly network: SwitchedNetwork
  readonly namesrvAddr: string
  private readonly namesrv: RunningProcess
  private readonly pods: Pod[] = []

  private constructor(
    dir: string,
    network: SwitchedNetwork,
    namesrv: RunningProcess,
    port: number,
  ) {
    this.dir = dir
    this.network = network
    this.namesrv = namesrv
    this.namesrvAddr = `${network.hostAddress}:${port}`
  }

  /** `subnet`: see SwitchedNetwork. */
  static async start(name: string, subnet: number): Promise<Site> {
    const dir = temporaryFolder(name)
    const network = await SwitchedNetwork.create(`apogee-${name}`, subnet, PLACES)
    const port = await freePorts(1)
    const conf = { bindAddress: network.hostAddress }
    const { running } = await startApogeeNamesrv(join(dir, 'namesrv'), port, conf)
    return new Site(dir, network, running, port)
  }

  /** Starts a broker with a new volume at one of the places. */
  async startPod(place: number, conf: BrokerConf): Promise<Pod> {
    const dir = join(this.dir, `pod-${this.pods.length}`)
    const pod = new Pod(dir, this.namesrvAddr, this.network.places[place]!, conf)
    this.pods.push(pod)
    await pod.start()
    return pod
  }

  /** Runs a command of `apogee` against this cluster, and returns its output. */
  command(...words: string[]): Promise<string> {
    return apogeeCommand([...words, '-n', this.namesrvAddr])
  }

  /** Returns what `apogee doctor` prints. Its exit code is 1 when it finds a problem. */
  doctor(): Promise<string> {
    return this.command('doctor').catch((error: Error) => error.message)
  }

  async end(): Promise<void> {
    for (const pod of this.pods) await pod.kill()
    this.namesrv.kill()
    await this.namesrv.exited
    await this.network.dispose()
  }
}
