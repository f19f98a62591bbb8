import type { DiskLoadSummary, LoadSummary } from '@apogee/protocol'
import { Action, type Caller } from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import { type LinkLoadDeps, linkSummaries } from '../replication/link-load.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'

const GROUPS_MAX = 5
const HUNG_READS_MAX = 5

export interface LoadSummaryDeps extends LinkLoadDeps {
  store: MessageStore
  stats: BrokerStats
}

/** Summarizes the load on the disk and on the links to replicas. Names only groups that the caller may view. */
export function loadSummary(deps: LoadSummaryDeps, caller: Caller): LoadSummary {
  const links = linkSummaries(deps).map((link) => ({
    ...link,
    roundTripMs: rounded(link.roundTripMs),
    delayMs: rounded(link.delayMs),
  }))
  const mainThreadUtilization = deps.stats.mainThread.lastMinute ?? undefined
  return { disk: diskSummary(deps.store, caller), links, mainThreadUtilization }
}

function diskSummary({ diskLoad }: MessageStore, caller: Caller): DiskLoadSummary {
  const status = diskLoad.status()
  const { isSaturated, limitBytesPerSecond: limit, slowsWrites } = status
  const purposes = Object.entries(status.bytesPerSecond)
    .map(([name, bytesPerSecond]) => ({ name, bytesPerSecond }))
    .filter(({ bytesPerSecond }) => bytesPerSecond > 0)
    .sort((a, b) => b.bytesPerSecond - a.bytesPerSecond)
  // Slaves and the console poll this summary, so the groups are sorted only when they matter.
  const groups = isSaturated || slowsWrites ? diskLoad.topGroups(GROUPS_MAX) : []
  return {
    isSaturated,
    slowsSends: slowsWrites,
    syncMs: rounded(status.syncMs),
    usualSyncMs: rounded(status.usualSyncMs),
    readMs: rounded(status.readMs),
    waitMs: rounded(status.waitMs),
    limitBytesPerSecond: Number.isFinite(limit) ? Math.round(limit) : undefined,
    purposes,
    groups: groups.map(({ bytesPerSecond, group }) => ({
      name: caller.may('Group', group, Action.Get) ? group : '*',
      bytesPerSecond,
    })),
    hungReads: diskLoad.hung.size > 0 ? diskLoad.hung.ranges().slice(0, HUNG_READS_MAX) : undefined,
  }
}

function rounded(ms: number): number {
  return Math.round(ms * 10) / 10
}
