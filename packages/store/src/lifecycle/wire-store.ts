import { type ApogeeError, writeInt32 } from '@apogee/base'
import type { AbortFile } from '../checkpoint/abort-file.ts'
import { CommitLog } from '../commit-log/commit-log.ts'
import { RECORD_OVERHEAD_MAX } from '../commit-log/commit-log-options.ts'
import { Tail } from '../commit-log/tail.ts'
import { ConfigFile } from '../config-file/config-file.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import { DispatchLoop } from '../dispatch/dispatch-loop.ts'
import { IndexCatchUp } from '../dispatch/index-catch-up.ts'
import { RecordDispatcher } from '../dispatch/record-dispatcher.ts'
import { TailDispatcher } from '../dispatch/tail-dispatcher.ts'
import type { IndexCheck } from '../integrity/index-check.ts'
import type { LogFileCheck } from '../integrity/log-file-check.ts'
import type { QueueRepairs } from '../integrity/queue-repairs.ts'
import type { Scrub } from '../integrity/scrub.ts'
import type { MessageStoreOptions } from '../options.ts'
import { BadPlaces } from '../read/bad-places.ts'
import type { ReadDeps } from '../read/get-message.ts'
import { LogProbe } from '../read/log-probe.ts'
import { LogReader } from '../read/log-reader.ts'
import { LogHoles } from '../repair/log-holes.ts'
import type { RepairQueue } from '../repair/repair-queue.ts'
import { ReplicaAppender } from '../replication/replica-appender.ts'
import { ProgressListeners, StoreReplication } from '../replication/store-replication.ts'
import { AGES_FILE } from '../retention/file-ages.ts'
import type { StoreLogger } from '../store-logger.ts'
import { Checkpointing } from './checkpointing.ts'
import { Maintenance } from './maintenance.ts'
import type { Recovered, RecoveryReport } from './recover-store.ts'
import type { StoredParts } from './store-parts.ts'
import { wireIntegrity } from './wire-integrity.ts'
import { wireFileChecks, wireRepairQueue } from './wire-repair.ts'

/** A master may allow larger messages than its slave is configured for, but never more than 16 MB. */
const BODY_SIZE_MAX = 16 << 20

/** All parts of an open store, connected with each other. */
export interface OpenStore extends StoredParts {
  readonly report: RecoveryReport
  readonly tail: Tail
  readonly log: CommitLog
  readonly reader: LogReader
  readonly probe: LogProbe
  readonly readDeps: ReadDeps
  readonly tailDispatcher: TailDispatcher
  readonly catchUp: IndexCatchUp
  readonly dispatchLoop: DispatchLoop
  readonly repairs: RepairQueue
  readonly holes: LogHoles
  readonly fileCheck: LogFileCheck
  readonly indexCheck: IndexCheck
  readonly scrub: Scrub
  readonly queueRepairs: QueueRepairs
  readonly checkpointing: Checkpointing
  readonly maintenance: Maintenance
  readonly replication: StoreReplication
}

/**
 * Creates the other parts of a recovered store and connects them. Each part gets the parts that it uses. Only the log also
 * calls parts that are created after it: `openAt` takes these calls.
 *
 * `lastStoreTimestamp` is the store time of the last record, ms. `missing`: see Recovered.
 */
