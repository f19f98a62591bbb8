import type { KnownBroker } from '@apogee/protocol'
import type { BrokerMember, BrokerTable } from './broker-table.ts'

/** Beyond this many names, a new one evicts the oldest retired name, or else the oldest absent one. */
export const ABSENT_MAX = 1024

/** Every broker name that has registered, so that tools can report the missing ones. */
export class BrokerRoster {
  readonly known: Map<string, KnownBroker> = new Map()
  /** The topics that each name had when it left. They are not persisted. */
  readonly lastTopics: Map<string, ReadonlySet<string>> = new Map()
  onChange: (() => void) | null = null
  private readonly brokers: BrokerTable

  constructor(brokers: BrokerTable) {
    this.brokers = brokers
  }

  /** Records an accepted registration. A broker that is in service ends the retirement of its name. */
  add({ brokerName, claim, clusterName }: BrokerMember, isInService: boolean): void {
    const before = this.known.get(brokerName)
    const { lastMaster, members } = this.brokers.replicaSet(brokerName)!
    const replicas = Math.max(before?.replicas ?? 0, members.size)
    const entry = {
      clusterName,
      storeId: (lastMaster?.claim ?? before ?? claim).storeId,
      replicas,
      addresses: this.addressesOf(brokerName, replicas),
      isRetired: before?.isRetired === true && !isInService,
    }
    if (JSON.stringify(entry) === JSON.stringify(before)) return
    const absent = this.unregistered()
    const renamed = absent.find(([, { storeId }]) => storeId !== null && storeId === claim.storeId)
    const oldest = absent.find(([, { isRetired }]) => isRetired) ?? absent[0]
    this.known.set(brokerName, entry)
    const [dropped] = renamed ?? (this.known.size > ABSENT_MAX ? oldest : null) ?? []
    if (dropped !== undefined) for (const map of [this.known, this.lastTopics]) map.delete(dropped)
    this.onChange?.()
  }

  /** Stops expecting a name, or only its unregistered slaves. The caller must save the roster. */
  retire(brokerName: string, onlySlaves: boolean): void {
    const entry = this.known.get(brokerName)
    if (entry === undefined) return
    entry.replicas = onlySlaves ? (this.brokers.replicaSet(brokerName)?.members.size ?? 0) : 0
    entry.addresses = this.addressesOf(brokerName, entry.replicas)
    entry.isRetired ||= !onlySlaves
  }

  /** Undoes `retire` at a standby site, where no writable master can do so. The caller must save the roster. */
  expectAgain(brokerName: string): void {
    const entry = this.known.get(brokerName)
    if (entry === undefined) return
    entry.isRetired = false
    entry.replicas = Math.max(1, entry.replicas)
  }

  /** Returns the cluster of each missing name, except for names that are known not to host `topic`. */
  absent(topic: string | null = null): Map<string, string> {
    const missing = this.unregistered().filter(([name, { isRetired }]) => {
      const topics = this.lastTopics.get(name)
      return !isRetired && (topic === null || !topics?.size || topics.has(topic))
    })
    return new Map(missing.map(([name, { clusterName }]) => [name, clusterName]))
  }

  /** Returns the registered addresses of a name, filled up to `count` with earlier ones. */
  private addressesOf(brokerName: string, count: number): string[] {
    const members = this.brokers.replicaSet(brokerName)?.members.values() ?? []
    const registered = Array.from(members, ({ brokerAddr }) => brokerAddr)
    const earlier = this.known.get(brokerName)?.addresses ?? []
    return [...new Set([...registered, ...earlier])].slice(0, count).sort()
  }

  private unregistered(): [string, KnownBroker][] {
    return [...this.known].filter(([name]) => this.brokers.replicaSet(name) === null)
  }
}
