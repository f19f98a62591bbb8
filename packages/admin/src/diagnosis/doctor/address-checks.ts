// Tries every address that a broker advertises, and checks which broker answers there.
import type { BrokerAddressInfo, ClusterAddresses } from '@apogee/protocol'
import { hostAndPort, isLoopbackHost, parseAddress } from '@apogee/remoting'
import type { Admin } from '../../admin.ts'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { BrokerTarget } from '../../operations/where.ts'
import { fastAddress, isLoopbackOfElsewhere, unreachableHint } from './advertised-address.ts'
import { brokerTarget, type Check, ok, problem, skipped, warning } from './check.ts'
import type { RuntimeInfo } from './runtime-checks.ts'

export interface AddressDeps {
  readonly admin: Admin
  readonly nameservers: readonly string[]
  readonly timeoutMs: number
  /** Milliseconds since 1970. */
  readonly now: () => number
  /** The IP addresses of this machine. */
  readonly ownHosts: readonly string[]
}

/** A registered broker. Apache's NameServer and earlier versions tell only one address: `all` and `own` are then null. */
export interface AddressedBroker extends BrokerTarget {
  readonly all: ClusterAddresses | null
  readonly own: BrokerAddressInfo | null
}

/** The outcome at one address. `unverified`: a server answers, and its access control hides which one it is. */
type Probe =
  | { readonly kind: 'right' | 'unverified'; readonly tookMs: number }
  | { readonly kind: 'unreachable' | 'other' | 'tls'; readonly text: string }

const TLS_FAILURE = /\b(?:TLS|SSL|certificate)\b/

/** Adds to each broker the other addresses that the NameServer knows. */
export async function withAddresses(
  { admin }: Pick<AddressDeps, 'admin'>,
  brokers: readonly BrokerTarget[],
): Promise<AddressedBroker[]> {
  const all = await admin.transport.brokerAddresses()
  return brokers.map((broker) => {
    const own = all?.brokers.find(
      ({ brokerId, brokerName }) =>
        brokerName === broker.brokerName && brokerId === broker.brokerId,
    )
    // After a failover between the two answers, the brokerId belongs to another broker.
    const isSame = own?.brokerAddr === broker.address || own?.externalAddr === broker.address
    return { ...broker, all, own: isSame ? own : null }
  })
}

/** Asks the server at exactly this address whether it is the broker. */
async function probe(
  { admin, now, timeoutMs }: AddressDeps,
  { brokerName, own }: AddressedBroker,
  address: string,
): Promise<Probe> {
  const beganMs = now()
  try {
    const found = await admin.transport.identify(address, timeoutMs)
    const storeId = own?.storeId ?? found.storeId
    const isRight = (found.brokerName ?? brokerName) === brokerName && found.storeId === storeId
    if (isRight) return { kind: 'right', tookMs: now() - beganMs }
    const name = `${found.brokerName ?? '?'}/${found.brokerId ?? '?'}`
    return { kind: 'other', text: `which belongs to another broker, ${name}` }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    if (error.code === AdminErrorCode.NOT_SUPPORTED) {
      return { kind: 'other', text: 'which belongs to a server that is not a broker' }
    }
    if (error.responseCode !== null) return { kind: 'unverified', tookMs: now() - beganMs }
    if (TLS_FAILURE.test(error.message))
      return { kind: 'tls', text: `where the TLS handshake fails: ${error.message}` }
    return { kind: 'unreachable', text: `which this machine cannot reach: ${error.message}` }
  }
}

