import { RingQueue } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { type BlockPlace, readBlock } from '../consume-queue/block-cache.ts'
import { isBlockIntact, sumOfBlock } from '../consume-queue/block-check.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { Damage, DamageReport } from '../damage-report.ts'
import { writeAt } from '../file-access.ts'
import { folderOf } from '../folders.ts'
import type { LogScan } from '../read/log-scan.ts'
import { ReadFor } from '../schedule/read-owner.ts'
import type { StoreLogger } from '../store-logger.ts'
import { BlockRebuild, type BlockSources } from './rebuild-block.ts'

/** A long search for one block must not hold up all others. */
const RUNNING_MAX = 4
/** Further blocks are rebuilt when a reader meets them again. */
const WAITING_MAX = 1000
/** A block whose rebuild has failed is not tried again before this time. */
const RETRY_MS = 1000

export interface QueueRepairsDeps extends Omit<BlockSources, 'scan' | 'isStopped'> {
  clock: Clock
  log: StoreLogger
  damage: DamageReport
  newScan: () => LogScan
  awaitsLog: (below: number) => boolean
  isDamaged: (offset: number) => boolean
  /** Asks the replicas for a damaged log range. Resolves to false while one of them may still provide it. */
  repairLog: (from: number, to: number) => Promise<boolean>
  /** Whether a replica may still provide a damaged log range. */
  isLogPending: (from: number, to: number) => boolean
}

interface Job {
  readonly queue: ConsumeQueue
  readonly start: number
  readonly isSuspect: boolean
  readonly done: (hasChanged: boolean) => void
}

/** Rebuilds damaged blocks of consume queues from the commit log, while the queues continue to take messages. */
export class QueueRepairs {
  private readonly deps: QueueRepairsDeps
  private readonly pending = new Map<string, Promise<boolean>>()
  private readonly waiting = new RingQueue<Job>()
  /** The blocks whose rebuild waits for a repair of the log, at most WAITING_MAX. */
  private readonly deferred = new Map<string, Timer>()
  private running = 0
  private isStopped = false

  constructor(deps: QueueRepairsDeps) {
    this.deps = deps
  }

  /**
   * Rebuilds the block at `start` if it fails its check. With `isSuspect`, it is compared with the log in any case.
   * Resolves to whether the block was rewritten; never rejects.
   */
  repair(queue: ConsumeQueue, start: number, isSuspect = false): Promise<boolean> {
    const key = keyOf(queue, start)
    const known = this.pending.get(key)
    if (known !== undefined) return known
    if (this.isStopped || this.waiting.size >= WAITING_MAX) return Promise.resolve(false)
    const result = new Promise<boolean>((done) =>
      this.waiting.push({ queue, start, isSuspect, done }),
    )
    const repair = result.finally(() => this.pending.delete(key))
    this.pending.set(key, repair)
    // The caller may be in the middle of changing the queue.
    if (this.running++ < RUNNING_MAX) this.deps.clock.soon(() => void this.work())
    else this.running--
    return repair
  }

  awaitsLog(below: number): boolean {
    return this.deps.awaitsLog(below)
  }

  isDamaged(offset: number): boolean {
    return this.deps.isDamaged(offset)
  }

  async stop(): Promise<void> {
    this.isStopped = true
    for (const timer of this.deferred.values()) timer.cancel()
    await Promise.all(this.pending.values())
  }

  private async work(): Promise<void> {
    const { clock, log, newScan } = this.deps
    const scan = newScan()
    for (let job = this.waiting.shift(); job !== undefined; job = this.waiting.shift()) {
      const { done, queue, start } = job
      const hasChanged = await this.rebuild(job, scan).catch((err: unknown) => {
        log.error(
          {
            event: 'consume_queue_rebuild_failed',
            topic: queue.topic,
            queueId: queue.queueId,
            start,
            err,
          },
          'A damaged part of a consume queue could not be rebuilt; its consumers wait, and the store retries',
        )
        return null
      })
      if (hasChanged === null && !this.isStopped) clock.after(RETRY_MS, () => done(false))
      else done(hasChanged === true)
    }
    this.running--
  }

