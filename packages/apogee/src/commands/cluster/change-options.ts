// Validates the options of `cluster start` that the cluster remembers.
import { ClusterError } from './cluster-error.ts'
import type { ClusterStartFlags, RememberedFlags } from './cluster-flags.ts'
import { readOptions, rememberedOf, tlsArguments } from './cluster-options.ts'
import { checkTls } from './cluster-tls.ts'
import { nodeEnvironment } from './node-environment.ts'
import { LOOPBACK, type NodeFolder, reachedAt } from './node-folders.ts'
import { NodeProcess } from './node-process.ts'

/**
 * Returns the options that differ from the saved ones. `nodes` is empty for a new cluster. Rejects with
 * CLUSTER_NODE_STATE when a node is running with the old ones, and like `checkTls`.
 */
export async function changedOptions(
  dir: string,
  nodes: readonly NodeFolder[],
  flags: ClusterStartFlags,
): Promise<RememberedFlags> {
  const saved = readOptions(dir)
  const changes: RememberedFlags = Object.fromEntries(
    Object.entries(rememberedOf(flags)).filter(
      ([name, value]) => Reflect.get(saved, name) !== value,
    ),
  )
  if (Object.keys(changes).length === 0) return changes
  const running = nodes.map((node) => new NodeProcess(node)).find(({ pid }) => pid !== null)
  if (running !== undefined) {
    throw new ClusterError(
      'CLUSTER_NODE_STATE',
      `${running.label} is running with other TLS or log options`,
      { hint: 'stop the cluster first with `apogee cluster stop`' },
    )
  }
  if (tlsArguments(changes).length > 0) {
    await checkTls({ ...saved, ...changes }, await hostsOf(nodes, flags))
  }
  return changes
}

/** Returns the hosts to which nodes and commands connect. */
async function hostsOf(
  nodes: readonly NodeFolder[],
  { host = LOOPBACK, set }: ClusterStartFlags,
): Promise<string[]> {
  const { brokerSettings } = await import('../../config/broker-settings.ts')
  const advertised = (path: string | undefined, settings: ClusterStartFlags['set']): string => {
    const flags = settings.map((one) => ({ ...one, flag: '--set' }))
    return brokerSettings({ path, flags, environment: nodeEnvironment() }).config.values.brokerIP1
  }
  const local = (bindAddress: string): string => reachedAt(bindAddress).replace(/^\[|\]$/g, '')
  if (nodes.length === 0) {
    return [local(host), advertised(undefined, [{ key: 'bindAddress', value: host }, ...set])]
  }
  return nodes.flatMap((node) => {
    if (node.kind === 'proxy') return []
    return node.kind === 'broker' ? [local(node.host), advertised(node.conf, [])] : local(node.host)
  })
}