/** Checks the addresses of a broker. `reachedAt` is one at which it answers; null when there is none. */
export async function examineAddresses(
  deps: AddressDeps,
  broker: AddressedBroker,
): Promise<{ checks: Check[]; reachedAt: string | null }> {
  const { address, all, own } = broker
  const otherAddr = (all?.isExternal ? own?.brokerAddr : own?.externalAddr) ?? address
  const [shown, other] = await Promise.all([
    probe(deps, broker, address),
    otherAddr === address ? null : probe(deps, broker, otherAddr),
  ])
  const others = other === null ? [] : [otherSideCheck(broker, otherAddr, other)]
  if (!('text' in shown)) {
    return { checks: [reachedCheck(deps, broker, shown.tookMs), ...others], reachedAt: address }
  }
  const listenAddr = own?.listenAddr ?? address
  const listens = listenAddr !== address && (await probe(deps, broker, listenAddr)).kind === 'right'
  const ways = { listenAddr: listens ? listenAddr : null, isOtherRight: other?.kind === 'right' }
  const reachedAt = ways.listenAddr ?? (ways.isOtherRight ? otherAddr : null)
  return { checks: [failedCheck(deps, broker, shown, ways), ...others], reachedAt }
}

function reachedCheck(
  { nameservers }: AddressDeps,
  broker: AddressedBroker,
  tookMs: number,
): Check {
  const { address, brokerName } = broker
  const target = brokerTarget(broker)
  const text = `responds in ${tookMs} ms at its advertised address`
  if (!isLoopbackOfElsewhere(address, nameservers)) return ok('broker-address', target, text)
  const key = broker.all?.isExternal ? 'externalAddress' : 'brokerIP1'
  const hint = `clients on other machines cannot reach it: set ${key} in the configuration of ${brokerName}`
  return warning('broker-address', target, `${text}, which is a loopback address`, hint)
}

/** The other ways at which the broker answers from this machine. */
interface Ways {
  readonly listenAddr: string | null
  readonly isOtherRight: boolean
}

/** Judges the address that clients get from the NameServer's port which was asked, and that does not lead to the broker. */
function failedCheck(
  deps: AddressDeps,
  broker: AddressedBroker,
  failure: Extract<Probe, { text: string }>,
  ways: Ways,
): Check {
  const { address, all, own } = broker
  const target = brokerTarget(broker)
  const isExternal = all?.isExternal === true && own?.externalAddr === address
  const text = `advertises ${address}${isExternal ? ' as its externalAddress' : ''}, ${failure.text}`
  if (failure.kind === 'tls') {
    const hint =
      'the address is reachable: check that the broker has TLS enabled, and that its certificate includes this host and comes from the CA in --tls-ca'
    return problem('broker-address', target, text, hint)
  }
  const listening = parseAddress(ways.listenAddr ?? '')
  const isInside =
    listening !== null && (isLoopbackHost(listening.host) || deps.ownHosts.includes(listening.host))
  const isMapped = isExternal || listening?.port !== parseAddress(address)?.port
  if (isInside && isMapped && failure.kind === 'unreachable') {
    const hint = `this may be expected: the broker responds here at ${ways.listenAddr}, and a mapped port exists only outside its container. Run \`apogee doctor\` where the clients run; if they run here, correct ${isExternal ? 'externalAddress' : 'advertisedPort'}`
    return warning('broker-address', target, text, hint)
  }
  return problem('broker-address', target, text, failedHint(deps, broker, failure.kind, ways))
}

function failedHint(
  { nameservers }: AddressDeps,
  { address, all, brokerName, own }: AddressedBroker,
  kind: Probe['kind'],
  { isOtherRight, listenAddr }: Ways,
): string {
  const where = `in the configuration of ${brokerName}`
  const ownPort = parseAddress(own?.listenAddr ?? '')?.port
  const mapped = `the host and port that reach its ${ownPort === undefined ? 'listenPort' : `port ${ownPort}`}`
  if (all?.isExternal) {
    return own?.externalAddr
      ? `check that the broker is running and the port is published; otherwise set externalAddress ${where} to ${mapped} from here`
      : `it has no address for external clients: set externalAddress ${where} to ${mapped} from here`
  }
  if (isOtherRight && all !== null && all.externalListenPort >= 0) {
    return `it responds at its externalAddress, so this machine is outside its network: connect to the NameServer's externalListenPort, ${all.externalListenPort}, or to the port mapped to it`
  }
  const seen = listenAddr === null ? '' : `it responds at ${listenAddr}; `
  if (kind === 'other' || (ownPort !== undefined && ownPort !== parseAddress(address)?.port)) {
    return `${seen}set brokerIP1 and advertisedPort ${where} to ${mapped}`
  }
  return `${seen}${unreachableHint(address, brokerName, listenAddr === null ? nameservers : [])}`
}

