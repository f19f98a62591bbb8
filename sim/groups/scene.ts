import { Breach } from '@apogee/base/testing/breach'
import { BROKER_PORT } from '@apogee/broker/testing'
import { sleep } from '@apogee/env'
import type { Aged } from '../aging.ts'
import type { BrokerProcess } from '../broker-process.ts'
import { Cluster } from '../cluster.ts'
import { GrpcClients } from './grpc-clients.ts'
import type { Group } from './model/group.ts'
import { Model } from './model/model.ts'
import { RemotingClients } from './remoting-clients.ts'
import type { GroupPlan } from './steps.ts'

/** The delays of the delay levels, from level 1 on. */
export const LEVELS_MS = [1000, 4000] as const

/** No step begins when a message comes due within this time, so that the order of the two is never in doubt. */
const STEP_MS = 500
/** Time that brokers have to deliver a message that is due. */
const SETTLE_MS = 60
const START_MS = 30_000
const CLIENT_HOST = '10.0.2.1'

const SERVERS = {
  single: { shape: 'multi-master', brokers: 1 },
  'two-masters': { shape: 'multi-master', brokers: 2 },
  raft: { shape: 'dledger', brokers: 3 },
} as const

const VALUES = {
  messageDelayLevel: LEVELS_MS.map((ms) => `${ms / 1000}s`).join(' '),
  flushConsumerOffsetInterval: 1000,
  flushDelayOffsetInterval: 1000,
  enableMixedMessageType: true,
  // No producer answers checks, so the brokers would give up open transactions.
  transactionCheckMax: 1000,
} as const

/** The real cluster with its clients, and the model that says what they must see. */
export class Scene {
  readonly plan: GroupPlan
  readonly cluster: Cluster
  readonly model: Model = new Model((text) => {
    throw new Breach(text)
  })
  grpc!: GrpcClients
  remoting!: RemotingClients

  constructor(plan: GroupPlan & Aged) {
    this.plan = plan
    const sizes = { fileSize: 4 * 1024 * 1024, messageMax: 1024 * 1024 }
    const servers = {
      ...SERVERS[plan.shape],
      ...sizes,
      seed: plan.seed,
      aging: plan.aging,
      hasNames: false,
      faults: [],
    }
    this.cluster = new Cluster(servers, { ...VALUES, enableRetryTopicV2: plan.isRetryV2 })
  }

  get nowMs(): number {
    return this.cluster.world.clock.wallMs()
  }

  get brokerNames(): string[] {
    return this.cluster.masters.map(brokerNameOf)
  }

  /** Returns a group that exists, or null. */
  group(name: string): Group | null {
    const group = this.model.groups.get(name)!
    return group.exists ? group : null
  }

  note(what: string): void {
    this.cluster.trace.add('model', what)
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.cluster.world.clock, ms)
  }

  /** Waits until no message is about to come due, and applies those that did to the model. */
  async calm(): Promise<void> {
    const { model } = this
    for (let atMs = model.nextMs; atMs < this.nowMs + STEP_MS; atMs = model.nextMs) {
      await this.sleep(Math.max(0, atMs + SETTLE_MS - this.nowMs))
      model.advance(atMs, this.nowMs)
    }
  }

  /**
   * Replaces the proxy and the process of all clients. The new ones have no cached route or group configuration, and no
   * member of any group is online. Receipts stay valid.
   */
  restartClients(): void {
    const { cluster } = this
    const host = cluster.world.host(CLIENT_HOST)
    if (host.isRunning) host.kill()
    const env = host.boot()
    const addressOf = (name: string): string =>
      `${cluster.masters.find((one) => brokerNameOf(one) === name)!.address}:${BROKER_PORT}`
    this.grpc = new GrpcClients(cluster.nameservers, env, cluster.trace.logger('proxy'))
    this.remoting = new RemotingClients(env, addressOf)
    for (const { pulled } of this.model.groups.values())
      if (pulled !== null) pulled.isCounted = false
  }

  /** Ends a master and starts it again. In a Raft group it returns when another broker has taken over. */
  async restart(kind: 'stop' | 'kill', place: number): Promise<void> {
    const { cluster, model, plan } = this
    const { masters } = cluster
    const master = masters[place % masters.length]!
    const atMs = this.nowMs
    if (kind === 'stop') {
      const { broker } = master
      master.stop(5000)
      await this.until(() => master.broker !== broker, 'a broker does not stop')
    }
    master.hold('kill')
    if (plan.shape === 'raft')
      await this.until(() => cluster.masters.length > 0, 'no broker takes over')
    master.release()
    await this.serving()
    if (kind === 'kill') model.killed(atMs, this.nowMs)
  }

  /** Waits until all brokers run and the NameServers know their masters. */
  async serving(): Promise<void> {
    const { cluster, plan } = this
    const count = plan.shape === 'two-masters' ? 2 : 1
    const isUp = (): boolean =>
      cluster.brokers.every(({ isSteady }) => isSteady) && cluster.masters.length === count
    await this.until(isUp, 'a broker does not start')
    await this.sleep(300)
    this.restartClients()
  }

  private async until(isSo: () => boolean, what: string): Promise<void> {
    const endMs = this.nowMs + START_MS
    while (!isSo()) {
      if (this.nowMs > endMs) throw new Breach(`down: ${what}`)
      await this.sleep(20)
    }
  }
}

function brokerNameOf({ broker }: BrokerProcess): string {
  return broker!.config.values.brokerName
}
