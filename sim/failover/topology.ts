import { Breach } from '@apogee/base/testing/breach'
import { sleep } from '@apogee/env'
import type { Aged } from '../aging.ts'
import type { BrokerProcess } from '../broker-process.ts'
import { Cluster, PEER_PORT } from '../cluster.ts'
import { isRedundant } from '../witness.ts'
import { startLoadBalancer } from './load-balancer.ts'
import type { FailoverPlan } from './plan.ts'
import { Proxies } from './proxies.ts'

const CLIENT_PORT = 10_915
const GRACE_MS = 10_000
const WAIT_MS = 60_000
const WITNESS_GROUP = { shape: 'dledger', brokers: 3, hasWitness: true } as const
const WITNESS_BALANCER = '10.0.4.1'
const WITNESS_ADDRESS = { dLegerClientAddress: `${hostNameOf(WITNESS_BALANCER)}:${CLIENT_PORT}` }

/** The brokers of one broker name. */
export type Replicas = BrokerProcess[]

/** A cluster that can gain masters, and whose masters can become Raft groups. */
export class Topology extends Cluster {
  readonly replicaSets: Replicas[] = []
  readonly hasStableAddress: boolean
  readonly proxies: Proxies | null

  constructor({ aging, hasStableAddress, proxy, seed, shape }: FailoverPlan & Aged) {
    const sizes = { fileSize: 256 * 1024, messageMax: 64 * 1024 }
    const empty = { shape: 'multi-master', brokers: 0, hasNames: false, faults: [] } as const
    const servers = shape === 'witness' ? { ...empty, ...WITNESS_GROUP } : empty
    const stable = shape === 'witness' && hasStableAddress ? WITNESS_ADDRESS : {}
    super({ ...sizes, ...servers, aging, seed }, { cleanResourceInterval: 10_000, ...stable })
    this.hasStableAddress = hasStableAddress
    this.proxies = proxy === undefined ? null : new Proxies(this, proxy)
    if (shape === 'witness') {
      this.replicaSets.push([...this.brokers])
      const hosts = this.brokers.map(({ address }) => address)
      this.startBalancer(WITNESS_BALANCER, hosts)
      return
    }
    const first = this.addMaster(shape === 'sync-pair' ? 'SYNC_MASTER' : 'ASYNC_MASTER')
    if (shape === 'two-masters') this.addMaster()
    if (shape === 'raft') this.convertToRaft(first)
    if (shape.endsWith('pair'))
      first.push(this.addBroker({ brokerName: 'broker-0', brokerRole: 'SLAVE', brokerId: 1 }))
  }

  get nowMs(): number {
    return this.world.clock.monotonicMs()
  }

  /** The NameServer addresses that applications are configured with. */
  get entryPoints(): string[] {
    return this.proxies === null ? this.nameservers : [this.proxies.address]
  }

  addMaster(brokerRole: 'SYNC_MASTER' | 'ASYNC_MASTER' = 'ASYNC_MASTER'): Replicas {
    const brokerName = `broker-${this.replicaSets.length}`
    this.replicaSets.push([this.addBroker({ brokerName, brokerRole })])
    return this.replicaSets.at(-1)!
  }

  /** Configures stopped brokers as a Raft group, and adds members up to three. */
  convertToRaft(members: Replicas): void {
    const brokerName = members[0]!.values.brokerName!
    while (members.length < 3) members.push(this.addBroker({ brokerName }))
    const hosts = members.map(({ address }) => address)
    const dLegerPeers = hosts.map((host, id) => `n${id}-${host}:${PEER_PORT}`).join(';')
    const balancer = `10.0.4.${this.brokers.length}`
    const stable = this.hasStableAddress
      ? { dLegerClientAddress: `${hostNameOf(balancer)}:${CLIENT_PORT}` }
      : {}
    this.startBalancer(balancer, hosts)
    for (const [id, { node }] of members.entries()) {
      const member = {
        brokerName,
        enableDLegerCommitLog: true,
        dLegerPeers,
        dLegerSelfId: `n${id}`,
      }
      node.values = this.node(node.host, { ...member, ...stable }).values
    }
  }

  private startBalancer(address: string, backends: readonly string[]): void {
    this.world.network.setName(hostNameOf(address), [address])
    startLoadBalancer(this.world.host(address).boot().net, CLIENT_PORT, backends)
  }

  masterOf(replicas: Replicas): BrokerProcess | undefined {
    return this.masters.find((one) => replicas.includes(one))
  }

  /** Stops a broker as SIGTERM does. It stays down until its `release`. */
  async terminate(process: BrokerProcess): Promise<void> {
    const { broker } = process
    void Promise.resolve(broker!.handOver()).then(() => process.stop(GRACE_MS))
    await this.waitFor(() => process.broker !== broker, `${process.name} does not stop`)
    process.hold('kill')
  }

  /** Waits until every broker name has a master, and all its replicas have caught up. */
  healthy(): Promise<void> {
    const isHealthy = (replicas: Replicas): boolean => {
      if (this.witness !== null && !isRedundant(this)) return false
      const master = this.masterOf(replicas)
      return replicas.every((one) => master && one.isSteady && logEndOf(one) === logEndOf(master))
    }
    return this.waitFor(() => this.replicaSets.every(isHealthy), 'the cluster does not recover')
  }

  async waitFor(condition: () => boolean, failure: string, pollMs = 100): Promise<void> {
    for (const endMs = this.nowMs + WAIT_MS; !condition(); await this.sleep(pollMs))
      if (this.nowMs > endMs) throw new Breach(`down: ${failure}`)
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.world.clock, Math.max(0, ms))
  }
}

/** A stable address is a host name, as in the Helm chart. */
function hostNameOf(address: string): string {
  return `balancer-${address.split('.').at(-1)}`
}

export function logEndOf({ broker }: BrokerProcess): number {
  return broker?.services?.store.watermarks.appended ?? -1
}
