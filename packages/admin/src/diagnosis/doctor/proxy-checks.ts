// Checks the address that a proxy's routes give to remoting clients.
import { hostAndPort, isLoopbackHost, parseAddress } from '@apogee/remoting'
import { AdminError } from '../../admin-error.ts'
import { ProxyRefusal } from '../../transport/proxy-refusal.ts'
import type { AddressDeps } from './address-checks.ts'
import { isLoopbackOfElsewhere } from './advertised-address.ts'
import { type Check, type ConfiguredBroker, ok, problem, skipped, warning } from './check.ts'

const ID = 'proxy-address'
const FIX = 'set remotingAccessAddr to the host and port at which clients reach remotingListenPort'

interface Failure {
  readonly isUnreachable: boolean
  /** A relative clause about the address. */
  readonly text: string
}

/** Checks the proxy that was given in place of a NameServer. */
export async function examineProxy(
  deps: AddressDeps,
  address: string,
  advertised: string,
): Promise<Check> {
  const failure = await probe(deps, advertised)
  const text = `is a proxy that advertises ${advertised}`
  if (failure !== null) {
    const hint = `clients get routes here, but then cannot send or consume: ${FIX}, such as ${address}`
    return problem(ID, address, `${text}, ${failure.text}`, hint)
  }
  return reachedCheck(deps, address, advertised, text)
}

/** Says why a run against a proxy has no other findings. */
export function clusterBehindProxy(): Check {
  const hint = 'to check it, set -n to only NameServers, on a machine that can reach the brokers'
  return skipped(
    'cluster',
    'cluster',
    'was not checked, because a proxy serves only applications',
    hint,
  )
}

/** Checks each distinct remotingAccessAddr of the brokers that also act as a proxy. */
export function examineBrokerProxies(
  deps: AddressDeps,
  brokers: readonly ConfiguredBroker[],
): Promise<Check[]> {
  const checks = [...Map.groupBy(brokers, accessAddressOf)].flatMap(([advertised, owners]) => {
    if (advertised === null) return []
    const names = new Set(owners.map(({ brokerName }) => brokerName))
    return examineAccessAddress(deps, [...names].join(', '), advertised)
  })
  return Promise.all(checks)
}

/** Returns null if the broker has no such address. Without a port, the address has none when the system chooses one. */
function accessAddressOf({ config }: ConfiguredBroker): string | null {
  const address = config.get('remotingAccessAddr') ?? ''
  const port = Number(config.get('remotingListenPort') ?? -1)
  if (address === '' || port < 0) return null
  if (parseAddress(address) !== null || port === 0) return address
  return hostAndPort(address.replace(/^\[(.*)\]$/, '$1'), port)
}

async function examineAccessAddress(
  deps: AddressDeps,
  target: string,
  advertised: string,
): Promise<Check> {
  const text = `advertises ${advertised} as its remotingAccessAddr`
  const host = parseAddress(advertised)?.host
  if (host === undefined) {
    const hint = 'run `apogee doctor` with -n set to that port'
    return skipped(ID, target, `${text}, with a port that the system has chosen`, hint)
  }
  const failure = await probe(deps, advertised)
  if (failure === null) return reachedCheck(deps, target, advertised, text)
  // A loopback address leads to a different server inside a container than outside.
  if (!failure.isUnreachable && !isLoopbackHost(host)) {
    return problem(ID, target, `${text}, ${failure.text}`, FIX)
  }
  const hint = `this may be expected, because a mapped port exists only outside its container or network. Run \`apogee doctor -n ${advertised}\` where the clients run; if it fails there, ${FIX}`
  return warning(ID, target, `${text}, ${failure.text}`, hint)
}

function reachedCheck(
  { nameservers }: AddressDeps,
  target: string,
  advertised: string,
  text: string,
): Check {
  if (!isLoopbackOfElsewhere(advertised, nameservers)) {
    return ok(ID, target, `${text}, and is reachable there`)
  }
  const hint = `clients on other machines cannot reach it: ${FIX}`
  return warning(ID, target, `${text}, which is a loopback address`, hint)
}

/** Returns null if a proxy responds at the address and advertises that same address. */
async function probe({ admin, timeoutMs }: AddressDeps, address: string): Promise<Failure | null> {
  try {
    await admin.transport.identify(address, timeoutMs)
    return { isUnreachable: false, text: "which is a broker's own port" }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    if (error instanceof ProxyRefusal) {
      if (error.proxyAddress === address) return null
      const text = `where a proxy responds that advertises ${error.proxyAddress}`
      return { isUnreachable: false, text }
    }
    if (error.responseCode !== null) {
      return { isUnreachable: false, text: 'which belongs to a server that is not a proxy' }
    }
    return { isUnreachable: true, text: `which this machine cannot reach: ${error.message}` }
  }
}
