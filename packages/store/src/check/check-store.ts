import { type Clock, type Disk, TimeSlices } from '@apogee/env'
import { readCheckpoints } from '../checkpoint/apogee-checkpoint.ts'
import { readCheckedRanges } from '../commit-log/checked-ranges.ts'
import { UNIT_SIZE } from '../consume-queue/layout.ts'
import type { SumsTable } from '../consume-queue/sums-table.ts'
import { topicDisk } from '../consume-queue/topic-disk.ts'
import { messageStoreDefaults } from '../options.ts'
import {
  damagedFiles,
  forgetsCheckpoint,
  type OpenRole,
  planOpen,
  type StoreFacts,
} from '../recovery/plan-open.ts'
import { StoppedLog } from '../recovery/stopped-log.ts'
import { readStoreFacts } from '../recovery/store-facts.ts'
import { checkRestoreEnded } from '../recovery/unfinished-restore.ts'
import { checkIndex, type IndexCheckJob } from './check-index.ts'
import { LogCheck } from './check-log.ts'
import { checkBlocks, readSums } from './check-sums.ts'
import { DamagedRanges } from './damaged-ranges.ts'
import { inferFileSize } from './file-sizes.ts'
import { type Finding, Findings } from './findings.ts'
import { type LastRun, readLastRun } from './last-run.ts'
import { type KnownTopics, listQueues, QueueCheck } from './queue-check.ts'
import type { QueueCursor, QueueLayout } from './queue-cursor.ts'
import { readOnlyDisk } from './read-only-disk.ts'

/** The memory for the blocks of all queues, and the limits of one block in entries. */
const BLOCKS_BYTES = 64 << 20
const BLOCK_UNITS_MIN = 8
const BLOCK_UNITS_MAX = 1024
const PAGE_SIZE = 4096

export interface StoreCheckJob extends IndexCheckJob {
  readonly clock: Clock
  readonly commitLogFolder?: string | undefined
  /** Sizes that are left out are derived from the files. */
  readonly commitLogFileSize?: number | undefined
  readonly consumeQueueFileSize?: number | undefined
  readonly topics: KnownTopics
  /** The role in which the store was last used; `alone` by default. */
  readonly role?: OpenRole
  /** Called with the bytes of the log that are done, and with their total. */
  readonly progress?: (done: number, total: number) => void
}

export interface StoreCheckResult {
  readonly crashed: boolean
  readonly commitLogFileSize: number
  readonly minOffset: number
  readonly maxOffset: number
  readonly records: number
  /** The records of which only the body could be verified. */
  readonly bodyOnlyRecords: number
  readonly queues: number
  /** The queue entries that were compared with their records. */
  readonly entries: number
  readonly damage: readonly Finding[]
  /** The number of findings that `damage` omits. */
  readonly unlisted: number
  /** The number of messages that the queues place in damaged ranges of the log. */
  readonly lostMessages: number
  readonly notes: readonly string[]
}

/**
 * Checks the log and the derived files of a stopped store, and writes nothing. Rejects with STORE_RESTORE_INCOMPLETE,
 * STORE_CONFIG_MISMATCH, a DiskError or the reason of the signal.
 */
export async function checkStore(job: StoreCheckJob): Promise<StoreCheckResult> {
  const disk = topicDisk(readOnlyDisk(job.disk), job.root)
  checkRestoreEnded(disk, job.root)
  const facts = factsOf({ ...job, disk })
  const log = openLog(disk, facts)
  try {
    return await checkFiles({ ...job, disk }, facts, log)
  } finally {
    log.close()
  }
}

function factsOf(job: StoreCheckJob): StoreFacts {
  const { disk, root } = job
  const folder = job.commitLogFolder ?? `${root}/commitlog`
  const { own } = readCheckpoints(disk, root)
  const size =
    own?.files?.size ??
    job.commitLogFileSize ??
    inferFileSize(disk, [folder], 1) ??
    messageStoreDefaults.commitLogFileSize
  return readStoreFacts(disk, { root, commitLogFolder: folder, commitLogFileSize: size })
}

function openLog(disk: Disk, facts: StoreFacts): StoppedLog {
  const { fileSize: size, folder, own } = facts
  const [first] = damagedFiles(facts)
  // A log without files is empty if the checkpoint records its start and misses none.
  return new StoppedLog(disk, folder, size, first?.start ?? (own?.files && own.flushedThrough))
}

