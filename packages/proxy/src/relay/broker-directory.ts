import { isMalformed, LimitedLog, type Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { ClusterInfo, decodeBody, RequestCode, ResponseCode } from '@apogee/protocol'
import { OUTAGE_MS, parseAddress } from '@apogee/remoting'
import type { Remote } from '../remote/remote.ts'
import { ReplicaSet } from './replica-set.ts'

/** The interval of pings and of requests to a NameServer. A new Raft leader is found this much later at most. */
const POLL_MS = 250
/** Shared by all NameServers, so that one that hangs does not delay a failover for long. */
const LOOKUP_MS = 1000
/** A broker that is down and that no NameServer lists is forgotten after this time. */
const FORGET_MS = 60_000
const WARNING_MS = 10_000
const NO_ADDRESSES: ReadonlyMap<number, string> = new Map()

interface DirectoryDeps {
  clock: Clock
  log: Logger
  remote: Remote
  /** Called when a broker name has been added, removed or changed. */
  changed: (replicaSet: ReplicaSet) => void
}

/** All broker names of the cluster. It outlives a restart of the NameServers, which then list no broker for a while. */
export class BrokerDirectory {
  private readonly deps: DirectoryDeps
  private readonly log: LimitedLog
  private readonly byName = new Map<string, ReplicaSet>()
  /** Names that a NameServer remembers, although none of their brokers is registered. */
  private absent: readonly string[] = []
  private refreshing: Promise<void> | null = null
  private timer: Timer | null = null
  private isStopped = false
  private hasListed = false

  constructor(deps: DirectoryDeps) {
    this.deps = deps
    this.log = new LimitedLog(deps.log, () => deps.clock.monotonicMs(), WARNING_MS)
  }

  /** Resolves when the first request to the NameServers has ended, also without success. */
  start(): Promise<void> {
    this.schedulePoll()
    return this.refresh()
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    for (const replicaSet of this.byName.values()) replicaSet.stop()
  }

  get(name: string): ReplicaSet | undefined {
    return this.byName.get(name)
  }

  /** Sorted by name, so that all proxies prefer the same broker. */
  get all(): ReplicaSet[] {
    return [...this.byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  /** The only broker name of the cluster. Brokers that are down count, so that a request never reaches the wrong one. */
  get only(): ReplicaSet | undefined {
    if (this.byName.size !== 1) return undefined
    if (this.absent.some((name) => !this.byName.has(name))) return undefined
    return this.byName.values().next().value
  }

  get names(): string[] {
    return [...new Set([...this.byName.keys(), ...this.absent])].sort()
  }

  /**
   * Whether requests should wait for a broker that is down, because a leader is being elected or clients have no other
   * broker. Clients retry without a pause, so a refusal would use up their attempts.
   */
  isAwaited(replicaSet: ReplicaSet): boolean {
    if (replicaSet.downMs >= OUTAGE_MS) return false
    if (replicaSet.isRaft || replicaSet.mayBePaused) return true
    for (const other of this.byName.values()) {
      if (other !== replicaSet && other.isMaster && !other.isDown) return false
    }
    return true
  }

  /** Asks a NameServer for all brokers. Never rejects. */
  refresh(): Promise<void> {
    this.refreshing ??= this.lookUp()
      .then((info) => this.update(info))
      .catch(({ message: reason }: Error) => {
        if (this.isStopped) return
        this.log.warn(
          'proxy_brokers_unknown',
          { reason },
          'The proxy cannot get the list of brokers from a NameServer; it keeps using the brokers that it knows',
        )
      })
      .finally(() => {
        this.refreshing = null
      })
    return this.refreshing
  }

  private schedulePoll(): void {
    this.timer = this.deps.clock.after(POLL_MS, () => {
      this.schedulePoll()
      for (const replicaSet of this.byName.values()) replicaSet.check()
      void this.refresh()
    })
  }

  private async lookUp(): Promise<ClusterInfo> {
    const code = RequestCode.GET_BROKER_CLUSTER_INFO
    const fields = new Map([['withAbsent', 'true']])
    const response = await this.deps.remote.askNameServer(code, fields, LOOKUP_MS)
    if (response.code !== ResponseCode.SUCCESS) {
      throw new Error(response.remark ?? `response code ${response.code}`)
    }
    const info = decodeBody(ClusterInfo, response.body)
    if (isMalformed(info)) throw new Error(info.detail)
    return info
  }

  private update({ absentBrokers, brokerAddrTable, knownBrokers }: ClusterInfo): void {
    if (this.isStopped) return
    const { changed, clock, remote } = this.deps
    this.absent = [...(absentBrokers?.keys() ?? [])]
    for (const [name, replicaSet] of this.byName) {
      if (brokerAddrTable.has(name)) continue
      replicaSet.listed(NO_ADDRESSES)
      const isRetired = knownBrokers?.get(name)?.isRetired === true
      // The broker of another name would answer its pings for ever.
      const isReplaced = [...brokerAddrTable.values()].some(({ brokerAddrs }) =>
        [...brokerAddrs.values()].includes(replicaSet.address),
      )
      if (!isReplaced && replicaSet.downMs <= (isRetired ? 0 : FORGET_MS)) continue
      this.byName.delete(name)
      replicaSet.stop()
      if (!isReplaced) replicaSet.release()
      changed(replicaSet)
    }
    for (const [name, { brokerAddrs }] of brokerAddrTable) {
      // A broker can register any text as its address.
      const addresses = new Map([...brokerAddrs].filter(([, one]) => parseAddress(one) !== null))
      const known = this.byName.get(name)
      if (known !== undefined) known.listed(addresses)
      else if (addresses.size > 0) {
        const added = new ReplicaSet(name, addresses, { changed, client: remote.client, clock })
        this.byName.set(name, added)
        // Before the first list, no client can be a member anywhere through this proxy.
        if (this.hasListed) added.changedMs = clock.monotonicMs()
        changed(added)
      }
    }
    this.hasListed = true
  }
}
