import type { BrokerConfigValues } from '@apogee/broker'
import type { BrokerNode } from '@apogee/broker/testing'
import { Admin } from '../admin.ts'
import { examine } from '../diagnosis/doctor/examine.ts'
import { AdminWorld, NAMESRV, RAFT_PEERS } from './admin-world.ts'

const FIRST_NAMESRV = '10.0.1.2:9876'

/** A primary site, which `first` administers, and its standby site, at which `admin` and the commands work. */
export class TwoSites extends AdminWorld {
  readonly first: Admin = new Admin(this.admin.transport.forNameServers([FIRST_NAMESRV]))
  readonly primaries: BrokerNode[] = []
  readonly standbys: BrokerNode[] = []

  /** Starts the Raft group broker-1 or the masters broker-1 and broker-2, with the topic `orders` and their standbys. */
  static async open(
    topology: 'raft' | 'masters',
    values: Partial<BrokerConfigValues> = {},
    options: ConstructorParameters<typeof AdminWorld>[3] = {},
  ): Promise<TwoSites> {
    const world = new TwoSites(89, { haAllowedPeers: '10.0.0.0/16', ...values }, [NAMESRV], options)
    await world.startNameServers('10.0.1.1', '10.0.1.2')
    const names =
      topology === 'raft' ? ['broker-1', 'broker-1', 'broker-1'] : ['broker-1', 'broker-2']
    for (const [at, brokerName] of names.entries()) {
      const raft = topology === 'raft' && {
        enableDLegerCommitLog: true,
        dLegerPeers: RAFT_PEERS,
        dLegerSelfId: `n${at}`,
      }
      world.primaries.push(
        world.node(`10.0.0.${at + 1}`, { brokerName, namesrvAddr: FIRST_NAMESRV, ...raft }),
      )
    }
    for (const [at, brokerName] of [...new Set(names)].entries())
      world.standbys.push(
        world.node(`10.0.5.${at + 1}`, {
          brokerName,
          namesrvAddr: NAMESRV,
          standbyOf: FIRST_NAMESRV,
        }),
      )
    await world.boot(...world.primaries)
    await world.settle(world.first.topics.create('orders', { queues: 2 }))
    await world.boot(...world.standbys)
    return world
  }

  /** Starts brokers that restart in place, as in the program, and gives them time to find their roles. */
  async boot(...nodes: BrokerNode[]): Promise<void> {
    const run = async (node: BrokerNode): Promise<void> => {
      if (node.simHost.isRunning) node.kill()
      const broker = node.boot()
      broker.onRestartNeeded(() => void run(node))
      await broker.start()
    }
    await this.settle(Promise.all(nodes.map(run)))
    await this.pass(8000)
  }

  /** Makes the commands in `work` use the first site. */
  async atFirst<T>(work: () => Promise<T>): Promise<T> {
    const { admin } = this
    Object.assign(this, { admin: this.first })
    try {
      return await work()
    } finally {
      Object.assign(this, { admin })
    }
  }

  /** Runs the steps that the output of a switch away from the first site advises. */
  async addStandbyOf(): Promise<void> {
    for (const { values } of this.primaries) values.standbyOf = NAMESRV
    await this.boot(...this.primaries)
  }

  /** Separates the sites. The operator still reaches both. */
  async cutLink(): Promise<void> {
    const hostsOf = (nodes: BrokerNode[]): string[] => nodes.map(({ host }) => host)
    this.world.network.partition(
      [...hostsOf(this.primaries), '10.0.1.2'],
      [...hostsOf(this.standbys), '10.0.1.1'],
    )
    await this.pass(10_000)
  }

  /** Sends a message whose body and ID are `id` to queue 1 of broker-1 at the first site. */
  async sendFirst(id: string, more: Record<string, string> = {}, topic = 'orders'): Promise<void> {
    const { messages } = this.first
    const message = {
      topic,
      body: Buffer.from(id),
      properties: new Map(Object.entries({ UNIQ_KEY: id, ...more })),
    }
    await this.settle(
      messages.send(message, await this.settle(messages.placeFor(topic, 'broker-1', 1))),
    )
  }

  /** The findings of `doctor`, except those about the missing access control and TLS. */
  async findings(admin: Admin = this.admin): Promise<string> {
    const { clock, namesrvAddrs: nameservers } = admin.transport
    const checks = await this.settle(
      examine({ admin, nameservers, timeoutMs: 3000, now: () => clock.wallMs(), ownHosts: [] }),
    )
    return checks
      .filter(({ id, status }) => status !== 'ok' && id !== 'access-control' && id !== 'tls')
      .map(({ message, target }) => `${target} ${message}`)
      .join('\n')
  }
}
