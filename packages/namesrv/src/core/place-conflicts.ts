import { type BrokerConflict, isForeign, judgeClaim, type StoreClaim } from '@apogee/protocol'
import { type BrokerMember, claimOf, type ReplicaSet } from './broker-table.ts'
import { MASTER_ID } from './route-types.ts'

/** A broker that wants a place: a brokerId of a brokerName. */
export interface Claimant {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerId: number
  readonly brokerAddr: string
  readonly connectionId: number
  readonly claim: StoreClaim
}

const CLAIMANTS_MAX = 1000

/**
 * Returns the live member of another store that keeps a claimant out of its place; null when there is none. Stores count as
 * the same when both have the same id, or when neither tells one: MasterClaims decides between those.
 */
export function blockerOf(
  claimant: Claimant,
  replicaSet: ReplicaSet | null,
  nowMs: number,
): BrokerMember | null {
  if (replicaSet === null) return null
  const others = [...replicaSet.members.values()].filter(
    (member) => !isSameBroker(member, claimant),
  )
  const master = others.find(({ brokerId }) => brokerId === MASTER_ID)
  const holder = others.find(({ brokerId }) => brokerId === claimant.brokerId)
  if (claimant.brokerId !== MASTER_ID) {
    if (master !== undefined && isOfOtherCluster(claimant, master)) return master
    return holder === undefined || winsSlavePlace(claimant.claim, holder.claim, master)
      ? null
      : holder
  }
  if (holder !== undefined) {
    return judgeClaim(claimant.claim, claimOf(holder, nowMs)) === 'wins' ? null : holder
  }
  // The leader of an empty Raft group must not slip in while the group with the messages elects its own. An empty master
  // of slaves does get the place, because it copies their messages before it serves.
  const { claim } = claimant
  if (!claim.isElected || claim.hasMessages !== false) return null
  const isOwnSet = (other: StoreClaim): boolean => other.replicaSetId === claim.replicaSetId
  return others.find((one) => one.claim.hasMessages === true && !isOwnSet(one.claim)) ?? null
}

function isSameBroker(member: BrokerMember, claimant: Claimant): boolean {
  const [held, claimed] = [member.claim.storeId, claimant.claim.storeId]
  if (held === claimed || member.connectionId === claimant.connectionId) return true
  // A broker was upgraded or downgraded in place. With two store ids, a copied configuration may name the same address.
  return member.brokerAddr === claimant.brokerAddr && (held === null || claimed === null)
}

/** A replica set can be moved to another cluster broker by broker, so the name of the cluster alone decides nothing. */
function isOfOtherCluster({ claim, clusterName }: Claimant, master: BrokerMember): boolean {
  return clusterName !== master.clusterName && isForeign(claim, master.claim)
}

/** A replica of the master wins against a foreign store; otherwise only a store with messages against an empty one. */
function winsSlavePlace(claim: StoreClaim, held: StoreClaim, master?: BrokerMember): boolean {
  if (master !== undefined && isForeign(claim, master.claim) !== isForeign(held, master.claim)) {
    return claim.replicaSetId === master.claim.replicaSetId
  }
  return claim.hasMessages === true && held.hasMessages === false
}

/** The brokers that are connected but were refused their place. `apogee doctor` reports them. */
export class PlaceConflicts {
  /** By connection and address, the latest last. */
  private readonly claimants = new Map<string, Claimant>()

  note(claimant: Claimant): void {
    const { brokerAddr, brokerId, brokerName, claim, clusterName, connectionId } = claimant
    this.removeClaimant(claimant)
    const kept = { brokerAddr, brokerId, brokerName, claim, clusterName, connectionId }
    this.claimants.set(keyOf(claimant), kept)
    const [oldest] = this.claimants.keys()
    if (this.claimants.size > CLAIMANTS_MAX) this.claimants.delete(oldest!)
  }

  has(claimant: Claimant): boolean {
    return this.claimants.has(keyOf(claimant))
  }

  /** Forgets a claimant that has got its place. It may have asked over another connection before. */
  removeClaimant({ brokerAddr, claim }: Claimant): void {
    for (const [key, one] of this.claimants) {
      if (one.brokerAddr === brokerAddr && one.claim.storeId === claim.storeId) {
        this.claimants.delete(key)
      }
    }
  }

  connectionLost(connectionId: number): void {
    for (const [key, one] of this.claimants) {
      if (one.connectionId === connectionId) this.claimants.delete(key)
    }
  }

  /** Describes each refused broker of a name together with the member that is in its way now. */
  of(replicaSet: ReplicaSet | null, nowMs: number): BrokerConflict[] {
    return [...this.claimants.values()].flatMap((one) => {
      if (one.brokerName !== replicaSet?.brokerName) return []
      const holder = blockerOf(one, replicaSet, nowMs) ?? replicaSet.members.get(one.brokerId)
      if (holder === undefined) return []
      const isSelf =
        holder.brokerAddr === one.brokerAddr && holder.claim.storeId === one.claim.storeId
      return isSelf ? [] : [{ refused: sideOf(one), holder: sideOf(holder) }]
    })
  }
}

function keyOf({ brokerAddr, connectionId }: Claimant): string {
  return `${connectionId} ${brokerAddr}`
}

function sideOf({ brokerAddr, brokerId, claim, clusterName }: Claimant): BrokerConflict['holder'] {
  const { hasMessages, replicaSetId, storeId } = claim
  return { clusterName, brokerId, brokerAddr, storeId, replicaSetId, hasMessages }
}
