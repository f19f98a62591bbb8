// Creates and updates the node that serves a whole cluster at one address.
import { parseAddress } from '@apogee/remoting'
import { ClusterError } from './cluster-error.ts'
import type { ClusterStartFlags } from './cluster-flags.ts'
import { isAtSecondSite } from './cluster-plan.ts'
import { type JsonObject, readJsonFile, writeJsonFile } from './json-file.ts'
import { defaultProxyHost, LOOPBACK, type NodeFolder, portOf, proxyConfIn } from './node-folders.ts'
import { NodeProcess } from './node-process.ts'
import { freePort } from './port-search.ts'

type ProxyFlags = Pick<ClusterStartFlags, 'host' | 'proxyAddress' | 'proxyPort'>

/** The proxy's HTTP port, relative to the main port of the first broker or of the second site. The plan leaves it free. */
const HTTP_OFFSET = -1

/** Checks the options of a proxy that does not exist yet. Throws CLUSTER_OPTION_INVALID. */
export function checkNewProxy({ proxyAddress, proxyPort }: ProxyFlags): void {
  if (proxyAddress === undefined || proxyPort !== undefined) return
  throw new ClusterError(
    'CLUSTER_OPTION_INVALID',
    '--proxy-address requires --proxy-port, because the cluster has no proxy yet',
  )
}

/**
 * Writes `--proxy-port` and `--proxy-address` to the proxy's file, and creates the node if necessary. Port 0 is resolved
 * once, so that clients find a restarted proxy. Rejects with CLUSTER_OPTION_INVALID, CLUSTER_PORT_IN_USE, and with
 * CLUSTER_NODE_STATE when a running proxy has other settings.
 */
export async function configureProxy(
  dir: string,
  nodes: readonly NodeFolder[],
  flags: ProxyFlags,
): Promise<void> {
  const proxy = nodes.find(({ kind }) => kind === 'proxy')
  if (proxy !== undefined) return await updateProxy(proxy, flags)
  checkNewProxy(flags)
  if (flags.proxyPort === undefined) return
  const nameservers = nodes.filter((node) => node.kind === 'namesrv' && !isAtSecondSite(node))
  const clusterHost = nameservers[0]?.host ?? LOOPBACK
  // Without a bindAddress, the proxy in a container accepts connections to its published port.
  const hasHost = flags.host !== undefined || clusterHost !== LOOPBACK
  const port = await proxyPortOn(hasHost ? clusterHost : defaultProxyHost(), flags.proxyPort)
  writeJsonFile(proxyConfIn(dir), {
    namesrvAddr: nameservers.map(({ address }) => address).join(';'),
    ...(hasHost && { bindAddress: clusterHost }),
    ...portSettings(port),
    remotingAccessAddr: flags.proxyAddress ?? '',
    httpPort: await httpPortOf(nodes, port),
  })
}

async function updateProxy(proxy: NodeFolder, flags: ProxyFlags): Promise<void> {
  const { proxyAddress, proxyPort = 0 } = flags
  const before = readJsonFile(proxy.conf)
  const isMoved = proxyPort !== 0 && proxyPort !== portOf(proxy.address)
  const isRenamed =
    proxyAddress !== undefined && proxyAddress !== (before['remotingAccessAddr'] ?? '')
  if (!isMoved && !isRenamed) return
  if (new NodeProcess(proxy).pid !== null) {
    throw new ClusterError(
      'CLUSTER_NODE_STATE',
      `${proxy.name} is running with another port or address`,
      { hint: `stop it first with \`apogee cluster stop ${proxy.name}\`` },
    )
  }
  writeJsonFile(proxy.conf, {
    ...before,
    ...(isMoved && portSettings(await proxyPortOn(proxy.host, proxyPort))),
    ...(isRenamed && { remotingAccessAddr: proxyAddress }),
  })
}

function portSettings(port: number): JsonObject {
  return { grpcServerPort: port, remotingListenPort: port }
}

/** Returns the requested port, or any free port for 0. Rejects with CLUSTER_PORT_IN_USE. */
export async function proxyPortOn(host: string, requested: number): Promise<number> {
  const port = await freePort(requested, host)
  if (port !== null) return port
  throw new ClusterError('CLUSTER_PORT_IN_USE', `--proxy-port ${requested} is not available`, {
    hint: 'choose another port, or 0 for any free port',
  })
}

async function httpPortOf(nodes: readonly NodeFolder[], proxyPort: number): Promise<number> {
  const broker = nodes.find(isAtSecondSite) ?? nodes.find(({ kind }) => kind === 'broker')
  const port = broker === undefined ? 0 : portOf(broker.address) + HTTP_OFFSET
  if (port <= 0 || port === proxyPort) return 0
  return (await freePort(port, LOOPBACK)) ?? 0
}

/** Returns the address that applications use: the advertised one, or else the one at which this machine connects. */
export function clientAddressOf({ address, node }: NodeProcess): string {
  const advertised = readJsonFile(node.conf)['remotingAccessAddr']
  if (typeof advertised !== 'string' || advertised === '') return address
  return parseAddress(advertised) === null ? `${advertised}:${portOf(address)}` : advertised
}
