// The only code that discards part of a broker's log in favor of another broker's; see scripts/log-shortening.test.ts.
import { ApogeeError, assert, type Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { isSystemGroup } from '@apogee/protocol'
import { discardClosedLog, type MessageStore, truncateClosedLog } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { followFileSize } from '../../persist/file-sizes.ts'
import type { TableRepairs } from '../../persist/table-repairs.ts'
import { committedOffsets, lowerLostOffsets } from '../../position/lost-offsets.ts'
import type { ScheduleMessageService } from '../../schedule/schedule-message-service.ts'
import type { TimerMessageService } from '../../timer/timer-message-service.ts'
import type { MetadataOwners, ReplicaOwners } from '../replica-owners.ts'
import type { LoggedDeletions } from '../slave/logged-deletions.ts'
import type { SiteFile } from '../standby/site-state.ts'
import {
  type LogFacts,
  planShortening,
  type Shortening,
  type ShorteningPlan,
} from './plan-shortening.ts'
import { pruneDivergedTails, savedPartPath } from './saved-parts.ts'

export interface LogOwners extends ReplicaOwners {
  config: BrokerConfig
  siteFile: SiteFile
  loggedDeletions: Pick<LoggedDeletions, 'topics'>
  repairs: Pick<TableRepairs, 'has'>
}

interface ShorteningDeps extends LogOwners {
  env: Env
  log: Logger
  schedule: ScheduleMessageService
  timers: TimerMessageService
  /** Stops the broker, which saves its tables and closes its store. */
  stop: () => Promise<void>
}

export function logFactsOf(
  { config, deleted, loggedDeletions, repairs, siteFile, store }: LogOwners,
  wallMs: number,
): LogFacts {
  const { brokerRole, enableDLegerCommitLog } = config.values
  const replicaRole = siteFile.isStandby ? 'standby' : 'slave'
  const { lastStoreTimestamp } = store
  // A table that was replaced or damaged may lack a topic deletion at any offset, so assume one at the end of the log. A
  // Raft member does not need this, because it replays deletions from its log.
  const isUnsure = !enableDLegerCommitLog && (repairs.has('topics') || repairs.has('deletedTopics'))
  let lastDeletionAt = isUnsure ? store.replication.appended : -1
  for (const [, logEnd] of [...deleted.entries(), ...loggedDeletions.topics])
    lastDeletionAt = Math.max(lastDeletionAt, logEnd)
  return {
    role: enableDLegerCommitLog ? 'member' : brokerRole === 'SLAVE' ? replicaRole : 'master',
    start: store.replication.minOffset,
    end: store.replication.appended,
    lastDeletionAt,
    hasMessages: store.hasQueuedMessages,
    ageMs: lastStoreTimestamp > 0 ? wallMs - lastStoreTimestamp : 0,
    reservedMs: store.options.retention.reservedMs,
  }
}

/**
 * Logs the change, records the break, adjusts the tables, stops the broker, saves the bytes, and only then removes them.
 * After a crash in between, the next start finds the conflict again. Rejects with HA_LOG_NOT_CUT; the store then still
 * opens, with a log that ends at its old end, at the truncation point, or in between.
 */
export async function shortenLog(shortening: Shortening, deps: ShorteningDeps): Promise<void> {
  const { env, log, siteFile, store } = deps
  const nowMs = env.clock.wallMs()
  const facts = logFactsOf(deps, nowMs)
  const plan = planShortening(shortening, facts)
  const { isPermanent, savedFrom } = plan
  assert(savedFrom !== null || plan.end === null, 'a truncation saves nothing', shortening.cause)
  const path = savedPartPath(store.options.root, savedFrom ?? facts.end, isPermanent, nowMs)
  report(log, shortening, plan, { ...facts, path })
  if (facts.role === 'standby' && plan.dropsTables) {
    // The file logs a failure, and the reseed may be what frees the disk.
    const change = { isSeeded: false, reseededAtMs: Math.round(nowMs) }
    await siteFile.change(store.configChecksums, () => change).catch(() => null)
  }
  fitTables(plan, facts, deps)
  await deps.stop()
  try {
    await changeFiles(store, shortening, plan, { ...deps, path, end: facts.end })
  } catch (cause) {
    const message = `the commit log could not be truncated to match the other broker: ${(cause as Error).message}`
    throw new ApogeeError('HA_LOG_NOT_CUT', message, { cause })
  }
}

/** Makes a replica start over with the tables of its master. */
export function discardTables({ groups, offsets, topics }: MetadataOwners): void {
  offsets.replaceAll([], null)
  for (const { groupName } of groups.all()) groups.delete(groupName)
  const names = [...topics.all()].map(({ topicName }) => topicName)
  topics.delete(names.filter((name) => !topics.isSystemTopic(name)))
}

function fitTables(plan: ShorteningPlan, { end, role }: LogFacts, deps: ShorteningDeps): void {
  const { deleted, deletedGroups, env, logBreaks, offsets, schedule, slaveOffsets, timers } = deps
  if (plan.forkAt !== null) {
    // The next start lowers the offsets to the fork, where the queues then end.
    logBreaks.addFork(plan.forkAt, env.clock.wallMs())
    // These offsets count messages of this side, and must not reach the master.
    slaveOffsets.clear()
    // A discarded log's queues are refilled before the next start checks them, so lower the offsets now.
    if (plan.end === null && !plan.dropsTables)
      lowerLostOffsets(deps, committedOffsets(deps), plan.forkAt)
  }
  if (plan.forkAt !== null || plan.dropsProgress) deletedGroups.clear()
  if (plan.end === null && role !== 'member') deleted.fit(end, end)
  if (plan.dropsProgress) {
    // If this replica is promoted before the master's progress arrives, its old progress must not skip records.
    schedule.load([], null)
    schedule.onChange()
    timers.progress.load('{}')
    timers.onChange()
    for (const { group, topic } of offsets.all())
      if (isSystemGroup(group)) offsets.removeTable(topic, group)
  }
  if (plan.dropsTables) discardTables(deps)
}

async function changeFiles(
  store: MessageStore,
  shortening: Shortening,
  { end, isPermanent, savedFrom }: ShorteningPlan,
  {
    env,
    log,
    path,
    ...before
  }: Pick<ShorteningDeps, 'env' | 'log'> & { path: string; end: number },
): Promise<void> {
  const { options } = store
  const deps = { disk: env.disk, clock: env.clock, log }
  // A record that arrived while the broker stopped may have been acknowledged, so the log keeps its size.
  if (shortening.cause === 'resized' && store.maxPhysicalOffset > 0) return
  // A master may have appended more while it stopped.
  const saved =
    savedFrom === null
      ? null
      : { at: savedFrom, end: Math.max(before.end, store.maxPhysicalOffset), keep: path }
  if (end === null) await discardClosedLog(options, deps, saved)
  else await truncateClosedLog(options, deps, saved!)
  if (saved !== null && !isPermanent) pruneDivergedTails(options.root, deps, path)
  if (shortening.cause === 'resized') await followFileSize(options.root, shortening.fileSize, deps)
}

function report(
  log: Logger,
  { cause }: Shortening,
  { dropsTables, isPermanent, savedFrom }: ShorteningPlan,
  { end, path, role, start }: LogFacts & { path: string },
): void {
  if (role === 'standby' && dropsTables) {
    log.warn(
      { event: 'standby_reseed', end },
      "This standby's commit log cannot be continued, so it copies the primary's again; a disaster loses more until it has caught up",
    )
  }
  if (savedFrom !== null && (isPermanent || cause !== 'control')) {
    log.error(
      { event: 'diverged_log_truncated', at: savedFrom, end, bytes: end - savedFrom, keep: path },
      'The commit log has diverged from that of another replica; this broker truncates it, and saves the removed part in diverged/',
    )
  } else if (cause === 'behind') {
    log.warn(
      { event: 'log_reseed', at: start, end, bytes: end - start },
      'The next part of the commit log has expired at the master; this broker discards its commit log and copies that of the master',
    )
  }
}
