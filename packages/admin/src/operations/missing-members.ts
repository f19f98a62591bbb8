// Finds the members of a replica set that are down. They leave the NameServer's routes, so nothing else would name them.
import { brokerLabel, shellWord } from '@apogee/base'
import { ClusterInfo, type KnownBroker, KVTable, RequestCode } from '@apogee/protocol'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { inParallel, type Problem, tryEach } from './answers.ts'
import { missing, ROSTER_REQUEST } from './missing-brokers.ts'
import { raftMembers, witnessStates } from './raft-peers.ts'
import { isStandby } from './standby/site-status.ts'
import type { BrokerTarget } from './where.ts'

const MEMBERSHIP_TIMEOUT_MS = 2_000
const RUNTIME_REQUEST = { code: RequestCode.GET_BROKER_RUNTIME_INFO, header: {}, values: {} }
const NOT_REGISTERED = 'is not registered at the NameServer, so it is skipped'

type Runtime = ReadonlyMap<string, string>

/** Awaits `work`, which needs every member of the replica sets of `brokers`, and reports the missing ones as problems. */
export async function expectMembers<T>(
  transport: AdminTransport,
  brokers: readonly BrokerTarget[],
  work: Promise<T>,
): Promise<T> {
  const [result, problems] = await Promise.all([work, missingMembers(transport, brokers)])
  transport.scope?.add(...problems)
  return result
}

/** Returns a problem for each member that belongs to the replica set of one of `brokers`, and is not registered. */
export async function missingMembers(
  transport: AdminTransport,
  brokers: readonly BrokerTarget[],
): Promise<Problem[]> {
  if (brokers.length === 0) return []
  // The operation itself reports the servers that fail here.
  const brief = transport.sparing(MEMBERSHIP_TIMEOUT_MS)
  brief.scope = null
  const ask = (): Promise<ClusterInfo> => transport.askNamesrvBody(ROSTER_REQUEST, ClusterInfo)
  const [roster] = (await tryEach(['NameServer'], String, ask)).results
  const names = [...new Set(brokers.map(({ brokerName }) => brokerName))]
  const found = await inParallel(names, async (name) => {
    const registered = roster?.brokerAddrTable.get(name)?.brokerAddrs
    const known = roster?.knownBrokers?.get(name)
    if (registered === undefined) return []
    const runtime = known?.replicas === 1 ? null : await firstRuntime(brief, registered)
    if (runtime?.has('raftMembers')) return missingInRaftGroup(name, registered, runtime)
    return missingReplicas(name, registered, known)
  })
  return found.flat()
}

/** Asks the master first, because a leader knows the current membership. */
async function firstRuntime(
  transport: AdminTransport,
  registered: ReadonlyMap<number, string>,
): Promise<Runtime | null> {
  for (const [, address] of [...registered].sort(([a], [b]) => a - b)) {
    const ask = (): Promise<KVTable> => transport.callBody(address, RUNTIME_REQUEST, KVTable)
    const [answer] = (await tryEach([address], String, ask)).results
    if (answer !== undefined) return answer.table
  }
  return null
}

/** A witness never registers, and has no part in any answer. */
function missingInRaftGroup(
  name: string,
  registered: ReadonlyMap<number, string>,
  runtime: Runtime,
): Problem[] {
  const clients = raftMembers(runtime.get('raftClients'))
  const witnesses = witnessStates(runtime)
  const addresses = new Set(registered.values())
  const isRegistered = (id: string): boolean => {
    if (addresses.has(clients.get(id) ?? '')) return true
    // The member nK has the brokerId K + 1, except while it leads.
    if (id === runtime.get('raftLeader') && registered.has(0)) return true
    return registered.has(Number(id.slice(1)) + 1)
  }
  return [...raftMembers(runtime.get('raftMembers')).keys()]
    .filter((id) => !witnesses.has(id) && !isRegistered(id))
    .map((id) => missing(brokerLabel(name, 0, id), NOT_REGISTERED))
}

function missingReplicas(
  name: string,
  registered: ReadonlyMap<number, string>,
  known: KnownBroker | undefined,
): Problem[] {
  const count = (known?.replicas ?? 0) - registered.size
  if (count <= 0) {
    const isStandbySite = [...registered.keys()].every((brokerId) => isStandby({ brokerId }))
    return registered.has(0) || isStandbySite
      ? []
      : [missing(`the master of ${name}`, NOT_REGISTERED)]
  }
  const retire = `apogee broker retire ${shellWord(name)} --missing-slaves`
  const reason = registered.has(0)
    ? `${NOT_REGISTERED}: start it, or run \`${retire}\``
    : NOT_REGISTERED
  const addresses = new Set(registered.values())
  const absent = (known?.addresses ?? []).filter((address) => !addresses.has(address))
  // NameServers of earlier versions only count the replicas, and clients outside their network get other addresses.
  if (absent.length !== count) return [missing(`a replica of ${name}`, reason)]
  return absent.map((address) => missing(address, `(a replica of ${name}) ${reason}`))
}
