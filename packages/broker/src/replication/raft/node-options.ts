import type { ConvertedMember, PeerTrust, RaftNode, StoreRole, TableDamage } from '@apogee/ha'
import type { BrokerConfigValues } from '../../config/config-table.ts'
import { allowedNetworks } from '../../config/contradictions.ts'
import {
  parseRaftPeers,
  peerAddresses,
  preferredLeaders,
  raftFolder,
  witnessIds,
} from '../../config/raft-group.ts'

/**
 * A full garbage collection takes time in proportion to the tables, and cannot run in slices. The election timeout
 * therefore grows between these numbers of topics and groups.
 */
const GRACE = { fromRows: 50_000, toRows: 200_000, maxMs: 900 }

interface NodeFacts {
  trust: PeerTrust
  tables?: { readonly rowCount: number }
  advertised?: { readonly brokerAddr: string }
  firstTerm?: number
  storeRole?: StoreRole
  converted?: ConvertedMember | undefined
  wasStoppedCleanly?: boolean
  tableDamage?: TableDamage | undefined
}

/** Returns the options of a Raft node. A witness has only `trust` of the facts. */
export function nodeOptions(
  values: BrokerConfigValues,
  { advertised, firstTerm = 0, storeRole = 'empty', tables, trust, ...past }: NodeFacts,
): ConstructorParameters<typeof RaftNode>[0] {
  const { brokerName, dLegerPeers, dLegerSelfId } = values
  return {
    group: values.dLegerGroup || brokerName,
    cluster: values.brokerClusterName,
    name: brokerName,
    id: dLegerSelfId,
    peers: peerAddresses(dLegerPeers)!,
    bootstraps: values.dLegerBootstrap,
    preferredLeaders: preferredLeaders(values.preferredLeaderId),
    bindAddress: values.bindAddress,
    port: parseRaftPeers(dLegerPeers)!.get(dLegerSelfId)!.port,
    allowed: allowedNetworks(values),
    sharedSecret: values.haSharedSecret,
    trust,
    folder: raftFolder(values.storePathRootDir),
    firstTerm,
    storeRole,
    converted: past.converted,
    wasStoppedCleanly: past.wasStoppedCleanly ?? false,
    tableDamage: past.tableDamage,
    graceMs: () => graceMs(tables?.rowCount ?? 0),
    get witnesses() {
      return witnessIds(values)
    },
    get copiesMin() {
      return values.minInSyncReplicas
    },
    get clientAddress() {
      return advertised?.brokerAddr ?? ''
    },
  }
}

function graceMs(rowCount: number): number {
  const { fromRows, maxMs, toRows } = GRACE
  if (rowCount <= fromRows) return 0
  return Math.round(maxMs * Math.min(1, (rowCount - fromRows) / (toRows - fromRows)))
}