async function checkFiles(
  job: StoreCheckJob,
  facts: StoreFacts,
  log: StoppedLog,
): Promise<StoreCheckResult> {
  const { clock, disk, progress, root, signal, topics } = job
  const findings = new Findings()
  const ranges = new DamagedRanges(log, findings)
  const listed = listQueues({ disk, folder: `${root}/consumequeue` })
  const { role = 'alone' } = job
  const last = readLastRun(disk, root, log, forgetsCheckpoint(facts, role))
  const { refusal } = planOpen(facts, role)
  if (refusal !== null)
    findings.note(`the broker does not start in its last role: ${refusal.code}: ${refusal.message}`)
  const sums = readSums(disk, root, last, findings)
  const layout = layoutOf(job, listed, sums)
  const queues = new QueueCheck({ layout, log, last, ranges, findings, topics, sums }, listed)

  const { minOffset } = log
  const total = Math.max(last.own?.flushedThrough ?? log.endOffset, minOffset) - minOffset
  const reached = (offset: number): void => {
    signal?.throwIfAborted()
    if (total > 0) progress?.(Math.min(offset - minOffset, total), total)
  }
  const checked = readCheckedRanges(root, disk, log)
  const logCheck = new LogCheck({ log, last, ranges, queues, checked, reached })
  const maxOffset = await logCheck.run(minOffset)
  checkLogSizes(log, last, findings)

  const slices = new TimeSlices(clock)
  for (const queue of queues.all()) {
    if (slices.isOver()) await slices.next()
    reached(log.endOffset)
    queues.finish(queue)
    if (last.crashed) continue
    checkQueueSizes(queue, layout, findings)
    const expected = queue.hasFolder && findings.unlisted === 0 ? queues.sumsOf(queue) : null
    if (expected !== null) checkBlocks(queue, expected, sums!, minOffset, findings)
  }
  queues.finishOrphans()
  await checkIndex(job, minOffset, findings)

  addNotes(findings, last, ranges, {
    lacksLog: log.endOffset === 0 && listed.length > 0,
    hasOwnFiles: disk.exists(`${root}/apogee.checkpoint`),
  })
  const { listed: damage, lostMessages, notes, unlisted } = findings
  const { bodyOnlyRecords, records } = logCheck
  const counts = { records, bodyOnlyRecords, queues: listed.length, entries: queues.entries }
  const range = { commitLogFileSize: log.fileSize, minOffset, maxOffset }
  return { crashed: last.crashed, ...range, ...counts, damage, unlisted, lostMessages, notes }
}

function addNotes(
  findings: Findings,
  last: LastRun,
  ranges: DamagedRanges,
  { hasOwnFiles, lacksLog }: { hasOwnFiles: boolean; lacksLog: boolean },
): void {
  if (lacksLog) {
    findings.note(
      'the commit log has no files: if the broker sets storePathCommitLog, check with --config',
    )
  }
  if (last.own === null && hasOwnFiles) {
    findings.note(
      "apogee.checkpoint does not apply, because Apache's broker has used the store since, older files were restored, or a checkpoint file is damaged: the store was checked as one of Apache's",
    )
  }
  for (const [from, to] of ranges.holes) {
    findings.note(
      `hole records stand for messages that another broker had lost at commit log offsets ${from} to ${to}`,
    )
  }
  if (last.crashed) {
    findings.note(
      `the store was not closed cleanly: the next start rebuilds the queue entries from commit log offset ${last.dispatchedThrough} on, so those were not checked`,
    )
  }
}

function layoutOf(
  job: StoreCheckJob,
  queues: readonly [string, number][],
  sums: SumsTable | null,
): QueueLayout {
  const { disk, root } = job
  const consumeQueueFileSize =
    sums === null ? job.consumeQueueFileSize : sums.unitsPerFile * UNIT_SIZE
  const folder = `${root}/consumequeue`
  const folders = queues.map(([topic, queueId]) => `${folder}/${topic}/${queueId}`)
  const size =
    consumeQueueFileSize ??
    inferFileSize(disk, folders, UNIT_SIZE) ??
    messageStoreDefaults.consumeQueueFileSize
  const units = Math.floor(BLOCKS_BYTES / UNIT_SIZE / queues.length)
  const blockUnits = Math.max(BLOCK_UNITS_MIN, Math.min(BLOCK_UNITS_MAX, units))
  return { disk, folder, fileSize: Math.ceil(size / UNIT_SIZE) * UNIT_SIZE, blockUnits }
}

/** Reports the log files of a wrong size that have lost no record. A crash can leave the last one short. */
function checkLogSizes(log: StoppedLog, { crashed }: LastRun, findings: Findings): void {
  for (const start of log.fileStarts()) {
    const [file, size] = [log.pathOf(start), log.sizeOf(start)]
    const mayBeShort = start + log.fileSize === log.endOffset && (crashed || size === 0)
    if (size === log.fileSize || (mayBeShort && size < log.fileSize)) continue
    if (findings.listed.some((one) => one.file === file && one.kind === 'log_file')) continue
    const problem = `has ${size} instead of ${log.fileSize} bytes, but lacks no record: a broker without replicas starts only after you correct the size`
    findings.add({ kind: 'log_file', file, problem, repair: 'start' })
  }
}

/** Likewise for a queue. An earlier crash can have left its last file short by whole pages. */
function checkQueueSizes(queue: QueueCursor, layout: QueueLayout, findings: Findings): void {
  for (const number of queue.files) {
    const file = queue.pathOf(number)
    const size = layout.disk.stat(file)?.size ?? 0
    const mayBeShort = number === queue.files.at(-1) && size % PAGE_SIZE === 0
    if (size === layout.fileSize || (mayBeShort && size < layout.fileSize)) continue
    if (queue.damaged.some((one) => one.file === file)) continue
    const problem = `has ${size} instead of ${layout.fileSize} bytes`
    findings.add({ kind: 'queue', file, problem, repair: 'start' })
  }
}
