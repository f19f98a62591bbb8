import { equal } from 'node:assert/strict'
import { silentLogger } from '@apogee/base'
import { ResponseCode } from '@apogee/protocol'
import type { BrokerNode } from '../../slave/testing/cluster-world.ts'
import { RaftBrokers } from './raft-brokers.ts'

export const MASTER = {
  enableDLegerCommitLog: false,
  brokerRole: 'ASYNC_MASTER',
  brokerId: 0,
} as const
export const SLAVE = { enableDLegerCommitLog: false, brokerRole: 'SLAVE', brokerId: 1 } as const
const MEMBER = { enableDLegerCommitLog: true, brokerRole: 'ASYNC_MASTER', brokerId: 0 } as const

/** The problems that a member reports, one in each line. */
export function problemsOf({ services }: BrokerNode): string {
  return services.ha.raft!.problems.map(({ code, message }) => `${code}: ${message}`).join('\n')
}

/** A Raft group whose brokers can also run without it. */
export class Stores extends RaftBrokers {
  /** The codes of all warnings and errors. */
  readonly codes: Set<string> = new Set()

  /** Returns a running group whose brokers all have these messages in the topic `orders`. */
  static async withMessages(seed: number, size: number, ...texts: string[]): Promise<Stores> {
    const stores = await new Stores(seed, size).start()
    const leader = await stores.leader()
    await stores.cluster.createTopic(leader, 'orders')
    await stores.send(leader, ...texts)
    await stores.untilSame()
    return stores
  }

  constructor(...group: ConstructorParameters<typeof RaftBrokers>) {
    super(...group)
    const warn = (fields: object): void => {
      this.codes.add((fields as { code?: string }).code ?? '')
    }
    this.cluster.log = { ...silentLogger, warn, error: warn }
  }

  /** Starts brokers as members of the group, in the order given. */
  async join(...nodes: readonly BrokerNode[]): Promise<void> {
    for (const node of nodes) await node.start(MEMBER)
  }

  async send(node: BrokerNode, ...texts: readonly string[]): Promise<void> {
    for (const text of texts) {
      equal((await this.cluster.send(node, 'orders', text)).code, ResponseCode.SUCCESS)
    }
  }

  /** A broker runs without the group, and takes messages. */
  async runAlone(node: BrokerNode, ...texts: readonly string[]): Promise<void> {
    await node.start(MASTER)
    await this.send(node, ...texts)
    await node.stop()
  }

  /** Lets time pass; brokers whose logs had to be cut are started again meanwhile. */
  async pass(ms: number): Promise<void> {
    const { clock } = this.cluster.world
    const endMs = clock.monotonicMs() + ms
    await this.until(() => clock.monotonicMs() >= endMs)
  }

  /** The messages that each broker shows. */
  async shown(): Promise<string[][]> {
    const all: string[][] = []
    for (const node of this.nodes) all.push(await this.cluster.allTexts(node, 'orders'))
    return all
  }

  end(): void {
    for (const node of this.nodes) node.kill()
  }
}
