// A Raft group (DLedger) of Apogee or of Apache, whose nodes all serve gRPC clients.
import { join } from 'node:path'
import { BrokerNode } from '../harness/broker-node.ts'
import { freePorts } from '../harness/processes.ts'
import { codes, RawClient, waitForRoute } from '../harness/raw-client.ts'
import type { Server, ServerProcess } from '../harness/server.ts'
import type { BrokerConf, TargetKind } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { createTypedTopic } from './admin.ts'
import { grpcConf, placeProxy, startNamesrv } from './servers.ts'

const GROUP = 'grpc-raft'
const SIZE = 3
const SYSTEM_TOPIC = 'SELF_TEST_TOPIC'
const LEADER_MS = 60_000
const POLL_MS = 50

/** A broker with its proxy: one process, or Apache's two. */
export interface RaftNode {
  readonly address: string
  readonly endpoint: string
  readonly processes: readonly ServerProcess[]
}

export class GrpcRaftGroup {
  /** The nodes of the group. The first node leads for as long as it runs. */
  readonly nodes: readonly RaftNode[]
  private readonly namesrv: Server

  private constructor(namesrv: Server, nodes: readonly RaftNode[]) {
    this.namesrv = namesrv
    this.nodes = nodes
  }

  static async start(kind: TargetKind, dir: string): Promise<GrpcRaftGroup> {
    const namesrv = await startNamesrv(kind, join(dir, 'namesrv'))
    const peerPort = await freePorts(SIZE)
    const ids = Array.from({ length: SIZE }, (_, index) => `n${index}`)
    const dLegerPeers = ids.map((id, index) => `${id}-127.0.0.1:${peerPort + index}`).join(';')
    const nodes = await Promise.all(
      ids.map(async (dLegerSelfId) => {
        const group = {
          enableDLegerCommitLog: true,
          dLegerGroup: GROUP,
          dLegerPeers,
          dLegerSelfId,
          preferredLeaderId: ids[0]!,
        }
        return await placeNode(kind, join(dir, dLegerSelfId), namesrv.address, group)
      }),
    )
    const group = new GrpcRaftGroup(namesrv, nodes)
    try {
      await Promise.all(nodes.map(({ processes }) => processes[0]!.start()))
      await group.firstLeads()
      const proxies = nodes.flatMap(({ processes }) => processes.slice(1))
      await Promise.all(proxies.map((proxy) => proxy.start()))
    } catch (error) {
      await group.end()
      throw error
    }
    return group
  }

  /** Waits until the NameServer knows the first node as the master, and this node takes topics. */
  async firstLeads(): Promise<void> {
    const { address } = this.nodes[0]!
    const client = await RawClient.connect(this.namesrv.address)
    const leads = async (): Promise<boolean> => {
      const { body } = await client.request(codes.routeByTopic, { topic: SYSTEM_TOPIC })
      // Apache writes this key without quotes.
      const master = /[{,]"?0"?:"([^"]+)"/.exec(body.toString())?.[1]
      return master === address && (await takesTopics(address))
    }
    try {
      await until('the first node leads', LEADER_MS, leads, { pollMs: POLL_MS, failFast: true })
    } finally {
      client.close()
    }
  }

  async awaitRoute(topic: string): Promise<void> {
    await waitForRoute(this.namesrv.address, topic)
  }

  async end(): Promise<void> {
    const all = [this.namesrv, ...this.nodes.flatMap(({ processes }) => processes)]
    await Promise.all(all.map((server) => server.kill()))
  }
}

/**
 * Tells whether a broker creates topics. It does not while an election is under way that the NameServer has not heard
 * of.
 */
async function takesTopics(address: string): Promise<boolean> {
  try {
    await createTypedTopic(address, 'probe', {})
    return true
  } catch {
    return false
  }
}

async function placeNode(
  kind: TargetKind,
  dir: string,
  namesrvAddr: string,
  group: BrokerConf,
): Promise<RaftNode> {
  const isOne = kind === 'apogee'
  const grpcServerPort = await freePorts(1)
  const node = await BrokerNode.place({
    kind,
    dir,
    brokerName: GROUP,
    brokerId: 0,
    role: 'ASYNC_MASTER',
    namesrvAddr,
    conf: { ...grpcConf, ...group, ...(isOne ? { grpcServerPort } : {}) },
  })
  if (isOne) {
    return { address: node.address, endpoint: `127.0.0.1:${grpcServerPort}`, processes: [node] }
  }
  const proxy = await placeProxy(kind, join(dir, 'proxy'), namesrvAddr)
  return { address: node.address, endpoint: proxy.address, processes: [node, proxy] }
}
