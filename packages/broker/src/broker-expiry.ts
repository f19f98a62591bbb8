// Drops the records of deletions, resets and log breaks once retention has deleted their part of the commit log.
// A replica that was down does not depend on them: see "Expiry of deletion records" in the README.

import type { Steps } from '@apogee/base'
import { type Clock, runInSlices } from '@apogee/env'
import type { FenceLog } from './admin/fence/fence-log.ts'
import { dropOrphans, type OrphanDeps } from './broker-orphans.ts'
import type { BaseServices } from './broker-store.ts'
import type { Role } from './config/role.ts'
import type { OffsetLookups } from './position/offset-lookups.ts'
import type { PositionGuard } from './position/position-guard.ts'

interface ExpiryDeps extends BaseServices, OrphanDeps {
  role: Role
  fenceLog: FenceLog
  lookups: OffsetLookups
  positions: PositionGuard
}

/** Runs the expiry after each retention pass that finds a new start of the log, or new records of the master. */
export function expireWithLog(deps: ExpiryDeps, clock: Clock): void {
  const { deletedGroups, missingLog, positions, store } = deps
  let last = {
    logStart: missingLog.formerStart(store.minPhysicalOffset),
    atMaster: deletedGroups.atMaster,
  }
  let isRunning = false
  store.retention.passListeners.push((start) => {
    missingLog.expire(start)
    const logStart = missingLog.formerStart(start)
    positions.expire()
    const { atMaster } = deletedGroups
    const isSame = logStart === last.logStart && atMaster === last.atMaster
    if (isRunning || isSame || logStart === 0) return
    const steps =
      logStart === last.logStart ? expireDeletions(deps, logStart) : expireAll(deps, logStart)
    last = { logStart, atMaster }
    isRunning = true
    runInSlices(clock, untilStopped(steps, store.retention), () => (isRunning = false))
  })
}

function* expireAll(deps: ExpiryDeps, logStart: number): Steps {
  yield* deps.fenceLog.expire(logStart)
  yield* dropOrphans(deps, logStart)
  yield* deps.positions.expireBreaks(logStart)
  yield* deps.lookups.expire(logStart)
  yield* deps.timers.forgetDeletedTopics()
  yield* expireDeletions(deps, logStart)
}

function* expireDeletions(deps: ExpiryDeps, logStart: number): Steps {
  const { deleted, deletedGroups, fences, role, store, topics } = deps
  const isSlave = !role.isMaster && !role.isElected
  // A slave removes the queues some time after it records the deletion.
  const hasLeftovers = (topic: string): boolean =>
    isSlave && topics.select(topic) === undefined && store.topicNames().has(topic)
  // Lost files also advance the start of the log, but consumers may then still have positions in a deleted topic.
  yield* deleted.expire(Math.min(logStart, store.expiredBelow), hasLeftovers)
  if (isSlave && deletedGroups.atMaster === null) return
  yield* deletedGroups.expire((group) => fences.deletedAt(group) >= logStart)
}

/** A change after the store has closed would write a table file without the store's lock. */
function* untilStopped(steps: Steps, retention: { readonly isStopped: boolean }): Steps {
  while (!retention.isStopped && steps.next().done !== true) yield
}
