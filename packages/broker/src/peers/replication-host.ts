import { isLoopbackHost, parseAddress } from '@apogee/remoting'

/** The sources from which a broker knows where the brokers of its replica set replicate. */
interface ReplicationFacts {
  readonly config: { readonly values: { readonly haMasterAddress: string } }
  readonly outer: {
    readonly master: { readonly addresses: { masterAddr: string; haServerAddr: string } | null }
  }
  readonly copies: { readonly slaveIds: ReadonlyMap<string, number> }
  readonly ha: {
    readonly raft: {
      readonly node: {
        readonly peers: readonly { id: string; address: string }[]
        readonly membership: { readonly addresses?: Readonly<Record<string, string>> }
      }
    } | null
    readonly master: {
      readonly peers: readonly { address: string; identity: { brokerId: number } | null }[]
    } | null
  }
}

/**
 * Returns the host at which the broker with this address for clients replicates; null when it is no replica of this
 * broker. Its main port is tried there first, because brokers may be unable to reach the network of the clients.
 */
export function replicationHost(facts: ReplicationFacts, clientAddress: string): string | null {
  const host = parseAddress(replicationAddress(facts, clientAddress) ?? '')?.host
  // A loopback address is the end of a tunnel. The same port there is not the peer's, and may be this broker's own.
  return host === undefined || isLoopbackHost(host) ? null : host
}

function replicationAddress(facts: ReplicationFacts, clientAddress: string): string | undefined {
  const { config, copies, ha, outer } = facts
  if (ha.raft !== null) {
    const { membership, peers } = ha.raft.node
    const peer = peers.find(({ address }) => address === clientAddress)
    return peer && membership.addresses?.[peer.id]
  }
  const master = outer.master.addresses
  if (master?.masterAddr === clientAddress)
    return config.values.haMasterAddress || master.haServerAddr
  const slaveId = copies.slaveIds.get(clientAddress) ?? -1
  return ha.master?.peers.find(({ identity }) => identity?.brokerId === slaveId)?.address
}