export function wireStore(
  stored: StoredParts,
  report: RecoveryReport,
  { lastStoreTimestamp, ...ranges }: Pick<Recovered, 'lastStoreTimestamp' | 'missing' | 'ofFiles'>,
  failed: (error: ApogeeError) => void,
): OpenStore {
  const { checked, deps, files, index, options, queues, reads } = stored
  const listeners = new ProgressListeners()
  const progress = listeners.callAll
  const tail = new Tail(options.tailChunkSize, options.tailBytes)
  const log = wireLog(stored, tail, progress, failed)
  const { readBlockSize: blockSize, readBlocksMax: blocksMax } = options
  const written = (): number => log.written
  const reader = new LogReader(
    { blockSize, blocksMax },
    { clock: deps.clock, files, reads, tail, written },
  )
  reads.loop.lastMessageMs = () => log.lastMessageMs
  const common = { files, checked, tail, reader, clock: deps.clock, log: deps.log }
  const probe = new LogProbe(files, written)

  const indexed = options.indexEnabled ? index : null
  const dispatcher = new RecordDispatcher(queues, indexed, options.delayMs, deps.control)
  dispatcher.deletedEnd = deps.deletedEnd
  const tailDispatcher = new TailDispatcher(tail, dispatcher, report.end, lastStoreTimestamp)
  const dispatched = (): number => tailDispatcher.dispatched
  const catchUp = new IndexCatchUp({ ...common, dispatcher, index, dispatched })
  const dispatchLoop = new DispatchLoop({
    ...deps,
    options,
    queues,
    commitLog: log,
    tailDispatcher,
    catchUp,
    progress,
  })
  const repairs = wireRepairQueue(stored, { tail, log, reader, dispatcher }, ranges, progress)
  const readDeps = wireReads(stored, report, log, reader, repairs, probe)
  const holes = wireHoles(stored, { tail, log, reader, probe, repairs }, dispatcher)

  const checkpointing = new Checkpointing(stored, log, tailDispatcher, catchUp, repairs)
  checkpointing.lacksQueueBounds = report.lacksQueueBounds
  const maintenance = wireMaintenance(stored, log, reader, checkpointing, progress)
  maintenance.watch.passListeners.push((logStart) => holes.expire(logStart))
  const parts = { tail, log, holes, repairs, tailDispatcher, maintenance }
  const replication = wireReplication(stored, parts, listeners)
  const others = { report, reader, readDeps, catchUp, dispatchLoop, checkpointing }
  const integrity = wireIntegrity(stored, { dispatcher, repairs })
  const checks = wireFileChecks(stored, { ...parts, ...others, ...integrity })
  return { ...stored, ...parts, ...others, ...checks, probe, replication, ...integrity }
}

function wireHoles(
  { checked, deps, files, options }: StoredParts,
  parts: Pick<OpenStore, 'tail' | 'log' | 'reader' | 'probe' | 'repairs'>,
  dispatcher: RecordDispatcher,
): LogHoles {
  const { clock, log } = deps
  dispatcher.onHole = (from, to) => {
    log.error(
      { event: 'log_hole_copied', code: 'LOG_HOLE', from, to },
      'The master lacks a damaged part of the commit log; its messages are skipped until a broker with an intact copy returns',
    )
    parts.repairs.report(from, to)
    deps.afterHole?.(to)
  }
  const onError = (err: Error): void =>
    log.warn(
      { event: 'log_holes_file_failed', err },
      'config/logHoles.json is damaged or could not be saved; some gaps in the commit log may be unknown after a restart',
    )
  const file = new ConfigFile(`${options.root}/config/logHoles.json`, { ...deps, onError })
  return new LogHoles({
    ...parts,
    checked,
    clock,
    log,
    files,
    file,
    written: () => parts.log.written,
  })
}

function wireLog(
  { abort, checked, deps, files, options, queues, reads }: StoredParts,
  tail: Tail,
  progress: () => void,
  failed: (error: ApogeeError) => void,
): CommitLog {
  const { clock, disk, log } = deps
  return new CommitLog(
    {
      ...options,
      isReplica: () => options.replica,
      storeHost: hostBytes(options),
      bodySizeMax: options.maxMessageSize,
    },
    {
      disk,
      clock,
      files,
      checked,
      tail,
      queues,
      progress,
      synced: reads.synced,
      failed,
      failing: () => markFailed(abort, log),
      queueFailed: (error) =>
        log.error(
          { event: 'consume_queue_load_failed', err: error },
          'A consume queue could not be loaded; the message sent to it is rejected',
        ),
      consumedTo: deps.consumedTo,
      diskFull: (full) => logDiskFull(log, full),
    },
  )
}

function wireReads(
  { checked, deps, files, options, queues, reads }: StoredParts,
  report: RecoveryReport,
  log: CommitLog,
  reader: LogReader,
  repairs: RepairQueue,
  probe: LogProbe,
): ReadDeps {
  const { clock } = deps
  // No copied record is trusted, because the master may have read it from a damaged disk.
  const isTrusted = (physicalOffset: number): boolean =>
    !options.replica && physicalOffset >= Math.max(report.end, log.ownFrom, reader.tailStart())
  const alone = { fetch: reader.fetchAlone.bind(reader) }
  const source = { checked, repairs, reader: alone }
  const badPlaces = new BadPlaces({ clock, probe, source })
  return {
    badPlaces,
    checked,
    files,
    repairs,
    reader,
    queues,
    isTrusted,
    isRecent: (physicalOffset) => log.appended - physicalOffset <= options.recentBytes,
    reads,
    minPhysicalOffset: () => files.minOffset,
    soon: (task) => clock.soon(task),
  }
}

