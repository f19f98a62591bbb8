// Drops the records of deletions and resets once retention has deleted the part of the commit log that they apply to.
// A replica that was down does not depend on them: see "Expiry of deletion records" in the README.

import type { Steps } from '@apogee/base'
import { type Clock, runInSlices } from '@apogee/env'
import type { FenceLog } from './admin/fence/fence-log.ts'
import type { BaseServices } from './broker-store.ts'
import type { PositionGuard } from './position/position-guard.ts'

interface ExpiryDeps extends BaseServices {
  fenceLog: FenceLog
  positions: PositionGuard
}

/** Runs the expiry after each retention pass that finds a new start of the log, or new records of the master. */
export function expireWithLog(deps: ExpiryDeps, clock: Clock): void {
  const { deletedGroups, positions, store } = deps
  let last = { logStart: store.minPhysicalOffset, atMaster: deletedGroups.atMaster }
  let isRunning = false
  store.retention.passListeners.push((logStart) => {
    positions.expire()
    const { atMaster } = deletedGroups
    const isSame = logStart === last.logStart && atMaster === last.atMaster
    if (isRunning || isSame || logStart === 0) return
    last = { logStart, atMaster }
    isRunning = true
    const steps = untilStopped(expire(deps, logStart), store.retention)
    runInSlices(clock, steps, () => (isRunning = false))
  })
}

function* expire(deps: ExpiryDeps, logStart: number): Steps {
  const { config, deleted, deletedGroups, fenceLog, fences, store, topics } = deps
  const isSlave = config.values.brokerRole === 'SLAVE' && !config.values.enableDLegerCommitLog
  yield* fenceLog.expire(logStart)
  // A slave removes the queues some time after it records the deletion.
  const hasLeftovers = (topic: string): boolean =>
    isSlave && topics.select(topic) === undefined && store.topicNames().has(topic)
  yield* deleted.expire(logStart, hasLeftovers)
  if (isSlave && deletedGroups.atMaster === null) return
  yield* deletedGroups.expire((group) => fences.deletedAt(group) >= logStart)
}

/** A change after the store has closed would write a table file without the store's lock. */
function* untilStopped(steps: Steps, retention: { readonly isStopped: boolean }): Steps {
  while (!retention.isStopped && steps.next().done !== true) yield
}
