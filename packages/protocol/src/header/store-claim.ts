import { isMalformed } from '@apogee/base'
import { decodeHeader, type ExtFields, encodeHeader, type HeaderOf } from './table.ts'

const StoreClaimHeader = {
  storeId: 'string?',
  replicaSetId: 'string?',
  /** Whether the store has ever had a message. */
  hasMessages: 'boolean?',
  /** Counts the masters that the replica set has had. */
  stateVersion: 'long=0',
  /** For how long the broker has been the registered master of its name without a break; null when it is not. */
  servingMs: 'long?',
  /** Whether a Raft group decides the role of the broker. */
  isElected: 'boolean=false',
} as const

/**
 * The facts with which a broker claims a brokerId of its brokerName. Apogee's brokers put them into extra fields of their
 * registrations and of the response to GET_BROKER_CONFIG. Apache's servers and earlier versions ignore the fields, and
 * their own claims have null in them.
 */
export type StoreClaim = Readonly<HeaderOf<typeof StoreClaimHeader>>

export const NO_CLAIM: StoreClaim = {
  storeId: null,
  replicaSetId: null,
  hasMessages: null,
  stateVersion: 0,
  servingMs: null,
  isElected: false,
}

/** Longest id that is accepted from another server. */
const ID_LENGTH_MAX = 64
/** Two serving times that differ by less than this count as equal, because each was measured some time ago. */
const SENIORITY_MARGIN_MS = 1000

export function encodeClaim(claim: StoreClaim): ExtFields {
  return encodeHeader(StoreClaimHeader, claim)
}

/** Returns NO_CLAIM when the fields are missing or malformed. */
export function decodeClaim(fields: ExtFields): StoreClaim {
  const claim = decodeHeader(StoreClaimHeader, fields)
  if (isMalformed(claim) || claim.storeId === null) return NO_CLAIM
  const length = Math.max(claim.storeId.length, claim.replicaSetId?.length ?? 0)
  return length > ID_LENGTH_MAX ? NO_CLAIM : claim
}

/** Whether both stores are known to belong to different replica sets. */
export function isForeign(a: StoreClaim, b: StoreClaim): boolean {
  return a.replicaSetId !== null && b.replicaSetId !== null && a.replicaSetId !== b.replicaSetId
}

/**
 * - `wins`: the claimant gets the place.
 * - `waits`: the holder keeps the place for as long as it lives.
 * - `superseded`: the holder has succeeded the claimant, which must never serve as the master again.
 */
export type ClaimVerdict = 'wins' | 'waits' | 'superseded'

/**
 * Decides between a broker that claims a place and the live broker that holds it. NameServers and brokers apply this same
 * rule. The first of these that tells the two apart decides:
 *
 * 1. A store with messages wins against an empty one.
 * 2. Within a replica set, the higher state version wins. State versions of different replica sets mean nothing.
 * 3. The master that has served for longer wins. It has lost its place only because a NameServer has restarted, or could
 *    not hear it for a while.
 */
export function judgeClaim(claimant: StoreClaim, holder: StoreClaim): ClaimVerdict {
  const lead = isForeign(claimant, holder) ? 0 : claimant.stateVersion - holder.stateVersion
  if (holder.hasMessages === false) {
    if (claimant.hasMessages ?? lead >= 0) return 'wins'
  } else if (claimant.hasMessages === false) {
    const isSameSet = holder.replicaSetId !== null && holder.replicaSetId === claimant.replicaSetId
    return isSameSet && lead < 0 ? 'superseded' : 'waits'
  }
  if (lead !== 0) return lead > 0 ? 'wins' : 'superseded'
  const isSenior = (claimant.servingMs ?? 0) > (holder.servingMs ?? 0) + SENIORITY_MARGIN_MS
  return isSenior ? 'wins' : 'waits'
}
