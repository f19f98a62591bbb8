// Starts a Raft group behind a proxy, or a master with a slave. Each has its own NameServer, because the Go client can
// use a proxy only in front of a single replica set.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Admin, connectAdmin } from 'apogee'
import { ADMIN, accessConf, apacheProxyAccessConf } from '../access/conf.ts'
import { untilBooted } from '../harness/apogee.ts'
import type { BrokerNode } from '../harness/broker-node.ts'
import { Cluster } from '../harness/cluster.ts'
import { freePorts, RunningProcess } from '../harness/processes.ts'
import { Server } from '../harness/server.ts'
import { type BrokerConf, writeNamesrvConf } from '../harness/target.ts'
import type { Installation } from './installation.ts'

export const REQUEST_TIMEOUT_MS = 30_000

const CONF: BrokerConf = {
  ...accessConf,
  // The files are small enough for retention to delete some of each kind.
  mappedFileSizeCommitLog: 1 << 20,
  mappedFileSizeConsumeQueue: 20 * 200,
  maxHashSlotNum: 1000,
  maxIndexNum: 4000,
  maxMessageSize: 1 << 19,
  transactionCheckInterval: 3000,
  // A producer can take 30 s to reconnect, and longer on a busy machine.
  transactionCheckMax: 1000,
  // A client whose route lookup times out would otherwise use the queues of the default topic.
  autoCreateTopicEnable: false,
  enableMixedMessageType: true,
}

export interface Member {
  readonly name: string
  readonly server: Server | BrokerNode
  /** The working directory. */
  readonly dir: string
  readonly metadataDirs: readonly string[]
  readonly httpPort: number
  /** The ports for remoting, gRPC and replication. */
  readonly ports: readonly number[]
  readonly isRestarted: boolean
}

export interface Deployment {
  readonly name: 'raft' | 'pair'
  readonly installation: Installation
  /** Its first node is never restarted. */
  readonly cluster: Cluster
  readonly members: readonly Member[]
  readonly namesrvAddr: string
  /** The addresses that remoting and gRPC applications use. */
  readonly addresses: { readonly namesrv: string; readonly endpoints: string }
  readonly admin: Admin
}

export async function startDeployment(
  name: Deployment['name'],
  root: string,
  installation: Installation,
): Promise<Deployment> {
  const dir = join(root, name)
  const namesrv = await startServer('namesrv', dir, installation, (own, listenPort) => {
    return ['-c', writeNamesrvConf(own, { ...accessConf, listenPort })]
  })
  const namesrvAddr = namesrv.server.address
  const topology = name === 'raft' ? 'raft' : 'sync-replica'
  const cluster = await Cluster.prepare({ dir, topology, namesrvs: 0, conf: CONF, keys: ADMIN })
  const members = [namesrv]
  for (const [index, node] of cluster.nodes.entries()) {
    node.namesrvAddr = namesrvAddr
    node.command = installation.command('broker')
    members.push(placeBroker(node, index > 0))
  }
  await cluster.startNodes()
  await cluster.waitUntilInSync()
  let addresses = { namesrv: namesrvAddr, endpoints: `127.0.0.1:${cluster.master.port + 2}` }
  if (name === 'raft') {
    const proxy = await startServer('proxy', dir, installation, (own, port) => {
      const file = join(own, 'rmq-proxy.json')
      const conf = {
        ...apacheProxyAccessConf,
        namesrvAddr,
        grpcServerPort: port,
        remotingListenPort: port,
      }
      writeFileSync(file, JSON.stringify(conf), { mode: 0o600 })
      return ['--proxy-config-path', file]
    })
    members.push(proxy)
    addresses = { namesrv: proxy.server.address, endpoints: proxy.server.address }
  }
  const admin = await connectAdmin({
    nameservers: namesrvAddr,
    credentials: ADMIN,
    tls: { ca: installation.ca },
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
  })
  const named = members.map((member) => ({ ...member, name: `${name}-${member.name}` }))
  return { name, installation, cluster, members: named, namesrvAddr, addresses, admin }
}

function placeBroker(server: BrokerNode, isRestarted: boolean): Member {
  const { dir, name, port, storeDir } = server
  const httpPort = port - 1
  server.set({ httpPort, grpcServerPort: port + 2 })
  const metadataDirs = [join(storeDir, 'config'), join(storeDir, 'raft')]
  return {
    name,
    server,
    dir,
    metadataDirs,
    httpPort,
    ports: [port, port + 1, port + 2],
    isRestarted,
  }
}

/** `configure` writes the configuration, and returns the arguments that name it. */
async function startServer(
  name: 'namesrv' | 'proxy',
  parent: string,
  installation: Installation,
  configure: (dir: string, port: number) => string[],
): Promise<Member> {
  const dir = join(parent, name)
  mkdirSync(dir, { recursive: true })
  const port = await freePorts(2)
  const httpPort = port + 1
  const args = [
    ...installation.command(name),
    ...configure(dir, port),
    '--http-port',
    String(httpPort),
  ]
  const logFile = join(dir, 'logs', `${name}.out`)
  const options = { name, command: process.execPath, args, cwd: dir, logFile }
  const server = new Server(name, port, () => untilBooted(new RunningProcess(options)))
  await server.start()
  return { name, server, dir, metadataDirs: [dir], httpPort, ports: [port], isRestarted: false }
}