/** Judges the address that clients on the other side of the network get. Its failure here proves little. */
function otherSideCheck(broker: AddressedBroker, address: string, found: Probe): Check {
  const { all, brokerName } = broker
  const target = brokerTarget(broker)
  const isOutside = all?.isExternal === true
  const id = isOutside ? 'internal-address' : 'external-address'
  const [side, key] = isOutside ? ['inside', 'brokerIP1'] : ['outside', 'externalAddress']
  const named = `${address} to clients ${side} (${key})`
  if (!('text' in found)) return ok(id, target, `advertises ${named}, and is reachable there`)
  const text = `advertises ${named}, ${found.text}`
  const isLoopback = isLoopbackHost(parseAddress(address)?.host ?? '')
  if (found.kind === 'other' && !isOutside && !isLoopback) {
    const hint = `set externalAddress in the configuration of ${brokerName} to a host and port that reach this broker`
    return problem(id, target, text, hint)
  }
  const port = isOutside ? 'listenPort' : 'externalListenPort'
  const hint = `this may be expected, because the address need not work from ${isOutside ? 'outside' : 'inside'}: to test it, run \`apogee doctor\` ${side}, with -n set to the NameServer's ${port}`
  return skipped(id, target, text, hint)
}

const FAST_PORT_USERS = 'only clients with vipChannelEnabled use it'

/**
 * Checks the fast port. Clients use it only with vipChannelEnabled, so a closed one is only a warning. Behind a mapped main
 * port they connect two below the mapped one.
 */
export async function examineFastPort(
  deps: AddressDeps,
  broker: AddressedBroker,
  runtime: RuntimeInfo,
): Promise<Check> {
  const target = brokerTarget(broker)
  const listening = fastAddress(broker.address, runtime)
  if (listening === null) {
    return skipped('fast-port', target, 'does not report the port of its VIP channel')
  }
  const { host, port } = parseAddress(broker.address)!
  const isMapped = port !== (parseAddress(broker.own?.listenAddr ?? '')?.port ?? port)
  const address = isMapped ? hostAndPort(host, port - 2) : listening
  const found = await probe(deps, broker, address)
  if (!('text' in found))
    return ok('fast-port', target, `VIP channel ${address} is reachable`, FAST_PORT_USERS)
  const fix = isMapped
    ? `for them, map port ${port - 2} to the broker's port ${runtime.get('fastListenPort')}`
    : 'check that the firewall allows it'
  return warning(
    'fast-port',
    target,
    `VIP channel ${address}, ${found.text}`,
    `${FAST_PORT_USERS}; ${fix}`,
  )
}

/** Finds mistakes in the external addresses that show without a connection. */
export function checkExternalAddresses(brokers: readonly AddressedBroker[]): Check[] {
  const external = brokers.filter(({ own }) => own?.externalAddr)
  const checks: Check[] = []
  if (external[0]?.all?.externalListenPort === -1) {
    const text = "has no externalListenPort, so clients never receive a broker's externalAddress"
    const hint = 'set externalListenPort on every NameServer, and point external clients at it'
    checks.push(warning('external-address', 'NameServer', text, hint))
  }
  // From outside, the check of the masters finds an address that two brokers advertise.
  if (external[0]?.all?.isExternal) return checks
  for (const [address, owners] of Map.groupBy(external, ({ own }) => own!.externalAddr!)) {
    if (owners.length < 2) continue
    const list = owners.map(({ brokerId, brokerName }) => `${brokerName}/${brokerId}`).join(' and ')
    const hint = 'give each broker a unique externalAddress, with the port mapped to it'
    checks.push(problem('external-address', address, `is the externalAddress of ${list}`, hint))
  }
  return checks
}
