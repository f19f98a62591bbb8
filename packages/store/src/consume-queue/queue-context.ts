import { ApogeeError, assert } from '@apogee/base'
import type { Clock, Disk } from '@apogee/env'
import type { DamageReport } from '../damage-report.ts'
import { Removals } from '../removals.ts'
import type { ReadScheduler } from '../schedule/read-scheduler.ts'
import type { StoreLogger } from '../store-logger.ts'
import { BlockCache, type BlockPlace } from './block-cache.ts'
import { BLOCK_UNITS, fileName, UNIT_SIZE } from './layout.ts'
import type { QueueSums } from './queue-sums.ts'
import { QueueUnit } from './queue-units.ts'
import type { SavedStarts } from './saved-starts.ts'
import { SumsTable } from './sums-table.ts'
import { UnitBuffers } from './unit-buffers.ts'

export interface ConsumeQueuesOptions {
  /** The `consumequeue` folder of the store. */
  folder: string
  /**
   * Whether the store takes a master's records now: units then go to the offsets that these records state. Default:
   * never.
   */
  isReplica?: () => boolean
  /** Bytes of one queue file (mappedFileSizeConsumeQueue as Apache counts it: whole units). Default 6,000,000. */
  fileSize?: number
  /** A partial flush writes queues whose oldest unwritten unit is at least this old, ms. Default 1,000. */
  flushAfterMs?: number
  /** … and queues with at least this many unwritten units. Default 400 (Apache's two pages). */
  flushUnits?: number
  /** Largest number of bytes in one write. Default 1 MiB. */
  flushBatchBytes?: number
  /** Largest number of pieces (files) in one write. Default 1,024. */
  flushBatchPieces?: number
  /** Unwritten bytes beyond which the queues are `full` and the log takes no more records. Default 256 MiB. */
  dirtyBytesMax?: number
  /**
   * Memory for the newest units of queues in use, bytes. Beyond it, written units are dropped from memory. Default 32
   * MiB.
   */
  cacheBytesMax?: number
  /** Number of blocks kept from disk reads, each of 800 units. Default 256 (4 MB). */
  blocksMax?: number
  /** Longest time that one turn of the loop spends on syncing folders or finding expired files, ms. Default 4. */
  turnMs?: number
  /**
   * Largest number of units missing inside a queue, because their records were lost, that fillers replace. Default
   * 10,000.
   */
  holeUnitsMax?: number
}

export interface ConsumeQueuesDeps {
  disk: Disk
  reads: ReadScheduler
  clock: Clock
  log: StoreLogger
  damage?: DamageReport
  /**
   * Whether the log has a record of `size` bytes at `physicalOffset` that belongs to this queue and queueOffset. Called
   * for the last unit of each queue that is loaded, since bytes torn by a crash can look like a unit. The arguments can
   * therefore be anything.
   */
  verify?: (
    physicalOffset: number,
    size: number,
    topic: string,
    queueId: number,
    queueOffset: number,
  ) => boolean
  /** Whether the body of the record fails its checksum. Reads the record synchronously. */
  hasDamagedBody?: (physicalOffset: number, size: number) => boolean
}

/** A record whose queue offset does not continue its queue. */
export interface DoubtfulUnit {
  readonly queueOffset: number
  readonly physicalOffset: number
  readonly size: number
  readonly tagsCode: number
}

/** Decides about units that may not continue their queue. */
interface PlacingRules<Queue> {
  /** Whether the unit has to wait for the next record of its queue. Asked only in recovery. */
  isDoubtful(queue: Queue, unit: DoubtfulUnit): boolean
  /** Prepares the queue to take `queueOffset` as its next unit. Returns false when it must not. */
  prepare(queue: Queue, queueOffset: number, physicalOffset: number): boolean
}

/** See QueueRepairs. */
export interface Repairs<Queue> {
  repair(queue: Queue, start: number, isSuspect?: boolean): Promise<boolean>
  /** Whether a replica may still provide damaged records below this log offset. */
  awaitsLog(below: number): boolean
  /** Whether the log is damaged at this offset. */
  isDamaged(offset: number): boolean
}

