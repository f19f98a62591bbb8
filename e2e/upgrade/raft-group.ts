// Runs a Raft group with the program of any version: a NameServer and three brokers, whose folders are in one folder.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { GROUP, RaftGroup, type RaftMember } from '../cluster/raft-group.ts'
import { freePorts } from '../harness/processes.ts'
import { Server } from '../harness/server.ts'
import { confText, KEEP, PORTS, port, serve, settle } from './stores.ts'

const IDS = ['n0', 'n1', 'n2'] as const
/** Ports of the group, counted from its first port, which the NameServer has. */
const peerPort = (node: number): number => 1 + node
const listenPort = (node: number): number => 20 + 10 * node

/** Writes the broker.conf of each broker, with the words that `settle` replaces by ports. */
export function writeGroupConf(dir: string): void {
  const peers = IDS.map((id, node) => `${id}-127.0.0.1:${port(peerPort(node))}`)
  for (const [node, id] of IDS.entries()) {
    const group = { enableDLegerCommitLog: 'true', dLegerGroup: GROUP, dLegerSelfId: id }
    const ports = { listenPort: port(listenPort(node)), haListenPort: port(listenPort(node) + 1) }
    const keys = { brokerName: GROUP, ...group, dLegerPeers: peers.join(';'), ...ports, ...KEEP }
    mkdirSync(join(dir, id), { recursive: true })
    writeFileSync(join(dir, id, 'broker.conf'), confText(keys))
  }
}

/** Starts the group whose files are in `dir` with the program at `project`, and waits until it has a master. */
export async function startGroup(project: string, dir: string): Promise<RaftGroup> {
  const base = await freePorts(PORTS)
  settle(dir, base)
  const server = (name: string, offset: number, words: readonly string[]): Server => {
    mkdirSync(join(dir, name), { recursive: true })
    const start = async () => (await serve(project, words, join(dir, name))).running
    return new Server(name, base + offset, start)
  }
  const namesrv = server('namesrv', 0, ['namesrv', '--port', String(base)])
  const words = ['broker', '-c', 'broker.conf', '--store', 'store', '-n', namesrv.address]
  const nodes = IDS.map((id, node): RaftMember => {
    const peerAddress = `127.0.0.1:${base + peerPort(node)}`
    const storeDir = join(dir, id, 'store')
    return { server: server(id, listenPort(node), words), id, peerAddress, storeDir }
  })
  const group = new RaftGroup(dir, namesrv, nodes)
  await namesrv.start()
  await Promise.all(nodes.map((node) => node.server.start()))
  await group.leader()
  return group
}

/** Stops all processes of the group as an operator does, the master last. */
export async function stopGroup(group: RaftGroup): Promise<void> {
  const leader = await group.leader()
  for (const node of group.nodes) if (node !== leader) await node.server.stop()
  await leader.server.stop()
  await group.namesrv.stop()
}
