// A Raft group (DLedger) of Apogee or of Apache, whose nodes all serve gRPC clients.
import { join } from 'node:path'
import { Cluster } from '../harness/cluster.ts'
import { codes, RawClient } from '../harness/raw-client.ts'
import type { Server } from '../harness/server.ts'
import type { TargetKind } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { createTypedTopic } from './admin.ts'
import { grpcConf, placeProxy } from './servers.ts'

const SYSTEM_TOPIC = 'SELF_TEST_TOPIC'
const LEADER_MS = 60_000

interface GrpcRaftServers {
  /** Its first node leads for as long as it runs. */
  group: Cluster
  /** The gRPC address of each node. */
  endpoints: string[]
  /** The proxy of each of Apache's nodes. Apogee's nodes need none. */
  proxies: Server[]
}

export async function startRaftServers(kind: TargetKind, dir: string): Promise<GrpcRaftServers> {
  const conf = { ...grpcConf, preferredLeaderId: 'n0' }
  const group = await Cluster.prepare({ dir, kind, topology: 'raft', groupName: 'grpc-raft', conf })
  const endpoints: string[] = []
  const proxies: Server[] = []
  for (const node of group.nodes) {
    if (kind === 'apogee') {
      node.set({ grpcServerPort: node.port + 2 })
      endpoints.push(`127.0.0.1:${node.port + 2}`)
    } else {
      const proxy = await placeProxy(kind, join(node.dir, 'proxy'), group.namesrvAddr)
      proxies.push(proxy)
      endpoints.push(proxy.address)
    }
  }
  await group.startNodes()
  await untilFirstLeads(group)
  await Promise.all(proxies.map((proxy) => proxy.start()))
  return { group, endpoints, proxies }
}

/** Waits until the NameServer knows the first node as the master, and this node takes topics. */
export async function untilFirstLeads({ namesrv, nodes }: Cluster): Promise<void> {
  const { address } = nodes[0]!
  const client = await RawClient.connect(namesrv.address)
  const leads = async (): Promise<boolean> => {
    const { body } = await client.request(codes.routeByTopic, { topic: SYSTEM_TOPIC })
    // Apache writes this key without quotes.
    const master = /[{,]"?0"?:"([^"]+)"/.exec(body.toString())?.[1]
    if (master !== address) return false
    // This fails during an election that the NameServer has not heard of.
    await createTypedTopic(address, 'probe', {})
    return true
  }
  await until('the first node leads', LEADER_MS, leads).finally(() => client.close())
}