const TICK_MS = 100

/** State that all queues of a store share. Files and folders are handled without knowing what a `Queue` is. */
export class QueueContext<Queue = unknown> {
  readonly options: Required<ConsumeQueuesOptions>
  readonly disk: Disk
  readonly clock: Clock
  readonly log: StoreLogger
  readonly verify: ConsumeQueuesDeps['verify']
  readonly hasDamagedBody: ConsumeQueuesDeps['hasDamagedBody']
  readonly placing: PlacingRules<Queue>
  readonly unitsPerFile: number
  readonly buffers: UnitBuffers
  readonly reads: ReadScheduler
  readonly blocks: BlockCache
  readonly sums: SumsTable
  readonly damage: DamageReport | undefined
  /** Null during recovery, which rebuilds all queues instead. */
  repairs: Repairs<Queue> | null = null
  /** Result of the last `unitNow` of any queue. */
  readonly unit: QueueUnit = new QueueUnit()
  /** Queues with units that are not synced. Each queue knows its index here. */
  readonly unsynced: Queue[] = []
  /** Queues that hold a buffer. Each queue knows its index here. */
  readonly buffered: Queue[] = []
  /** Expired files, and the folders of deleted topics and emptied queues. Removals and flushes never overlap. */
  readonly removals: Removals
  /** Folders with new names that are not synced yet. */
  readonly foldersToSync: Set<string> = new Set()
  /**
   * In recovery: records whose queue offset does not continue their queue. The next record of the queue decides where
   * they belong.
   */
  readonly doubts: Map<Queue, DoubtfulUnit> = new Map()
  /**
   * Queues that got a unit in the current recovery. This is a set because a field would cost memory in every idle queue.
   */
  readonly putAgain: Set<Queue> = new Set()
  /** Queues that recovery cut back, with their former end on disk. */
  readonly truncated: Map<Queue, number> = new Map()
  /** Number of unwritten units in all queues. */
  dirtyUnits = 0
  dirtyQueues = 0
  /** All records below this log offset are dispatched. */
  dispatchedOffset = 0
  /** The last range of the log that a replica was sent as a hole, because its master has lost the records. */
  lastHole = { from: 0, to: 0 }
  /**
   * A sync failed for units that had already left memory. Nothing counts as synced until the whole log is dispatched
   * again.
   */
  syncLost = false
  logMin = 0
  /** Changes with `logMin`, which tells each queue to determine its minimum again. */
  logMinVersion = 0
  /** End of the log when this process recovered it. A unit loaded from disk that points beyond it is invalid. */
  loadEnd: number = Number.MAX_SAFE_INTEGER
  recovering = false
  /** Whether a flush is under way. */
  flushing = false
  /** Whether recovery dispatches the whole log and so rebuilds the queues, whatever is on disk. */
  recoveringWhole = false
  gapFound = false
  /** Set during the recovery of a store whose replicas can repair its log. */
  savedStarts: SavedStarts | null = null
  /** How often units were removed from a queue or replaced. */
  truncations = 0
  /** Coarse time in ticks of 100 ms, so that it fits into a small integer in each queue. */
  tick = 0

  constructor(
    options: ConsumeQueuesOptions,
    deps: ConsumeQueuesDeps,
    placing: PlacingRules<Queue>,
  ) {
    this.options = withDefaults(options)
    this.disk = deps.disk
    this.reads = deps.reads
    this.removals = new Removals(deps.disk, (err, path) =>
      deps.log.warn(
        {
          event: 'consume_queue_delete_failed',
          topic: path.slice(options.folder.length + 1).split('/')[0],
          err,
        },
        'Consume queue files that are no longer in use could not be removed; the store retries',
      ),
    )
    this.clock = deps.clock
    this.log = deps.log
    this.verify = deps.verify
    this.hasDamagedBody = deps.hasDamagedBody
    this.placing = placing
    this.unitsPerFile = this.options.fileSize / UNIT_SIZE
    this.sums = new SumsTable(this.unitsPerFile)
    this.damage = deps.damage
    this.buffers = new UnitBuffers()
    this.blocks = new BlockCache(
      {
        blockBytes: BLOCK_UNITS * UNIT_SIZE,
        blocksMax: this.options.blocksMax,
      },
      deps,
    )
    this.refreshClock()
  }