function wireMaintenance(
  { deps, files, index, options, queues, reads }: StoredParts,
  commitLog: CommitLog,
  reader: LogReader,
  checkpointing: Checkpointing,
  progress: () => void,
): Maintenance {
  return new Maintenance({
    ...deps,
    options,
    files,
    queues,
    index,
    reader,
    reads,
    commitLog,
    agesFile: new ConfigFile(`${options.root}/${AGES_FILE}`, {
      ...deps,
      onError: (error) =>
        deps.log.warn(
          { event: 'file_ages_save_failed', err: error },
          'config/fileAges.json is damaged or could not be saved; after a restart, retention may keep commit log files longer',
        ),
    }),
    checkpoint: (done) => checkpointing.run(done),
    saveLogStart: checkpointing.saveLogStart,
    progress,
  })
}

function wireReplication(
  { checked, deps, files, options, queues, reads }: StoredParts,
  parts: Pick<OpenStore, 'tail' | 'log' | 'holes' | 'repairs' | 'tailDispatcher' | 'maintenance'>,
  listeners: ProgressListeners,
): StoreReplication {
  const { log, maintenance, repairs, tail, tailDispatcher } = parts
  const recordSizeMax = Math.max(options.maxMessageSize, BODY_SIZE_MAX) + RECORD_OVERHEAD_MAX
  const replica = new ReplicaAppender(
    {
      isReplica: () => options.replica,
      recordSizeMax,
      pendingBytesMax: options.pendingBytesMax,
    },
    {
      log,
      checked,
      queuesFull: () => queues.full,
      startAt: (offset) => startAt(log, tailDispatcher, queues, offset),
      damaged: (offset, size) =>
        void repairs.report(offset, offset + size, { details: { at: 'master' } }),
      refused: (offset, times) => logRefusal(deps.log, offset, times),
    },
  )
  return new StoreReplication({
    clock: deps.clock,
    checked,
    repairs,
    files,
    reads,
    tail,
    log,
    replica,
    holes: parts.holes,
    listeners,
    // An empty log that begins at a later offset has no file yet.
    minOffset: () => (files.empty ? log.written : files.minOffset),
    written: () => log.written,
    retainFrom: (offset) => maintenance.retainFrom(offset),
  })
}

function startAt(
  log: CommitLog,
  tailDispatcher: TailDispatcher,
  queues: ConsumeQueues,
  offset: number,
): void {
  if (!log.startAt(offset)) return
  tailDispatcher.dispatched = offset
  queues.setLogRange(offset, offset)
  queues.dispatched(offset)
}

/**
 * Logs that the master's record at `offset` was refused for the `times`th time. The slave asks for it again and again, so
 * only the 2nd, 4th, 8th … refusal is logged. The first is not, since the record may have been damaged on the way.
 */
function logRefusal(log: StoreLogger, offset: number, times: number): void {
  if (times < 2 || (times & (times - 1)) !== 0) return
  log.error(
    { event: 'replica_stuck', offset, times },
    "The master's commit log is damaged at this offset; this replica cannot copy anything after it",
  )
}

/** Notes the failure for the next start, in case only the process ends and the machine stays up. */
function markFailed(abort: AbortFile, log: StoreLogger): void {
  try {
    abort.markFailed()
  } catch (error) {
    log.error(
      { event: 'abort_file_write_failed', err: error },
      'The disk failure could not be recorded in the abort file; the next start will not take it into account',
    )
  }
}

function logDiskFull(log: StoreLogger, full: boolean): void {
  if (full)
    log.error(
      { event: 'disk_full' },
      'The disk is full; new messages are rejected, and reads continue',
    )
  else log.info({ event: 'disk_space_back' }, 'The disk has space again; messages are accepted')
}

function hostBytes(options: MessageStoreOptions): Uint8Array {
  const bytes = new Uint8Array(options.storeHost.length + 4)
  bytes.set(options.storeHost)
  writeInt32(bytes, options.storeHost.length, options.storePort)
  return bytes
}
