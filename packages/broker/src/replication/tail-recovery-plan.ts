import type { BrokerConfigValues } from '../config/config-table.ts'
import type { PendingTailRecovery } from './replica-state.ts'
import type { StoreFacts, Survey } from './replica-survey.ts'

/** How long a master waits for a slave that may be down. A running slave finds its master and connects within this time. */
const SHORT_WAIT_MS = 4000
/** How long a new SYNC_MASTER waits for slaves of which it cannot know. A slave that had a master retries every second. */
const BLIND_WAIT_MS = 2500

/** The facts from which a starting master decides which slaves it waits for. */
export interface TailRecoveryFacts {
  /** See ReplicaState.slaves. */
  readonly known: readonly number[] | null
  readonly pending: PendingTailRecovery | null
  readonly survey: Survey
  /** End of the master's log. */
  readonly end: number
  /** Whether the store belongs to a replica set. It does not when it is new, or has lost its config folder. */
  readonly hasReplicaSet: boolean
  /** The machine went down, so that the log may have lost its end, or be damaged. */
  readonly endMissing: boolean
  /** The longest wait, ms. */
  readonly waitMs: number
}

/** See TailFetcherOptions. */
export interface TailRecoveryPlan {
  readonly known: readonly number[] | null
  readonly needed: number
  readonly ahead: ReadonlyMap<number, number>
  readonly only: number | undefined
  readonly waitMs: number
  readonly shortWaitMs: number
  readonly skipsShorter: boolean
}

type Values = Pick<BrokerConfigValues, 'brokerRole' | 'inSyncReplicas' | 'listenPort'>

/** Returns which slaves the master waits for, and how long; null when it need not wait. Without I/O. */
export function planTailRecovery(
  values: Values,
  facts: TailRecoveryFacts,
): TailRecoveryPlan | null {
  const { end, endMissing, hasReplicaSet, pending, survey, waitMs } = facts
  const needed = values.brokerRole === 'SYNC_MASTER' ? values.inSyncReplicas - 1 : 0
  // A master that has lost its tables needs those of a slave, and only a comparison shows that they fit its log.
  const hasTables = (slave: StoreFacts | null): boolean =>
    end > 0 && !hasReplicaSet && Boolean(slave?.end && slave.replicaSetId)
  const skipsShorter = !endMissing && !survey.slaves.some((one) => hasTables(one.facts))
  const common = { needed, waitMs, only: undefined, skipsShorter }
  const shortWaitMs = Math.min(waitMs, SHORT_WAIT_MS)
  if (pending?.isChosen) {
    const { brokerId: only } = pending
    return { ...common, known: [], ahead: new Map([[only, end + 1]]), only, shortWaitMs }
  }
  const ahead = new Map(pending === null ? [] : [[pending.brokerId, end + 1]])
  const unsure = new Set(facts.known)
  for (const { brokerId, facts: slave } of survey.slaves) {
    // A registered slave of a master without messages very likely has more, even if it does not answer.
    if (slave === null && end === 0) ahead.set(brokerId, 1)
    else if (slave === null) unsure.add(brokerId)
    else if (slave.isApogee && slave.end > end) ahead.set(brokerId, slave.end)
    else if (hasTables(slave)) unsure.add(brokerId)
    else if (!endMissing) unsure.delete(brokerId)
  }
  const isNobody = unsure.size + ahead.size === 0
  if (endMissing) {
    const known = facts.known === null ? null : [...unsure]
    if (isNobody && (known !== null || needed === 0)) return null
    return { ...common, known, ahead, shortWaitMs: waitMs }
  }
  // A port that the system chooses means a test or a local cluster, whose slaves start only when their master has.
  if (values.listenPort === 0 && ahead.size === 0) return null
  if (!isNobody) return { ...common, known: [...unsure], ahead, shortWaitMs }
  if (end > 0 || hasReplicaSet || survey.isAnswered || needed === 0) return null
  return { ...common, known: null, ahead, shortWaitMs: Math.min(waitMs, BLIND_WAIT_MS) }
}