  remove(path: string): void {
    this.removals.pending.add(path)
    if (!this.flushing) this.removals.run()
  }

  /** Whether the files on disk belong to a deleted topic of this name, or to this queue before it was emptied. */
  isStale(topic: string, queueId?: number): boolean {
    const { pending } = this.removals
    if (pending.size === 0) return false
    if (pending.has(`${this.options.folder}/${topic}`)) return true
    return queueId !== undefined && pending.has(this.folderOf(topic, queueId))
  }

  refreshClock(): void {
    this.tick = Math.floor(this.clock.monotonicMs() / TICK_MS)
  }

  /** Returns how many ticks `ms` are, rounded down. */
  ticks(ms: number): number {
    return Math.floor(ms / TICK_MS)
  }

  folderOf(topic: string, queueId: number): string {
    return `${this.options.folder}/${topic}/${queueId}`
  }

  pathOf(topic: string, queueId: number, file: number): string {
    return `${this.folderOf(topic, queueId)}/${fileName(file, this.options.fileSize)}`
  }

  fileOf(offset: number): number {
    return Math.floor(offset / this.unitsPerFile)
  }

  /** Returns the first unit of the cache block that contains `offset`. Blocks do not cross files. */
  blockStart(offset: number): number {
    const inFile = offset % this.unitsPerFile
    return offset - (inFile % BLOCK_UNITS)
  }

  blockEnd(blockStart: number): number {
    const fileEnd = (this.fileOf(blockStart) + 1) * this.unitsPerFile
    return Math.min(blockStart + BLOCK_UNITS, fileEnd)
  }

  /** Returns where the units [start, stop) of a block are on disk. With `sums`, they must be all units of the block. */
  placeOf(
    topic: string,
    queueId: number,
    sums: QueueSums | null,
    start: number,
    stop: number,
  ): BlockPlace {
    const file = this.fileOf(start)
    return {
      serial: -1,
      start,
      path: this.pathOf(topic, queueId, file),
      position: (start - file * this.unitsPerFile) * UNIT_SIZE,
      length: (stop - start) * UNIT_SIZE,
      units: stop - start,
      isChecked: sums !== null,
      fillersBelow: sums?.start ?? 0,
      checkedFrom: sums?.checkedFrom ?? stop,
      sum: sums?.sumAt(this.sums, start) ?? 0,
    }
  }

  /** Drops the cached blocks of a queue, from the one that contains `offset` on. */
  forgetBlocks(serial: number, offset: number): void {
    this.blocks.forget(serial, this.blockStart(offset))
  }
}

function withDefaults(options: ConsumeQueuesOptions): Required<ConsumeQueuesOptions> {
  const all = {
    folder: options.folder,
    isReplica: options.isReplica ?? (() => false),
    fileSize: options.fileSize ?? 6_000_000,
    flushAfterMs: options.flushAfterMs ?? 1000,
    flushUnits: options.flushUnits ?? 400,
    flushBatchBytes: options.flushBatchBytes ?? 1024 * 1024,
    flushBatchPieces: options.flushBatchPieces ?? 1024,
    dirtyBytesMax: options.dirtyBytesMax ?? 256 * 1024 * 1024,
    cacheBytesMax: options.cacheBytesMax ?? 32 * 1024 * 1024,
    blocksMax: options.blocksMax ?? 256,
    turnMs: options.turnMs ?? 4,
    holeUnitsMax: options.holeUnitsMax ?? 10_000,
  }
  if (!Number.isSafeInteger(all.fileSize / UNIT_SIZE) || all.fileSize <= 0) {
    throw new ApogeeError(
      'CONSUME_QUEUE_FILE_SIZE',
      `${all.fileSize} is not a whole number of units`,
    )
  }
  assert(all.flushBatchBytes >= UNIT_SIZE, 'flush batch below one unit', all.flushBatchBytes)
  assert(all.flushBatchPieces >= 1, 'flush batch without pieces', all.flushBatchPieces)
  return all
}
