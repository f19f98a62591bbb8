// A NameServer, and brokers in network namespaces. All brokers have the same ports, as pods do, so that one broker can get
// the address of another. This needs root.
import { join } from 'node:path'
import { SwitchedNetwork } from '../../faults/network/switched-network.ts'
import { apogeeCommand } from '../../harness/apogee.ts'
import { BrokerNode } from '../../harness/broker-node.ts'
import { startNamesrv } from '../../harness/name-server.ts'
import { temporaryFolder } from '../../harness/processes.ts'
import type { Server } from '../../harness/server.ts'
import type { BrokerConf } from '../../harness/target.ts'

const BROKER_PORT = 10_911
const PLACES = 3

export class Site {
  readonly dir: string
  readonly network: SwitchedNetwork
  readonly namesrvAddr: string
  private readonly namesrv: Server
  private readonly pods: BrokerNode[] = []

  private constructor(dir: string, network: SwitchedNetwork, namesrv: Server) {
    this.dir = dir
    this.network = network
    this.namesrv = namesrv
    this.namesrvAddr = namesrv.address
  }

  /** `subnet`: see SwitchedNetwork. */
  static async start(name: string, subnet: number): Promise<Site> {
    const dir = temporaryFolder(name)
    const network = await SwitchedNetwork.create(`apogee-${name}`, subnet, PLACES)
    const conf = { bindAddress: network.hostAddress }
    const namesrv = await startNamesrv('apogee', join(dir, 'namesrv'), conf, network.hostAddress)
    return new Site(dir, network, namesrv)
  }

  /** Starts a broker with a new volume at one of the places. */
  async startPod(place: number, conf: BrokerConf): Promise<BrokerNode> {
    const dir = join(this.dir, `pod-${this.pods.length}`)
    const host = this.network.places[place]!
    const pod = await BrokerNode.place({
      kind: 'apogee',
      dir,
      brokerName: 'broker-a',
      brokerId: 0,
      role: 'ASYNC_MASTER',
      namesrvAddr: this.namesrvAddr,
      host,
      port: BROKER_PORT,
      conf: { haAllowedPeers: host.address.replace(/\d+$/, '0/24'), ...conf },
    })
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
    await this.namesrv.kill()
    await this.network.dispose()
  }
}
