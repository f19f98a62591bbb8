// The data that `migrate check` collects, and from which its checks and steps are computed without further requests.
import type { SubscriptionGroupConfig } from '@apogee/protocol'
import type { GroupOffset, Progress, Queue, QueueRange } from '../../operations/store-reader.ts'
import type { Table, TopicListing } from '../../operations/table-pages.ts'
import type { Check } from '../doctor/check.ts'
import type { Member } from '../doctor/replica-log-checks.ts'

export type { Member }
export type Topology = 'single' | 'master-slave' | 'dledger' | 'controller' | 'raft'

export interface StoreFacts {
  readonly broker: Member
  readonly topics: TopicListing
  readonly groups: Table<SubscriptionGroupConfig>
  readonly progress: Progress
  /** By `queueKey`. */
  readonly queues: ReadonlyMap<string, QueueRange>
}

export interface ClientFacts {
  readonly clients: readonly { clientId: string; language: string; version: number }[]
  /** The groups that consume in order, with their topics. */
  readonly orderly: readonly { group: string; topic: string }[]
  /** The push consumer groups that did not report whether they consume in order. */
  readonly silentGroups: readonly string[]
  /** False before RocketMQ 4.9.4, which cannot list them. */
  readonly hasProducers: boolean
}

export interface OrderedTopic {
  readonly topic: string
  readonly reasons: readonly string[]
  /** The broker names that receive the keys of this set while it is stopped. */
  readonly remapsTo: readonly string[]
  /** Whether a topic that would be remapped has received a message recently. */
  readonly isActive: boolean
}

export interface NameserverFacts {
  readonly address: string
  readonly isApogee: boolean
  readonly config: ReadonlyMap<string, string>
}

export interface SettingProblem {
  readonly code: string
  readonly severity: 'error' | 'warning' | 'info'
  readonly key: string
  readonly message: string
}

/** The file of `--new-config`. */
export interface NewConfig {
  readonly path: string
  /** Including Apogee's defaults. */
  readonly config: ReadonlyMap<string, string>
  readonly errors: readonly SettingProblem[]
  readonly address: string
  readonly hasLog: boolean
}

/** The store of a stopped Apache master or DLedger leader. */
export interface OldStore {
  readonly root: string
  readonly config: ReadonlyMap<string, string>
  /** Null if they are in RocksDB. */
  readonly tables: {
    readonly topics: readonly string[]
    readonly groups: readonly string[]
    readonly offsets: readonly GroupOffset[]
  } | null
  /** Without those in RocksDB. */
  readonly queues: readonly (Queue & { readonly max: number })[]
  /** Null for an empty log, and for DLedger, whose offsets change in the conversion. */
  readonly lastRecord:
    | (Queue & { readonly physicalOffset: number; readonly storeTimestamp: number })
    | null
  /** Returns null if the store does not have that message. */
  storedMs(queue: Queue, offset: number): number | null
}

/** Runs a read. If a server fails it, records a skipped check and returns null. */
export type Attempt = <T>(
  id: Check['id'],
  target: string,
  read: () => Promise<T>,
) => Promise<T | null>

export function topologyOf(members: readonly Member[]): Topology {
  const uses = (key: string): boolean => members.some(({ config }) => config.get(key) === 'true')
  if (members.some(({ runtime }) => runtime?.has('raftRole'))) return 'raft'
  if (uses('enableDLegerCommitLog')) return 'dledger'
  if (uses('enableControllerMode')) return 'controller'
  return members.length > 1 ? 'master-slave' : 'single'
}

/** Whether the role in these settings is assigned at runtime. */
export function isElected(config: ReadonlyMap<string, string>): boolean {
  return ['enableDLegerCommitLog', 'enableControllerMode'].some((key) => config.get(key) === 'true')
}
