import { type BodyCodec, bool, double, list, long, optional, record, text } from './codec.ts'

/** Apogee only: the read rate of one consumer group, or of one purpose. */
export interface ReadRate {
  name: string
  bytesPerSecond: number
}
const ReadRate = record<ReadRate>({ name: text(), bytesPerSecond: long() })

/** Apogee only: a disk read that has not returned for some seconds. */
export interface HungRead {
  path: string
  position: number
  length: number
}

/** Apogee only: the load on a broker's disk in the last seconds. */
export interface DiskLoadSummary {
  /** Whether background reads have waited for the disk for most of that time. */
  isSaturated: boolean
  /** Whether syncs of the commit log are slow enough to delay sends. */
  slowsSends: boolean
  /** The median duration of recent syncs, and that of syncs without background reads. */
  syncMs: number
  usualSyncMs: number
  /** The median duration of reads, and how long a background read waits before it starts. */
  readMs: number
  waitMs: number
  /** Present while background reads are limited to protect syncs. */
  limitBytesPerSecond?: number | undefined
  /** Highest first: `consume`, `query`, `internal`, `replica`, `backup`, `scrub` or `repair`. More may be added. */
  purposes: ReadRate[]
  /**
   * The groups that read most in the last minute, highest first; empty unless the disk is saturated or slow. `*` replaces
   * the name of a group that the caller may not view.
   */
  groups: ReadRate[]
  /** The shortest of the reads that hang; absent if there are none. */
  hungReads?: HungRead[] | undefined
}

/** Apogee only: the load on the link from a master or leader to one replica. */
export interface LinkLoadSummary {
  /** For example `broker-a/n1` or `broker-a/1`; the address of a slave that does not identify itself. */
  replica: string
  /** Whether the link has been the bottleneck for some seconds. */
  isSaturated: boolean
  /** Whether it is saturated, and sends need the acknowledgment of a replica behind such a link. */
  slowsSends: boolean
  /** The lowest recent round trip, and how long data waits beyond that. */
  roundTripMs: number
  delayMs: number
  bytesPerSecond: number
  /** Commit log bytes that the replica has not acknowledged. */
  backlogBytes: number
}

/** Apogee only: the load on a broker's disk, replication links and main thread. */
export interface LoadSummary {
  disk: DiskLoadSummary
  links: LinkLoadSummary[]
  /** The share of the last minute in which the main thread was busy; absent in the first minute. */
  mainThreadUtilization?: number | undefined
}
export const LoadSummary: BodyCodec<LoadSummary> = record<LoadSummary>({
  disk: record<DiskLoadSummary>({
    isSaturated: bool(),
    slowsSends: bool(),
    syncMs: double(),
    usualSyncMs: double(),
    readMs: double(),
    waitMs: double(),
    limitBytesPerSecond: optional(long()),
    purposes: list(ReadRate),
    groups: list(ReadRate),
    hungReads: optional(list(record<HungRead>({ path: text(), position: long(), length: long() }))),
  }),
  links: list(
    record<LinkLoadSummary>({
      replica: text(),
      isSaturated: bool(),
      slowsSends: bool(),
      roundTripMs: double(),
      delayMs: double(),
      bytesPerSecond: long(),
      backlogBytes: long(),
    }),
  ),
  mainThreadUtilization: optional(double()),
})

/** A broker's runtime info has a LoadSummary under this key. */
export const LOAD_SUMMARY_KEY = 'loadSummary'
