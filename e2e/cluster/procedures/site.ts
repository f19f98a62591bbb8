// A cluster with its application, and the steps that several procedures share.
import { deepEqual, equal } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { BrokerNode } from '../../harness/broker-node.ts'
import type { ClientProgram } from '../../harness/client-program.ts'
import { Cluster, type ClusterOptions } from '../../harness/cluster.ts'
import { mustRun, temporaryFolder } from '../../harness/processes.ts'
import type { BrokerConf } from '../../harness/target.ts'
import { until } from '../../harness/until.ts'
import { LoadBalancer } from '../load-balancer.ts'
import { runAt, TOPIC, untilShown, WAIT_MS } from '../witness-steps.ts'
import { Application } from './application.ts'

/** Small stores are quick to copy. */
export const FILE_SIZES: BrokerConf = {
  mappedFileSizeCommitLog: 8 << 20,
  mappedFileSizeConsumeQueue: 60_000,
  maxHashSlotNum: 50_000,
  maxIndexNum: 200_000,
}

/** Brokers start faster without it. */
export const NO_GRPC: BrokerConf = { grpcServerPort: -1 }

const POLL = { pollMs: 250 }

type SiteOptions = Omit<ClusterOptions, 'dir'> & { hasStableAddress?: boolean }

interface ReplicaRow {
  brokerId: number
  lagBytes: number | null
  state: string | null
}

export class Site {
  readonly cluster: Cluster
  readonly application: Application
  readonly balancer: LoadBalancer | null
  private readonly t: TestContext

  private constructor(
    t: TestContext,
    cluster: Cluster,
    application: Application,
    balancer: LoadBalancer | null,
  ) {
    this.t = t
    this.cluster = cluster
    this.application = application
    this.balancer = balancer
  }

  /** Starts the NameServer and the load balancer. A Raft group is named broker-a. */
  static async prepare(t: TestContext, jvm: ClientProgram, options: SiteOptions): Promise<Site> {
    const dir = temporaryFolder('procedures')
    const balancer = options.hasStableAddress ? await LoadBalancer.start(dir) : null
    t.after(() => balancer?.kill())
    const conf = { ...FILE_SIZES, ...NO_GRPC, ...options.conf }
    const cluster = await Cluster.prepare({ ...options, dir, conf, groupName: 'broker-a' })
    const application = new Application(jvm, cluster)
    t.after(() => Promise.all([application.stop(), cluster.kill()]))
    for (const [index, node] of cluster.nodes.entries()) {
      openHttpPort(node)
      if (balancer !== null && !isWitness(node))
        node.set({ ...balancer.memberConfs[index], ...NO_GRPC })
    }
    return new Site(t, cluster, application, balancer)
  }

  /** Starts the given brokers, creates the topic and starts the application. */
  async start(nodes: readonly BrokerNode[] = this.cluster.nodes): Promise<void> {
    for (const node of nodes) await node.start()
    await this.untilNoLag()
    await this.apogee(`topic create ${TOPIC} -r 4 -w 4`)
    for (const { brokerName } of nodes)
      await this.shows(`topic route ${TOPIC}`, new RegExp(brokerName))
    await this.application.start()
  }

  /** See Application.during. */
  procedure(name: string, steps: () => Promise<void>): Promise<void> {
    return this.application.during(this.t, name, steps)
  }

  /** Returns the output of a command. A busy machine can cause an election at any time, so a failed command is repeated. */
  async apogee(line: string): Promise<string> {
    let output = ''
    const succeeds = async (): Promise<boolean> => {
      const { code, err, out } = await runAt(this.cluster, line)
      if (code !== 0 && output === '') this.t.diagnostic(`repeating ${line}: ${out}${err}`)
      output = out + err
      return code === 0
    }
    await until(`apogee ${line}`, WAIT_MS, succeeds, { ...POLL, state: () => output })
    return output
  }

  shows(line: string, text: RegExp): Promise<string> {
    return untilShown(this.cluster, line, text)
  }

  /** Waits until `apogee cluster replicas` lists every running broker that stores messages, without lag. */
  async untilNoLag(): Promise<void> {
    const { length } = this.cluster.nodes.filter((node) => node.isRunning && !isWitness(node))
    const hasNoLag = async (): Promise<boolean> => {
      const { out } = await runAt(this.cluster, 'cluster replicas -o json')
      const { items } = JSON.parse(out) as { items: ReplicaRow[] }
      const replicas = items.filter(({ brokerId }) => brokerId !== 0)
      const behind = replicas.filter(
        ({ lagBytes, state }) => lagBytes !== 0 || state !== 'following',
      )
      deepEqual(behind, [])
      equal(items.length, length, 'the number of registered brokers')
      return replicas.length < length
    }
    await until('no lag', WAIT_MS, hasNoLag, POLL)
  }

  /** Stops a replica once it has all earlier messages, and lets the consumer read messages that it lacks. */
  async leaveBehind(replica: BrokerNode): Promise<void> {
    await this.untilNoLag()
    await replica.stop()
    await this.application.catchUp(60)
  }

  /** Backs up broker-a into a new directory, and returns its path. */
  async backUp(): Promise<string> {
    const backup = join(temporaryFolder('backup'), 'broker-a')
    await this.apogee(`backup -b broker-a --to ${backup}`)
    return backup
  }

  async restore(backup: string, { storeDir }: BrokerNode): Promise<void> {
    await this.apogee(`restore ${backup} --store ${storeDir}`)
  }
}

export function isWitness({ conf, name }: BrokerNode): boolean {
  return String(conf['dLegerWitnesses']).split(';').includes(name)
}

/** Also takes a member out of the load balancer, which checks another port. */
export function openHttpPort(node: BrokerNode): void {
  node.set({ httpPort: node.port + 2 })
}

export async function restart(node: BrokerNode, conf: BrokerConf = {}): Promise<void> {
  await node.stop()
  node.set(conf)
  await node.start()
}

/** Waits until the output of any start of one of the brokers contains the text. */
export async function untilLogged(nodes: readonly BrokerNode[], text: RegExp): Promise<void> {
  const isLogged = (): boolean =>
    nodes.some((one) => text.test(readFileSync(one.outputFile, 'utf8')))
  await until(`a broker logs ${text}`, WAIT_MS, isLogged, POLL)
}

export async function copy(from: string, to: string): Promise<void> {
  await mustRun({ command: 'cp', args: ['-a', from, to], timeoutMs: WAIT_MS })
}

/** Copies a folder of a running broker as an atomic snapshot would. */
export async function snapshot(node: BrokerNode, from: string, to: string): Promise<void> {
  node.suspend()
  await copy(from, to)
  node.resume()
}

/** Configures a Raft member as a master or slave. Returns the function that restores its settings. */
export function leaveRaft(node: BrokerNode, brokerRole: string, brokerId: number): () => void {
  const { conf } = node
  const { enableDLegerCommitLog: _, ...others } = conf
  node.conf = { ...others, brokerRole, brokerId }
  return () => {
    node.conf = conf
  }
}
