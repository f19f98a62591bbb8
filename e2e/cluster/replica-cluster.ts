// Runs masters with their slaves, and a NameServer. The tests of replication use it.
import { join } from 'node:path'
import { startApogeeBroker, startApogeeNamesrv } from '../harness/apogee.ts'
import { freePorts } from '../harness/processes.ts'
import { createTopic, type Keys, RawClient, waitForRoute } from '../harness/raw-client.ts'
import { Server } from '../harness/server.ts'
import { type BrokerConf, commonBrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'

const HA_STATUS = 907
const POLL_MS = 50
const IN_SYNC_MS = 30_000

/** A broker process, which is a master or a slave. */
export interface ReplicaNode {
  readonly server: Server
  readonly brokerName: string
  readonly brokerId: number
  readonly dir: string
  readonly storeDir: string
  /** Additional keys for broker.conf. They are read at each start. */
  conf: BrokerConf
}

interface ReplicaClusterOptions {
  dir: string
  masters: number
  /** Number of slaves for each master. */
  slaves: number
  role: 'ASYNC_MASTER' | 'SYNC_MASTER'
  conf?: BrokerConf
}

/** The answer of a master to GET_BROKER_HA_STATUS (907). */
export interface HaStatus {
  master: boolean
  masterCommitLogMaxOffset: number
  inSyncSlaveNums: number
  haConnectionInfo: { addr: string; slaveAckOffset: number; diff: number; inSync: boolean }[]
}

/** The files are small, so that a short run fills several of them. */
const SMALL_FILES: BrokerConf = {
  mappedFileSizeCommitLog: 16 << 20,
  mappedFileSizeConsumeQueue: 20 * 3000,
}

export class ReplicaCluster {
  readonly namesrv: Server
  readonly nodes: readonly ReplicaNode[]

  private constructor(namesrv: Server, nodes: readonly ReplicaNode[]) {
    this.namesrv = namesrv
    this.nodes = nodes
  }

  /** Starts everything, and waits until each slave is in sync. */
  static async start(options: ReplicaClusterOptions): Promise<ReplicaCluster> {
    const cluster = await ReplicaCluster.prepare(options)
    try {
      for (const { server } of cluster.nodes) await server.start()
      if (options.slaves > 0) await cluster.waitUntilInSync()
    } catch (error) {
      await cluster.kill()
      throw error
    }
    return cluster
  }

  /** Starts only the NameServer. The brokers have their ports, but do not run yet. */
  static async prepare(options: ReplicaClusterOptions): Promise<ReplicaCluster> {
    const port = await freePorts(1)
    const namesrv = new Server('namesrv', port, async () => {
      return (await startApogeeNamesrv(join(options.dir, 'namesrv'), port)).running
    })
    await namesrv.start()
    const nodes: ReplicaNode[] = []
    for (let index = 0; index < options.masters; index++) {
      for (let brokerId = 0; brokerId <= options.slaves; brokerId++) {
        const brokerName = `broker-${'abcdef'[index]}`
        nodes.push(await makeNode(options, namesrv.address, brokerName, brokerId))
      }
    }
    return new ReplicaCluster(namesrv, nodes)
  }

  get masters(): readonly ReplicaNode[] {
    return this.nodes.filter(({ brokerId }) => brokerId === 0)
  }

  get slaves(): readonly ReplicaNode[] {
    return this.nodes.filter(({ brokerId }) => brokerId > 0)
  }

  /** The master of a cluster that has only one. */
  get master(): ReplicaNode {
    return this.masters[0]!
  }

  get slave(): ReplicaNode {
    return this.slaves[0]!
  }

  slavesOf(master: ReplicaNode): readonly ReplicaNode[] {
    return this.slaves.filter(({ brokerName }) => brokerName === master.brokerName)
  }

  async createTopic(topic: string, queuesOfEach: number): Promise<void> {
    for (const { server } of this.masters) await createTopic(server.address, topic, queuesOfEach)
    await waitForRoute(this.namesrv.address, topic)
  }

  /** Waits until every running slave has all messages of its master, and the master counts it as in sync. */
  async waitUntilInSync(): Promise<void> {
    const endMs = Date.now() + IN_SYNC_MS
    for (const master of this.masters) {
      const wanted = this.slavesOf(master).filter(({ server }) => server.isRunning).length
      const isInSync = async (): Promise<boolean> => {
        const status = await haStatus(master.server.address)
        const level = status.haConnectionInfo.filter((one) => one.inSync && one.diff === 0)
        if (level.length < wanted) throw new Error(JSON.stringify(status))
        return true
      }
      const what = `${master.brokerName} has ${wanted} slaves in sync`
      await until(what, endMs - Date.now(), isInSync, { pollMs: POLL_MS })
    }
  }

  async kill(): Promise<void> {
    for (const { server } of this.nodes) {
      server.resume()
      await server.kill()
    }
    await this.namesrv.kill()
  }
}

async function makeNode(
  { conf, dir, role }: ReplicaClusterOptions,
  namesrvAddr: string,
  brokerName: string,
  brokerId: number,
): Promise<ReplicaNode> {
  const name = brokerId === 0 ? brokerName : `${brokerName}-${brokerId}`
  const folder = join(dir, name)
  const storeDir = join(folder, 'store')
  const port = (await freePorts(4)) + 2
  const brokerRole = brokerId === 0 ? role : 'SLAVE'
  const node: ReplicaNode = {
    server: new Server(name, port, async () => {
      const brokerConf = { ...SMALL_FILES, brokerName, brokerId, brokerRole, ...node.conf }
      const whole = commonBrokerConf({ dir, brokerConf }, { namesrv: 0, broker: port }, storeDir)
      return (await startApogeeBroker(folder, whole, namesrvAddr)).running
    }),
    brokerName,
    brokerId,
    dir: folder,
    storeDir,
    conf: conf ?? {},
  }
  return node
}

export async function haStatus(address: string, keys?: Keys): Promise<HaStatus> {
  const client = await RawClient.connect(address)
  client.keys = keys ?? null
  try {
    const answer = await client.request(HA_STATUS, {})
    if (answer.code !== 0) throw new Error(`HA status: ${answer.code} ${answer.remark}`)
    return JSON.parse(answer.body.toString()) as HaStatus
  } finally {
    client.close()
  }
}
