import { type Clock, within } from '@apogee/env'
import { ClusterInfo, type ExtFields, RequestCode } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type Addressee, address as addressed } from '../peers/addressee.ts'
import { query } from '../peers/queries.ts'

/** Time for the lookup of the NameServers, and for their lists of brokers. */
const LIST_TIMEOUT_MS = 1000

/** A server with which this broker exchanges users. */
export class SyncPeer {
  readonly address: string
  readonly isNameServer: boolean
  /** Name the addressee, so that a broker of another cluster which has got the address refuses the request. */
  fields: ExtFields = new Map()
  brokerName = ''
  /** Whether it has the same brokerName. */
  isReplica = false
  /** Whether it was in the last lists. A broker that is not stays known until it has failed for MISSING_SERVER_MS. */
  isListed = true
  /** See SyncReply. Empty before the first response. */
  member = ''
  /** Whether the last request has waited long in vain. A change then does not wait for this peer unless it must. */
  isSilent = false
  /** Whether it has answered that it does not exchange users. */
  isUnsupported = false
  /** Why the last exchange has failed, and the wall time since which the exchanges fail. */
  failure: { reason: string; sinceMs: number } | null = null
  /** The monotonic time of the next exchange. */
  dueMs: number = Number.POSITIVE_INFINITY
  inFlight = 0

  constructor(address: string, isNameServer: boolean) {
    this.address = address
    this.isNameServer = isNameServer
  }
}

export interface SyncPeersDeps {
  client: Pick<RemotingClient, 'expand' | 'invoke'>
  clock: Clock
  /** Whether this broker advertises the address. */
  isOwn: (address: string) => boolean
  /** Returns the addresses of the replicas that this broker knows without a NameServer. */
  replicas: () => readonly string[]
}

/** The NameServers of this broker, and the brokers that they or its Raft group name. */
export class SyncPeers {
  private readonly config: BrokerConfig
  private readonly deps: SyncPeersDeps
  private readonly peers = new Map<string, SyncPeer>()

  constructor(config: BrokerConfig, deps: SyncPeersDeps) {
    this.config = config
    this.deps = deps
  }

  get hasNameServers(): boolean {
    return this.config.hasNameServers
  }

  all(): SyncPeer[] {
    return [...this.peers.values()]
  }

  nameServers(): SyncPeer[] {
    return this.all().filter(({ isNameServer }) => isNameServer)
  }

  brokers(): SyncPeer[] {
    return this.all().filter(({ isNameServer }) => !isNameServer)
  }

  forget(peer: SyncPeer): void {
    this.peers.delete(peer.address)
  }

  /** Follows namesrvAddr. While a lookup is slow, the list stays as it is. */
  async findNameServers(): Promise<void> {
    const { client, clock } = this.deps
    const expanded = client.expand(this.config.nameServers)
    const addresses = await within<string[] | null>(clock, LIST_TIMEOUT_MS, expanded, null)
    if (addresses === null) return
    for (const peer of this.nameServers()) if (!addresses.includes(peer.address)) this.forget(peer)
    for (const address of addresses) {
      if (this.peers.get(address)?.isNameServer) continue
      this.peers.set(address, Object.assign(new SyncPeer(address, true), { dueMs: 0 }))
    }
  }

  /** Asks the NameServers for all brokers. Resolves to whether one has answered. */
  async findBrokers(): Promise<boolean> {
    const fields = new Map([['withAbsent', 'true']])
    const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO, fields }
    const asked = this.nameServers().filter(({ isSilent }) => !isSilent)
    const answers = await Promise.all(
      asked.map(({ address }) =>
        query(this.deps.client, address, request, ClusterInfo, LIST_TIMEOUT_MS),
      ),
    )
    const lists = answers.filter((info) => info !== null)
    if (lists.length > 0) for (const peer of this.brokers()) peer.isListed = false
    for (const data of lists.flatMap(({ brokerAddrTable }) => [...brokerAddrTable.values()])) {
      const addressee = { clusterName: data.cluster, brokerName: data.brokerName }
      for (const address of data.brokerAddrs.values()) this.addBroker(address, addressee)
    }
    this.findReplicas()
    for (const peer of this.brokers().filter(({ isListed }) => !isListed)) {
      if (lists.some((one) => one.knownBrokers?.get(peer.brokerName)?.isRetired)) this.forget(peer)
    }
    return lists.length > 0
  }

  findReplicas(): void {
    const { brokerClusterName: clusterName, brokerName } = this.config.values
    for (const address of this.deps.replicas()) this.addBroker(address, { clusterName, brokerName })
  }

  private addBroker(address: string, addressee: Addressee): void {
    const known = this.peers.get(address)
    if (this.deps.isOwn(address) || known?.isNameServer) return
    const peer = known ?? new SyncPeer(address, false)
    peer.fields = addressed(new Map(), addressee)
    peer.brokerName = addressee.brokerName
    peer.isReplica = addressee.brokerName === this.config.values.brokerName
    peer.isListed = true
    if (known === undefined && peer.isReplica) peer.dueMs = 0
    this.peers.set(address, peer)
  }
}
