// The network of the test cluster: a bridge in the sandbox, without a route out. The control plane and the tests use the
// bridge's address, and each node is a network namespace on it.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mustRun } from '../../harness/processes.ts'

export const CONTROL_ADDRESS = '10.0.0.1'
export const SERVICE_RANGE = '10.96.0.0/16'
export const POD_RANGE = '10.244.0.0/16'
/** The network namespace of a host that reaches the nodes' addresses, but no pod, Service address or DNS server. */
export const OUTSIDE_HOST = 'outside'

export interface NodeNetwork {
  /** The name of the node, of its network namespace and of its link on the bridge. */
  readonly name: string
  readonly address: string
  readonly podRange: string
}

export const NODES: readonly NodeNetwork[] = [1, 2, 3, 4].map((number) => ({
  name: `node-${number}`,
  address: `10.0.0.${10 + number}`,
  podRange: `10.244.${number}.0/24`,
}))
/** The tests reach Services through the kube-proxy of this node, so they must not disconnect it. */
export const GATEWAY: NodeNetwork = NODES[0]!

/** Call this only in a sandbox: it changes the routes and the resolver of the calling process. */
export async function createNetwork(dir: string): Promise<void> {
  if (process.ppid !== 1) throw new Error('the network of the test cluster needs a sandbox')
  const resolver = join(dir, 'resolv.conf')
  const search = 'svc.cluster.local cluster.local'
  writeFileSync(resolver, `search ${search}\nnameserver ${CONTROL_ADDRESS}\noptions ndots:5\n`)
  await shell([
    `mount --bind '${resolver}' /etc/resolv.conf`,
    // Without forwarding, packets to the address of a deleted pod get no answer.
    'echo 0 >/proc/sys/net/ipv4/ip_forward',
    'ip link set lo up',
    // A bridge without a fixed MAC address changes it when ports are added.
    'ip link add cluster address 02:00:00:00:00:01 up type bridge',
    `ip addr add ${CONTROL_ADDRESS}/24 dev cluster`,
    ...NODES.flatMap(nodeCommands),
    `ip route add ${SERVICE_RANGE} via ${GATEWAY.address}`,
    ...hostCommands(OUTSIDE_HOST, '10.0.0.100'),
    `ip -n ${OUTSIDE_HOST} route add unreachable ${CONTROL_ADDRESS}`,
  ])
}

/** Cuts a node off without notice to its peers. Its processes keep running. */
export async function disconnect(node: string): Promise<void> {
  await shell([`ip link set ${node} down`])
}

function nodeCommands({ name, address, podRange }: NodeNetwork): string[] {
  const others = NODES.filter((other) => other.name !== name)
  return [
    ...hostCommands(name, address),
    `ip route add ${podRange} via ${address}`,
    `ip -n ${name} route add default via ${CONTROL_ADDRESS}`,
    ...others.map((other) => `ip -n ${name} route add ${other.podRange} via ${other.address}`),
  ]
}

function hostCommands(name: string, address: string): string[] {
  return [
    `ip netns add ${name}`,
    `ip link add ${name} master cluster up type veth peer name eth0 netns ${name}`,
    `ip -n ${name} link set lo up`,
    `ip -n ${name} link set eth0 up`,
    `ip -n ${name} addr add ${address}/24 dev eth0`,
  ]
}

function shell(commands: readonly string[]): Promise<string> {
  return mustRun({ command: 'sh', args: ['-ec', commands.join('\n')], timeoutMs: 120_000 })
}