  /** Resolves to null when the rebuild must be repeated. */
  private async rebuild(job: Job, scan: LogScan): Promise<boolean | null> {
    const { isSuspect, queue, start } = job
    const { context } = queue
    const isGone = (): boolean =>
      this.isStopped || queue.deleted || start < queue.lowest() || start >= queue.written
    if (isGone() || queue.sums === null) return false
    const { truncations } = context
    const place = queue.blockPlace(start)
    const old = await readBlock(context, ReadFor.repair, place)
    const isIntact = isBlockIntact(place, old)
    if (isGone() || (isIntact && !isSuspect)) return false
    if (truncations !== context.truncations) return null
    const hasRecords = queue.sums.lastPlaceAt(context.sums, start) >= context.logMin
    if (!isIntact && hasRecords) this.report(queue, place)

    const sources = { ...this.deps, scan, isStopped: isGone }
    let block = new BlockRebuild(queue, place, old, sources)
    await block.run()
    if (block.damagedLog.length > 0 && !isGone()) {
      for (const [from, to] of block.damagedLog) {
        if (await this.deps.repairLog(from, to)) continue
        this.repeatAfterLog(job, from, to)
        return null
      }
      block = new BlockRebuild(queue, place, old, sources)
      await block.run()
    }
    if (isGone() || (isIntact && !block.hasChanged)) return false
    if (truncations !== context.truncations) return null
    if (block.hasChanged) this.report(queue, place)
    replaceBlock(queue, place, block.bytes)
    if (hasRecords || block.hasChanged) this.reportRepair(queue, place)
    return true
  }

  /**
   * Repeats a rebuild once the log range that it waits for is repaired or declared lost. The rebuild cannot be left to the
   * next reader, because the block might never be read again.
   */
  private repeatAfterLog(job: Job, from: number, to: number): void {
    const { deferred, deps } = this
    const key = keyOf(job.queue, job.start)
    if (this.isStopped || deferred.has(key) || deferred.size >= WAITING_MAX) return
    const check = (): void => {
      deferred.delete(key)
      if (deps.isLogPending(from, to) || this.pending.has(key)) this.repeatAfterLog(job, from, to)
      else void this.repair(job.queue, job.start, job.isSuspect)
    }
    deferred.set(key, deps.clock.after(RETRY_MS, check))
  }

  private report({ queueId, topic }: ConsumeQueue, place: BlockPlace): void {
    const damage = damageOf(place)
    if (!this.deps.damage.found(damage)) return
    this.deps.log.error(
      {
        event: 'queue_unit_damaged',
        topic,
        queueId,
        file: damage.file,
        from: damage.from,
        to: damage.to,
      },
      'Entries of a consume queue are damaged or missing; their consumers wait while they are rebuilt from the commit log',
    )
  }

  private reportRepair({ queueId, topic }: ConsumeQueue, place: BlockPlace): void {
    const damage = damageOf(place)
    this.deps.damage.repaired(damage)
    this.deps.log.warn(
      { event: 'consume_queue_repaired', topic, queueId, from: damage.from, to: damage.to },
      'Damaged entries of a consume queue were rebuilt from the commit log',
    )
  }
}

function keyOf({ serial }: ConsumeQueue, start: number): string {
  return `${serial}/${start}`
}

function damageOf({ path, start, units }: BlockPlace): Damage {
  return { kind: 'queue', file: path, from: start, to: start + units }
}

/** Writes synchronously, so that the block and its checksum change together and no removal of the file intervenes. */
function replaceBlock(queue: ConsumeQueue, place: BlockPlace, bytes: Buffer): void {
  const { context } = queue
  const { disk, options } = context
  const isNew = !disk.exists(place.path)
  writeAt(disk, place.path, place.position, bytes, { create: true, size: options.fileSize })
  if (isNew) {
    const folder = folderOf(place.path)
    for (const path of [folder, folderOf(folder), options.folder]) disk.syncDirectory(path)
  }
  queue.sums!.adjust(context.sums, place.start, (sumOfBlock(place, bytes) - place.sum) | 0)
  context.forgetBlocks(queue.serial, place.start)
  queue.forgetMin()
}
