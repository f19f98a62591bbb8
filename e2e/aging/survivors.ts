// Defines which objects the tests of this suite count as survivors.
import { deepEqual } from 'node:assert/strict'
import { type Census, growth, takeCensus } from './heap-census.ts'

/** Matches the results of `discardedNames`. */
export const DISCARDED: RegExp = /gone-\d/

/** Fields with a small fixed limit, which fill up with use and then reuse or evict their entries. */
const BOUNDED = [
  // Buffers.
  'HmacInput.views',
  'OutputPool.free',
  'QueueContext.blocks',
  'Tail.chunks',
  'UnitBuffers.free',
  // Pools and weak tables, whose size follows the largest number of simultaneous requests.
  'AccessControl.accounts',
  'LongPolling.free',
  'Puller.table',
  'RemotingServer.attributed',
  'RequestGuard.callers',
  'TlsUpgrade.byTransport',
  // Allocated at the first use of a request code or counter.
  'LatencyHistogram.counts',
  'WindowCounter.rings',
  // The checksums of the latest versions of each table.
  'ConfigChecksums.loaded',
  // The names in recent requests.
  'InternedText.names',
  // History for operators: the busiest topics and groups of a day, and the latest denials.
  'DayTable.series',
  'Refusals.kinds',
]
/** A deleted user leaves one short record for ever (ADR 14). The tests of the user table count those. */
const DELETED_USERS = ['UserRecords.records', 'UserTable.registers']
/** The contents of simulated disks. Their file names do count. */
const SIMULATED = ['DiskState.changes', 'Inode.dropped', 'Inode.layers', 'Inode.pages']

/** Far below the number of objects that a test discards. Each broker may keep the last name that it has seen. */
const TOLERANCE = { values: 150, slots: 2000, matches: 5 }

let nextId = 0

/** Returns names that were never used before, and that nothing may hold at the end of a test. */
export function discardedNames(kind: string, count: number): string[] {
  return Array.from({ length: count }, () => ['gone', nextId++, kind].join('-'))
}

export function censusOf(snapshotFile: string, earlier?: Census): Census {
  return takeCensus(snapshotFile, DISCARDED, [...BOUNDED, ...DELETED_USERS, ...SIMULATED], earlier)
}

export function assertNoSurvivors(before: Census, after: Census): void {
  // The queue of simulated timers keeps its capacity. The timers in it do count.
  const timers = after.holdings.get('EventQueue.heap')
  if (timers !== undefined) timers.slots = 0
  deepEqual(growth(before, after, TOLERANCE), [])
}
