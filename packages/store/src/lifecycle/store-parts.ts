import { ApogeeError } from '@apogee/base'
import type { Clock, Disk, DiskLock } from '@apogee/env'
import { AbortFile } from '../checkpoint/abort-file.ts'
import { ApogeeCheckpoint } from '../checkpoint/apogee-checkpoint.ts'
import { Checkpoint } from '../checkpoint/checkpoint.ts'
import { CheckedRanges } from '../commit-log/checked-ranges.ts'
import { LogFiles } from '../commit-log/log-files.ts'
import type { ConfigChecksums } from '../config-file/config-checksums.ts'
import { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import { SumsFile } from '../consume-queue/sums-file.ts'
import { topicDisk } from '../consume-queue/topic-disk.ts'
import { DamageReport } from '../damage-report.ts'
import type { ControlListener } from '../dispatch/record-dispatcher.ts'
import { IndexService } from '../index-file/index-service.ts'
import type { MessageStoreOptions } from '../options.ts'
import type { LossDeps } from '../recovery/missing-files.ts'
import { isReplicated, type OpenRole } from '../recovery/plan-open.ts'
import { hasDamagedBody, recordVerifier } from '../recovery/verify-record.ts'
import { logHungReads } from '../schedule/hung-read-log.ts'
import { ReadScheduler } from '../schedule/read-scheduler.ts'

export interface StoreDeps extends LossDeps {
  clock: Clock
  /** The caller runs `markLock` itself, once it has saved its conclusions from a run of Apache's broker. */
  keepsApacheMark?: boolean
  /** For a Raft group: receives the control records, during recovery and whenever one is committed. */
  control?: ControlListener
  /**
   * For a Raft group: called for each hole that this member copies from the leader. The hole stands for a range that the
   * leader has lost, and that range may have contained control records.
   */
  afterHole?: (to: number) => void
  /**
   * Log offset below which the receiver of `control` has saved what it was told. The next start repeats the control
   * records from there on.
   */
  controlsKept?: () => number
  /** Log offset from which this start must repeat the control records although they were saved; Infinity for none. */
  controlsFrom?: () => number
  /** Set by the MessageStore, for its ConfigFiles. */
  checksums?: ConfigChecksums
  /**
   * For a Raft group: highest offset up to which consumers have read a queue. A node that has copied the log anew knows no
   * queue whose messages are all deleted. Such a queue must not begin at 0 again, because its consumers would wait for the
   * offset where they were.
   */
  consumedTo?: (topic: string, queueId: number) => number
  /** Returns where the log ended when a topic was last deleted. A repair must not put earlier records into its queues. */
  deletedEnd?: (topic: string) => number | undefined
  /** Asked when the store opens. By default, it follows from `control` and the option `replica`. */
  role?: () => OpenRole
}

export function roleOf({ replica }: MessageStoreOptions, { control, role }: StoreDeps): OpenRole {
  if (role !== undefined) return role()
  if (control !== undefined) return 'member'
  return replica ? 'replicated' : 'alone'
}

export function hasReplicas(options: MessageStoreOptions, deps: StoreDeps): boolean {
  return isReplicated(roleOf(options, deps))
}

/** The parts that stand for the files of a store. Recovery works with them alone. */
export interface StoredParts {
  readonly options: MessageStoreOptions
  readonly deps: StoreDeps
  readonly lock: DiskLock
  readonly damage: DamageReport
  readonly reads: ReadScheduler
  readonly files: LogFiles
  readonly checked: CheckedRanges
  readonly queues: ConsumeQueues
  readonly sumsFile: SumsFile
  readonly index: IndexService
  readonly checkpoint: Checkpoint
  readonly sidecar: ApogeeCheckpoint
  readonly abort: AbortFile
  /** Each function calls back when its writes in the store have ended. The store stays locked until then. */
  readonly writers: ((done: () => void) => void)[]
}

/** Locks the store. Throws STORE_LOCKED when another process has it. */
export function lockStore(disk: Disk, root: string): DiskLock {
  const lock = disk.lock(`${root}/lock`)
  if (lock !== null) return lock
  throw new ApogeeError('STORE_LOCKED', `${root} is in use by another broker`)
}

/** Creates the parts that stand for the store's files. Reads nothing but the names and sizes of the log files. */
export function createStoredParts(
  options: MessageStoreOptions,
  given: StoreDeps,
  lock: DiskLock,
  damage: DamageReport = new DamageReport(),
): StoredParts {
  const { root } = options
  const disk = topicDisk(given.disk, root)
  const deps = { ...given, disk }
  const folder = options.commitLogFolder ?? `${root}/commitlog`
  const isSynced = options.flushDiskType === 'SYNC_FLUSH'
  const files = new LogFiles(folder, options.commitLogFileSize, disk, isSynced)
  const abort = new AbortFile(disk, root)
  files.load(abort.read().crashed)
  const reads = new ReadScheduler(options, deps.clock)
  logHungReads(reads.hung, deps.log)
  const queues: ConsumeQueues = new ConsumeQueues(
    {
      folder: `${root}/consumequeue`,
      fileSize: options.consumeQueueFileSize,
      dirtyBytesMax: options.queueDirtyBytesMax,
      cacheBytesMax: options.queueCacheBytesMax,
      isReplica: () => options.replica,
    },
    {
      ...deps,
      damage,
      reads,
      verify: recordVerifier(files, (...unit) => queues.hasUnit(...unit)),
      hasDamagedBody: (offset, size) => hasDamagedBody(files, offset, size),
    },
  )
  const index = new IndexService(
    {
      folder: `${root}/index`,
      slots: options.indexSlots,
      entries: options.indexEntries,
      pendingBytesMax: options.indexPendingBytesMax,
    },
    { ...deps, reads },
  )
  const checkpoint = new Checkpoint(`${root}/checkpoint`, disk)
  const sidecar = new ApogeeCheckpoint(`${root}/apogee.checkpoint`, disk)
  const sumsFile = new SumsFile(root, queues.sums, deps)
  const checked = new CheckedRanges(root, disk, files)
  const parts = { reads, files, checked, queues, sumsFile, index, checkpoint, sidecar, abort }
  return { options, deps, lock, damage, ...parts, writers: [] }
}
