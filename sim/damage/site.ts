// The servers of a damage trial. The simulator and the sweep on real processes each implement these interfaces.
import type { Env } from '@apogee/env'
import type { LostMessages } from '@apogee/store'

export const TOPOLOGIES = ['single', 'pair', 'raft', 'witness'] as const
export type Topology = (typeof TOPOLOGIES)[number]

export const LOG_FILE_BYTES = 65_536
export const QUEUE_FILE_ENTRIES = 4

/** Settings of all brokers, apart from access control. Small files give a store several of each kind. */
export const SETTINGS = {
  mappedFileSizeCommitLog: LOG_FILE_BYTES as number,
  mappedFileSizeConsumeQueue: (20 * QUEUE_FILE_ENTRIES) as number,
  maxMessageSize: 16_384,
  maxHashSlotNum: 64,
  maxIndexNum: 128,
  autoCreateTopicEnable: false,
  flushConsumerOffsetInterval: 1000,
  flushDelayOffsetInterval: 1000,
  transactionTimeOut: 1000,
  transactionCheckInterval: 1000,
  transactionCheckMax: 100_000,
  scrubBytesPerSecond: 0,
  scrubIntervalMs: 1500,
} as const

/** The files of a store, by their paths relative to its root. */
export interface Files {
  list(): string[]
  read(path: string): Buffer
  /** Replaces the content in place, and keeps the modification time, as a faulty device does. */
  overwrite(path: string, bytes: Buffer): void
  remove(path: string): void
}

export interface ReportedDamage {
  readonly kind: string
  readonly from?: number | undefined
  readonly to?: number | undefined
  readonly isLost: boolean
  readonly messages: readonly LostMessages[]
}

/** The integrity status of a broker since its start. */
export interface Report {
  /** The time at which the last pass of the scrub ended. */
  readonly lastPassMs: number
  /** The kinds of all damage that it has found. */
  readonly kinds: readonly string[]
  /** The damage that is not repaired. */
  readonly open: readonly ReportedDamage[]
}

export interface Member {
  readonly name: string
  readonly address: string
  readonly isWitness: boolean
  readonly files: Files
  /** The error with which the last start failed, or null. */
  readonly refusal: { readonly code: string | null; readonly message: string } | null
  /** The role in a pair. A change applies from the next start. */
  isMaster: boolean
  /** Does nothing if the member is running. Does not reject if it refuses to start. */
  start(): Promise<void>
  /** Stops the member as SIGTERM does, if it is running. */
  stop(): Promise<void>
  /** Resolves to null while the broker is down. */
  report(): Promise<Report | null>
}

export interface Site {
  readonly topology: Topology
  readonly members: readonly Member[]
  /** The machine of the clients. */
  readonly env: Env
  /** The time after which a step is considered stuck. */
  readonly patienceMs: number
}
