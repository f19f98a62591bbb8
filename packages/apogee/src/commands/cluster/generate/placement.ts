// Decides which machine runs which server. Servers of a previous run stay where they are.
import { NAME_SERVERS_MAX } from '../cluster-plan.ts'
import { invalid } from './hosts.ts'
import { type Options, shapeOf } from './options.ts'

/** The brokers of one broker name at one site. */
export interface ReplicaSet {
  /** The master or preferred leader is first, and a witness is last. */
  readonly hosts: readonly string[]
  /** The number of the block of ports, which is the same on all these hosts. */
  readonly portBlock: number
}

export interface Site {
  readonly nameservers: readonly string[]
  readonly sets: readonly ReplicaSet[]
}

export interface Placement {
  readonly primary: Site
  readonly standby: Site
}

interface Demand {
  readonly hosts: readonly string[]
  readonly sets: number
  readonly copies: number
  readonly witnessHost?: string | undefined
}

const NAME_SERVERS = 3
const EMPTY: Site = { nameservers: [], sets: [] }

/** Throws CLUSTER_OPTION_INVALID. */
export function placeServers(options: Options, previous: Placement | null): Placement {
  const { hosts, standbyHosts, virtualAddresses } = options
  const { mode, slaves, witness } = shapeOf(options)
  const { primary = EMPTY, standby = EMPTY } = previous ?? {}
  const copies = slaves + 1
  const isSpread = mode === 'multi-master' && options.masters === undefined
  const needed = isSpread ? 2 : copies + (witness ? 1 : 0)
  if (hosts.length < needed) {
    throw invalid(
      `--mode ${mode} requires at least ${needed} hosts, but --hosts lists ${hosts.length}`,
      isSpread
        ? 'to run several masters on one machine, add --masters'
        : 'each replica needs its own machine; `apogee cluster start` runs a cluster on one',
    )
  }
  const witnessHost = witness ? (primary.sets[0]?.hosts ?? hosts).at(-1) : undefined
  const dataHosts = hosts.length - (witness ? 1 : 0)
  const usual = { single: 1, raft: Math.floor(dataHosts / copies) }[mode as string] ?? dataHosts
  const sets = options.masters ?? Math.max(usual, primary.sets.length)
  if (sets < primary.sets.length) {
    throw invalid(
      `--masters cannot shrink from ${primary.sets.length} to ${sets}`,
      'remove a master with `apogee broker retire`, then run `systemctl mask --now` on its units',
    )
  }
  if (virtualAddresses.length > 0 && virtualAddresses.length !== sets) {
    throw invalid(
      `--virtual-addresses must list one address for each Raft group: ${sets}, not ${virtualAddresses.length}`,
      '--masters sets the number of groups',
    )
  }
  return {
    primary: placeSite({ hosts, sets, copies, witnessHost }, primary),
    standby:
      standbyHosts.length === 0
        ? EMPTY
        : placeSite({ hosts: standbyHosts, sets, copies: 1 }, standby),
  }
}

function placeSite(demand: Demand, previous: Site): Site {
  const sets = [...previous.sets]
  while (sets.length < demand.sets) sets.push(placeSet(demand, sets))
  const nameservers = [...previous.nameservers]
  for (const host of demand.hosts) {
    const isIdle = !sets.some(({ hosts }) => hosts.includes(host))
    if (nameservers.includes(host)) continue
    if (nameservers.length < NAME_SERVERS || isIdle) nameservers.push(host)
  }
  if (nameservers.length > NAME_SERVERS_MAX) {
    throw invalid('most of the hosts would run no broker', 'list fewer hosts, or raise --masters')
  }
  return { nameservers, sets }
}

/** The master goes to the host with the fewest masters, and its replicas to those with the fewest brokers. */
function placeSet(demand: Demand, sets: readonly ReplicaSet[]): ReplicaSet {
  const { copies, witnessHost } = demand
  const candidates = demand.hosts.filter((host) => host !== witnessHost)
  const masters = countHosts(sets.map(({ hosts }) => hosts[0]!))
  const brokers = countHosts(sets.flatMap(({ hosts }) => hosts))
  const master = candidates.toSorted(
    (a, b) => masters(a) - masters(b) || brokers(a) - brokers(b),
  )[0]!
  const at = candidates.indexOf(master)
  const replicas = [...candidates.slice(at + 1), ...candidates.slice(0, at)]
    // On a tie, prefer hosts with more masters, so that the others remain free for a new master.
    .sort((a, b) => brokers(a) - brokers(b) || masters(b) - masters(a))
    .slice(0, copies - 1)
  const hosts = [master, ...replicas, ...(witnessHost === undefined ? [] : [witnessHost])]
  const neighbors = sets.filter((set) => set.hosts.some((host) => hosts.includes(host)))
  const taken = new Set(neighbors.map(({ portBlock }) => portBlock))
  let portBlock = 0
  while (taken.has(portBlock)) portBlock++
  return { hosts, portBlock }
}

function countHosts(hosts: readonly string[]): (host: string) => number {
  const byHost = Map.groupBy(hosts, (host) => host)
  return (host) => byHost.get(host)?.length ?? 0
}
