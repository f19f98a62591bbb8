// Finds out why a group is behind: takes two snapshots and returns the causes. Pure, so that each cause can have a test.

import { queueKey } from '../operations/group-lag.ts'
import { findClients } from './find-clients.ts'
import { findExpiry } from './find-expiry.ts'
import { findLimits } from './find-limits.ts'
import { findOwnership } from './find-ownership.ts'
import { findProgress, keepsUp } from './find-progress.ts'
import { findSilentFailures, isCausedByRefusal } from './find-silent-failures.ts'
import { type DiagnosisLimits, diagnosisDefaults, type Finding, FindingCode } from './finding.ts'
import type { GroupSnapshot } from './snapshot.ts'

const ORDER: readonly string[] = Object.values(FindingCode)

/**
 * Returns the causes of a group's lag, worst first. Empty when nothing is wrong: there is no lag, or it is being worked
 * off. `later` must be a later snapshot of the same group. A queue whose offset has not moved between the two is stuck.
 */
export function diagnose(
  first: GroupSnapshot,
  later: GroupSnapshot,
  limits: Partial<DiagnosisLimits> = {},
): Finding[] {
  const all = { ...diagnosisDefaults, ...limits }
  const findings = [
    // A slow handler is not a problem while the group keeps up.
    ...findClients(later, keepsUp(first, later) ? { ...all, slowHandlerMs: Infinity } : all),
    ...findOwnership(later),
    ...findExpiry(later),
    ...findLimits(later),
    ...findSilentFailures(later),
    ...findProgress(first, later, all).filter((finding) => !isCausedByRefusal(finding, later)),
  ]
  return withoutSymptoms(findings).sort(byOrder)
}

/**
 * Removes findings that only follow from others. Without a consumer, no queue can have an owner or move. And a queue
 * without an owner cannot move.
 */
function withoutSymptoms(findings: readonly Finding[]): Finding[] {
  const isIdle = findings.some(({ code }) => code === FindingCode.NO_CONSUMER)
  const unowned = new Set(
    findings.filter(({ code }) => code === FindingCode.QUEUE_WITHOUT_OWNER).map(placeOf),
  )
  return findings.filter((finding) => {
    if (isIdle && SYMPTOMS_OF_IDLE.has(finding.code)) return false
    return finding.code !== FindingCode.QUEUE_STUCK || !unowned.has(placeOf(finding))
  })
}

const SYMPTOMS_OF_IDLE: ReadonlySet<string> = new Set([
  FindingCode.QUEUE_WITHOUT_OWNER,
  FindingCode.QUEUE_STUCK,
])

function placeOf({ topic = '', brokerName = '', queueId = -1 }: Finding): string {
  return queueKey({ topic, brokerName, queueId })
}

function byOrder(a: Finding, b: Finding): number {
  return ORDER.indexOf(a.code) - ORDER.indexOf(b.code)
}
