import type { BrokerMember } from './broker-table.ts'
import { type BrokerRegistration, MASTER_ID } from './route-types.ts'

/** A master that lost its place to a newcomer. If it registers again over the same connection, it never went away. */
interface Displaced {
  readonly brokerAddr: string
  readonly connectionId: number
}

interface Claims {
  displaced: Displaced | null
  /** Addresses that want to be the master of this name and were refused, the latest last. */
  readonly refused: Set<string>
}

const REFUSED_MAX = 8
const NAMES_MAX = 1000

/**
 * Decides between two brokers that both want to be the master of one name, and whose stores cannot be told apart: both
 * have the same store id, or neither tells one. `blockerOf` decides between all others.
 *
 * - A newer state version wins; the route table sees to that.
 * - With equal versions the newcomer gets the place, as with Apache's NameServer, since that is how a master moves to
 *   another address.
 * - But if the displaced broker registers again over the connection that it had, both are alive. Then it gets its place
 *   back, and the newcomer is refused.
 */
export class MasterClaims {
  private readonly names = new Map<string, Claims>()
  /** The last master of each name. It outlives the registration, because a master usually leaves before the next comes. */
  private readonly lastMasters = new Map<string, string>()

  /** Returns whether the registration may go to the route table. `owner` is the current master of this name. */
  mayTake(registration: BrokerRegistration, owner: BrokerMember | null): boolean {
    const { brokerAddr, brokerId, brokerName, connectionId, dataVersion } = registration
    if (brokerId !== MASTER_ID) return true
    const isOwner = owner === null || owner.brokerAddr === brokerAddr
    if (isOwner || owner.connectionId === connectionId) {
      this.names.get(brokerName)?.refused.delete(brokerAddr)
      return true
    }
    const difference = dataVersion.stateVersion - owner.dataVersion.stateVersion
    if (difference > 0) {
      this.names.delete(brokerName)
      return true
    }
    const claims = this.claimsOf(brokerName)
    if (difference < 0 || claims.refused.has(brokerAddr)) {
      note(claims, brokerAddr)
      return difference < 0
    }
    const { displaced } = claims
    const wasHere = displaced?.brokerAddr === brokerAddr && displaced.connectionId === connectionId
    if (wasHere) note(claims, owner.brokerAddr)
    claims.displaced = wasHere ? null : owner
    return true
  }

  /** Returns the addresses that were refused as the master of this name. They help to find the wrong configuration. */
  refused(brokerName: string): string[] {
    return [...(this.names.get(brokerName)?.refused ?? [])]
  }

  /** Records the master of a name, and returns the address that was recorded before, or null. */
  recordMaster(brokerName: string, brokerAddr: string): string | null {
    const { lastMasters } = this
    const previous = lastMasters.get(brokerName) ?? null
    lastMasters.delete(brokerName)
    lastMasters.set(brokerName, brokerAddr)
    if (lastMasters.size > NAMES_MAX) lastMasters.delete(lastMasters.keys().next().value!)
    return previous
  }

  private claimsOf(brokerName: string): Claims {
    let claims = this.names.get(brokerName)
    if (claims === undefined) {
      claims = { displaced: null, refused: new Set() }
      this.names.set(brokerName, claims)
      const [oldest] = this.names.keys()
      if (this.names.size > NAMES_MAX) this.names.delete(oldest!)
    }
    return claims
  }
}

function note({ refused }: Claims, brokerAddr: string): void {
  refused.delete(brokerAddr)
  refused.add(brokerAddr)
  const [oldest] = refused
  if (refused.size > REFUSED_MAX) refused.delete(oldest!)
}
