// Two network namespaces with a distant, narrow link between them. This machine reaches both directly. It needs root.
import { join } from 'node:path'
import { SwitchedNetwork } from '../../../faults/network/switched-network.ts'
import { mustRun, RunningProcess } from '../../../harness/processes.ts'

export const ROUND_TRIP_MS = 80
const TIMEOUT_MS = 30_000

export interface LinkOptions {
  readonly dir: string
  /** See SwitchedNetwork.create. */
  readonly subnet: number
  /** The bandwidth in each direction. */
  readonly mbit: number
}

export class Link {
  readonly network: SwitchedNetwork
  /** The process that delays the packets. */
  readonly pid: number

  private constructor(network: SwitchedNetwork, pid: number) {
    this.network = network
    this.pid = pid
  }

  static async create(
    { dir, mbit, subnet }: LinkOptions,
    stack: AsyncDisposableStack,
  ): Promise<Link> {
    const network = await SwitchedNetwork.create(`apogee-site-${subnet}`, subnet, 2)
    stack.defer(() => network.dispose())
    const devices = [`apw${subnet}a`, `apw${subnet}b`]
    const line = new RunningProcess({
      name: 'delay line',
      command: 'perl',
      args: [join(import.meta.dirname, 'delay-line.pl'), String(ROUND_TRIP_MS / 2), ...devices],
      logFile: join(dir, 'delay-line.out'),
    })
    stack.defer(async () => {
      await line.stop()
    })
    await line.waitForLine(/^ready/, TIMEOUT_MS)
    for (const [index, { name }] of network.places.entries()) {
      await run(`ip link set ${devices[index]} netns ${name}`)
      await run(`ip -n ${name} link set ${devices[index]} name wan up`)
      await run(`tc -n ${name} qdisc add dev wan root tbf rate ${mbit}mbit burst 128k latency 50ms`)
    }
    const link = new Link(network, line.pid)
    await link.routeOver('wan')
    return link
  }

  /** Drops all packets between the sites. */
  async cut(): Promise<void> {
    const [a, b] = this.network.places
    await Promise.all([this.network.cut(a!, b!), this.network.cut(b!, a!)])
  }

  mend(): Promise<void> {
    return this.network.mend()
  }

  /** Removes the delay and the bandwidth limit during `action`. */
  async bypass(action: () => Promise<void>): Promise<void> {
    await this.routeOver('eth0')
    await action()
    await this.routeOver('wan')
  }

  private async routeOver(device: string): Promise<void> {
    const { places } = this.network
    for (const [index, { address, name }] of places.entries())
      await run(
        `ip -n ${name} route replace ${places[1 - index]!.address} dev ${device} src ${address}`,
      )
  }
}

function run(line: string): Promise<string> {
  const [command, ...args] = line.split(' ')
  return mustRun({ command: command!, args, timeoutMs: TIMEOUT_MS })
}
