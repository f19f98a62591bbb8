import { accessMetrics } from '@apogee/access'
import { isAddressServerUrl } from '@apogee/base'
import { encodeSettingList } from '@apogee/protocol'
import type { FetchedAccess, ServedGrpc } from '@apogee/proxy'
import { grpcLimitsOf, proxyLimitsOf } from '@apogee/proxy/config'
import { routeZoneOf } from '@apogee/remoting'
import { type NameServerSource, openNameServers } from '../address-server/name-server-source.ts'
import { unsupportedSettings } from '../config/placed-problem.ts'
import type { ProxySettings } from '../config/proxy-settings.ts'
import { proxyAddressesOf, type RemotingPort, startGrpcPort } from './grpc-port.ts'
import { registerProxy } from './proxy-registration.ts'
import type { Part, PartDeps } from './server-process.ts'

/** Starts a proxy without a broker. Rejects with GRPC_BIND_FAILED or PROXY_BIND_FAILED. */
export async function startProxy(
  { config, problems }: ProxySettings,
  deps: PartDeps,
): Promise<Part> {
  const { bindAddress: host, grpcServerPort: port, namesrvAddr } = config
  const listed = namesrvAddr.split(/[;,\s]+/).filter((address) => address !== '')
  const configured = isAddressServerUrl(namesrvAddr) ? [namesrvAddr] : listed
  const source = await openNameServers(configured, deps)
  const appliesNamespaces = config.enableGrpcNamespace
  const zone = routeZoneOf(config)
  const proxy = {
    nameServers: () => source.addresses,
    appliesNamespaces,
    zone,
    ...proxyLimitsOf(config),
  }
  const { connectionMemoryMax, connectionsMax, connectionsPerAddressMax } = config
  const limits = { connectionMemoryMax, connectionsMax, connectionsPerAddressMax }
  const server = { ...limits, ...grpcLimitsOf(config) }
  const ofProxy = { ...deps, env: { ...deps.env, net: deps.localNet } }
  const access = config.authenticationEnabled
    ? new (await import('@apogee/proxy')).FetchedAccess(config, proxy.nameServers, ofProxy)
    : undefined
  const load = async (): Promise<ServedGrpc> => {
    const { serveGrpc } = await import('@apogee/proxy')
    return serveGrpc({ proxy, server }, { ...ofProxy, access })
  }
  const { proxyProtocolAllowedPeers: balancers, remotingAccessAddr: accessAddress } = config
  const remoting: RemotingPort = {
    port: config.remotingListenPort,
    isRequired: accessAddress !== '',
    accessAddress,
    async load() {
      const { RemotingProxy } = await import('@apogee/proxy')
      const unorderedTopics = config.remotingUnorderedTopics
      const options = {
        ...limits,
        accessAddress,
        unorderedTopics,
        zone,
        nameServers: proxy.nameServers,
      }
      return await new RemotingProxy(options, { ...ofProxy, inner: access?.inner }).start()
    },
  }
  const listening = { host, port, remoting, isPortAsked: true, balancers }
  const part = await startGrpcPort(listening, deps, load)
  return proxyPart(part!, source, access, unsupportedSettings(problems), deps)
}

function proxyPart(
  port: Part,
  source: NameServerSource,
  access: FetchedAccess | undefined,
  unsupported: ReadonlyMap<string, string>,
  deps: PartDeps,
): Part {
  const control = access?.copy ?? null
  const unregister = registerProxy(
    { ...proxyAddressesOf(port), unsupportedSettings: encodeSettingList(unsupported) },
    () => source.addresses,
    deps,
    control?.signer ?? null,
  )
  return {
    ...port,
    access: control,
    get nameservers() {
      return source.addresses
    },
    notReady: () => source.notReady() ?? access?.notReady() ?? null,
    metrics: () => [...port.metrics(), ...accessMetrics(control)],
    async stop(graceMs) {
      source.stop()
      await Promise.all([port.stop(graceMs), unregister()])
      await access?.stop()
    },
  }
}
