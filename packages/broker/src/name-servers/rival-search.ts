import type { Env } from '@apogee/env'
import { CLAIMANT_ADDR, encodeClaim, NO_CLAIM, type StoreClaim } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import { askIdentity } from '../peers/peer-identity.ts'
import { queryMembers } from '../peers/queries.ts'
import type { Holder } from './name-server-link.ts'

/** Timeout of each question. A server that is silent for longer delays the start of a master no further. */
const TIMEOUT_MS = 1000

interface Listing {
  /** The addresses of masters, and for each whether all NameServers that name it compare claims. */
  readonly named: Map<string, boolean>
  hasSlaves: boolean
}

export interface RivalSearchDeps {
  env: Pick<Env, 'clock'>
  client: Pick<RemotingClient, 'expand' | 'invoke'>
  claim: { readonly current: StoreClaim }
  advertised: { readonly brokerAddr: string; hasBeenOwn(address: string): boolean }
}

/**
 * Finds other live masters of this broker's name, without registering. A registration alone would not do: Apache's
 * NameServer gives the place to whoever asks last, and a NameServer that has just restarted to whoever asks first.
 */
export class RivalSearch {
  private readonly config: BrokerConfig
  private readonly deps: RivalSearchDeps

  constructor(config: BrokerConfig, deps: RivalSearchDeps) {
    this.config = config
    this.deps = deps
  }

  /**
   * Returns the masters that the NameServers name and that answer, and the one at `known` if it still serves. `hasOrphans`:
   * the NameServers name slaves, but no master.
   */
  async find(known: string | null): Promise<{ rivals: Holder[]; hasOrphans: boolean }> {
    const { hasSlaves, named } = await this.announce()
    const { brokerAddr } = this.deps.advertised
    const rivals = await Promise.all(
      [...new Set([...named.keys(), known ?? brokerAddr])].map(async (address) => {
        if (address === brokerAddr) return []
        const claim = await this.probe(address, named.get(address))
        return claim === null ? [] : [{ address, claim }]
      }),
    )
    return { rivals: rivals.flat(), hasOrphans: hasSlaves && named.size === 0 }
  }

  /**
   * Asks all NameServers for the master, and names this broker in the question, so that `apogee doctor` finds it although
   * it is not registered.
   */
  async announce(): Promise<Listing> {
    const { advertised, claim, client } = this.deps
    const { clock } = this.deps.env
    const listing: Listing = { named: new Map(), hasSlaves: false }
    const { named } = listing
    const ask = async (nameServer: string): Promise<void> => {
      const fields = [
        ...encodeClaim(claim.current),
        [CLAIMANT_ADDR, advertised.brokerAddr] as const,
      ]
      // The registration reports a NameServer that is away.
      const body = await queryMembers(
        { client, clock },
        nameServer,
        this.config,
        TIMEOUT_MS,
        fields,
      )
      const group = body?.brokerMemberGroup ?? null
      if (group === null) return
      listing.hasSlaves ||= [...group.brokerAddrs.keys()].some((brokerId) => brokerId !== 0)
      const address = group.brokerAddrs.get(0)
      if (address === undefined) return
      named.set(address, group.conflicts !== null && named.get(address) !== false)
    }
    // Names are resolved before the timeouts begin, which slow DNS would use up.
    const servers = await client.expand(this.config.nameServers)
    await Promise.all(servers.map(ask))
    await client.expand([...named.keys()].filter((address) => address !== advertised.brokerAddr))
    return listing
  }

  /** Returns the claim of the master at an address; null when there is none. `isGuarded`: see Listing. */
  private async probe(address: string, isGuarded: boolean | undefined): Promise<StoreClaim | null> {
    const { current: own } = this.deps.claim
    const peer = await askIdentity(this.deps.client, address, TIMEOUT_MS).catch(() => null)
    if (peer === null) {
      // The master may only be paused, and its NameServer would hand its place to this empty store.
      const isAtRisk = isGuarded === false && own.hasMessages === false && own.servingMs === null
      return isAtRisk ? NO_CLAIM : null
    }
    if (peer.brokerName !== this.config.values.brokerName || peer.brokerId !== 0) return null
    const { servingMs, storeId } = peer.claim
    if (storeId === own.storeId && this.deps.advertised.hasBeenOwn(address)) return null
    if (storeId === null || servingMs !== null) return peer.claim
    // A master that does not serve counts only while it is registered, and unless it is this broker under another address.
    return isGuarded === undefined || storeId === own.storeId ? null : peer.claim
  }
}
