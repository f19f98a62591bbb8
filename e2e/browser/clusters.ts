// The clusters that the browser tests look at. Each has a console, and an Admin and clients that sign as its owner.

import { join } from 'node:path'
import { type Admin, connectAdmin, RocketMQ } from 'apogee'
import { ADMIN, accessConf, brokerAccessConf } from '../access/conf.ts'
import { startApache } from '../harness/apache.ts'
import { type ApogeeProcess, startApogeeProcess } from '../harness/apogee.ts'
import { Cluster } from '../harness/cluster.ts'
import { freePorts, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'

export const WAIT_MS = 60_000

export class Scene {
  /** The address of the console, which ends in a slash. */
  readonly url: string
  readonly nameserver: string
  readonly admin: Admin
  private readonly credentials: typeof ADMIN | undefined
  private readonly clients: RocketMQ[] = []

  private constructor(port: number, nameserver: string, admin: Admin, keys?: typeof ADMIN) {
    this.url = `http://127.0.0.1:${port}/console/`
    this.nameserver = nameserver
    this.admin = admin
    this.credentials = keys
  }

  static async open(port: number, nameservers: string, credentials?: typeof ADMIN): Promise<Scene> {
    const admin = await connectAdmin({
      nameservers,
      logger: false,
      ...(credentials && { credentials }),
    })
    await until(
      'a master is registered',
      WAIT_MS,
      async () => (await admin.cluster.targets({})).length > 0,
    )
    return new Scene(port, nameservers, admin, credentials)
  }

  client(instanceName: string): RocketMQ {
    const { credentials, nameserver: nameservers } = this
    const options = { nameservers, instanceName, clientIp: '10.4.2.17', logger: false } as const
    const client = new RocketMQ({ ...options, ...(credentials && { credentials }) })
    this.clients.push(client)
    return client
  }

  /** Creates a topic, and waits until the NameServer knows it. */
  async topic(topic: string, queues: number): Promise<void> {
    await this.admin.topics.create(topic, { queues })
    await until(
      `${topic} has a route`,
      WAIT_MS,
      async () => (await this.admin.offsets.queues(topic)).length > 0,
    )
  }

  /** Makes a group that has read nothing of a topic, and has no members. */
  async idleGroup(group: string, topic: string): Promise<void> {
    await this.admin.groups.create(group)
    for (const queue of await this.admin.offsets.queues(topic))
      await this.admin.offsets.commit(group, queue, 0)
  }

  async close(): Promise<void> {
    await Promise.all([...this.clients.map((client) => client.close()), this.admin.close()])
  }
}

/** Runs `apogee start` on free ports, without access control. */
export function startServer(...words: string[]): Promise<ApogeeProcess> {
  const dir = temporaryFolder('browser')
  const ports = ['--port', '0', '--namesrv-port', '0', '--http-port', '0']
  const rest = ['--set', 'grpcServerPort=-1', '--store', dir, ...words]
  // By default, a send that waits for its turn or for the disk of a busy machine is refused with SYSTEM_BUSY.
  const limits = ['waitTimeMillsInSendQueue', 'osPageCacheBusyTimeOutMills'].flatMap((name) => [
    '--set',
    `${name}=${WAIT_MS}`,
  ])
  return startApogeeProcess('start', [...ports, ...limits, ...rest], dir)
}

export async function startSingle(): Promise<Scene> {
  const { ports } = await startServer()
  return await Scene.open(ports.http!, `127.0.0.1:${ports.namesrv}`)
}

/** A Raft group with access control. The console is that of its NameServer, which outlives a failover. */
export async function startRaft(): Promise<{ scene: Scene; group: Cluster }> {
  const httpPort = await freePorts(1)
  const group = await Cluster.start({
    dir: temporaryFolder('browser'),
    topology: 'raft',
    groupName: 'broker-a',
    conf: { ...accessConf, brokerClusterName: 'shop', grpcServerPort: -1 },
    namesrvConf: { ...accessConf, httpPort },
    keys: ADMIN,
  })
  return { scene: await Scene.open(httpPort, group.namesrv.address, ADMIN), group }
}

/** Apache's NameServer and broker with access control, and `apogee console` in front of them. */
export async function startApacheScene(): Promise<Scene> {
  const dir = temporaryFolder('browser')
  const { namesrvAddr } = await startApache({ dir, brokerConf: brokerAccessConf })
  const words = ['-n', namesrvAddr, '--port', '0']
  const { ports } = await startApogeeProcess('console', words, join(dir, 'console'))
  return await Scene.open(ports.http!, namesrvAddr, ADMIN)
}
