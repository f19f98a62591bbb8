import { ApogeeError } from '@apogee/base'
import { asPromise } from '@apogee/env'
import { markLock } from '../checkpoint/lock-mark.ts'
import type { DamageReport } from '../damage-report.ts'
import { prepareFolders } from '../folders.ts'
import type { MessageStoreOptions } from '../options.ts'
import { hasQueueFiles } from '../recovery/absent-log.ts'
import { type AbsentLog, emptiedFiles, isEmptied } from '../recovery/plan-open.ts'
import { readStoreFacts } from '../recovery/store-facts.ts'
import { checkRestoreEnded } from '../recovery/unfinished-restore.ts'
import { prepareFiles } from './prepare-files.ts'
import { type Recovered, recoverStore, returnedRange } from './recover-store.ts'
import { createStoredParts, lockStore, roleOf, type StoreDeps } from './store-parts.ts'
import { type OpenStore, wireStore } from './wire-store.ts'

export function openStore(
  options: MessageStoreOptions,
  deps: StoreDeps,
  deletedTopics: Iterable<readonly [string, number]>,
  failed: (error: ApogeeError) => void,
  damage: DamageReport,
): OpenStore {
  const { clock, disk } = deps
  const startedMs = clock.monotonicMs()
  // This check runs before the plan, so that an unfinished restore finds no new folder or lock.
  checkRestoreEnded(disk, options.root)
  const inside = ['commitlog', 'consumequeue', 'index', 'config'].map(
    (it) => `${options.root}/${it}`,
  )
  prepareFolders(disk, [options.root, options.commitLogFolder ?? options.root, ...inside])
  const lock = lockStore(disk, options.root)
  try {
    const facts = readStoreFacts(disk, options)
    const { absent, lostFiles } = prepareFiles(facts, roleOf(options, deps), deps)
    const wasEmptied = isEmptied(facts)
    damage.emptiedBelow = (wasEmptied ? lostFiles.at(-1)?.to : facts.own?.files?.emptiedBelow) ?? 0
    const stored = createStoredParts(options, deps, lock, damage)
    stored.queues.setDeletedTopics(deletedTopics)
    for (const { flaw, start } of lostFiles) if (flaw === 'missing') stored.files.recreated(start)
    for (const start of emptiedFiles(facts)) stored.files.recreated(start)
    const recovered = recoverStore(stored, lostFiles)
    if (wasEmptied) stored.index.damagedAtLoad = []
    const { crashed, damaged, end, endDoubtful, endMissing, from, isOlder, records } = recovered
    const tookMs = Math.round(clock.monotonicMs() - startedMs)
    const report = {
      crashed,
      endMissing,
      isOlder: isOlder || (crashed && absent !== null),
      lacksQueueBounds: recovered.lacksQueueBounds,
      dispatchedThrough: recovered.dispatchedThrough,
      from,
      end,
      records,
      damaged,
      endDoubtful,
      ...returnedRange(facts.own, stored.files.minOffset),
      tookMs,
    }
    const lastStoreTimestamp = recovered.lastStoreTimestamp || stored.checkpoint.logicsMsgTimestamp
    const parts = wireStore(stored, report, { ...recovered, lastStoreTimestamp }, failed)
    start(parts, recovered)
    // A log that is gone together with its queues was deleted on purpose.
    if (absent !== null && hasQueueFiles(disk, options.root)) reportAbsent(parts, deps, absent)
    else if ('returned' in report || deps.absence?.below() === parts.files.minOffset)
      reportStillAbsent(parts, deps)
    parts.reads.hung.isServing = true
    return parts
  } catch (error) {
    lock.release()
    throw error
  }
}

function reportAbsent({ fileCheck, queues }: OpenStore, deps: StoreDeps, absent: AbsentLog): void {
  fileCheck.reportAbsent(absent, queues)
  deps.absence?.record(absent.to)
}

/** Reports the log files that were missing at an earlier start, and that are still missing. */
function reportStillAbsent(parts: OpenStore, deps: StoreDeps): void {
  const { files } = parts
  const to = files.minOffset
  const from = deps.formerStart?.(to) ?? to
  if (from < to) reportAbsent(parts, deps, { file: files.pathOf(files.startOf(from)), from, to })
}

/**
 * Syncs the log and everything derived from it, then removes the abort file, so that the next start trusts the
 * checkpoint. Rejects with STORE_CLOSE_INCOMPLETE when something could not be written: the abort file then stays.
 */
export async function closeStore(parts: OpenStore): Promise<void> {
  const filesChecked = Promise.all([parts.fileCheck.stop(), parts.indexCheck.stop()])
  parts.reads.drain()
  parts.dispatchLoop.stop()
  parts.catchUp.stop()
  parts.repairs.stop()
  const holesSaved = parts.holes.stop()
  await Promise.all([parts.maintenance.stop(), parts.scrub.stop(), parts.queueRepairs.stop()])
  await Promise.all([holesSaved, filesChecked])
  await parts.checkpointing.whenWritten()
  try {
    await new Promise<void>((resolve) => parts.log.close(resolve))
    if (parts.log.failure !== null) throw parts.log.failure
    parts.dispatchLoop.run()
    if (parts.tailDispatcher.dispatched !== parts.log.confirmed) throw new Error('not dispatched')
    await closeDerived(parts)
  } catch (cause) {
    const message = `the store was not fully flushed and will be recovered at the next start: ${(cause as Error).message}`
    throw new ApogeeError('STORE_CLOSE_INCOMPLETE', message, { cause })
  } finally {
    for (const whenIdle of parts.writers) await new Promise<void>(whenIdle)
    parts.lock.release()
  }
}

async function closeDerived(parts: OpenStore): Promise<void> {
  // Write the queues even if the index fails: the next start then has less to recover.
  const indexError = await new Promise<Error | null>((resolve) => parts.index.close(resolve))
  await parts.checkpointing.saveQueues((done) => parts.queues.close(done))
  if (indexError !== null) throw indexError
  await parts.checkpointing.save(parts.log.flushed)
  const { checked, log, tailDispatcher } = parts
  const { lastStoreTimestamp } = tailDispatcher
  await asPromise((done) => checked.closeAt(log.flushed, lastStoreTimestamp, done))
    .catch((error: unknown) => logUnsavedRanges(parts, error))
    .finally(() => parts.files.closeAll())
  parts.abort.remove()
}

function logUnsavedRanges({ deps }: OpenStore, err: unknown): void {
  deps.log.warn(
    { event: 'checked_ranges_save_failed', err },
    'apogee.checked could not be saved; after a restart, only the bodies of some records may be verified until the scrub has read them',
  )
}

/** Starts the work that follows the recovery. From here on the log takes records. */
function start(parts: OpenStore, recovered: Recovered): void {
  const { abort, catchUp, dispatchLoop, log, maintenance, options, reader } = parts
  if (parts.checked.wasFileDamaged) {
    parts.deps.log.warn(
      { event: 'checked_ranges_lost' },
      'apogee.checked is damaged and is rebuilt; until the scrub has read the older records, only their bodies are verified',
    )
  }
  try {
    parts.checked.openAt(recovered.end)
  } catch (error) {
    logUnsavedRanges(parts, error)
  }
  if (parts.deps.keepsApacheMark !== true) markLock(parts.deps.disk, options.root)
  abort.vouchFor(parts.checked.version)
  abort.write(options.processId, recovered.endMissing)
  log.openAt(recovered.end, recovered.flushed, recovered.wasTruncated, {
    confirmed: dispatchLoop.schedule,
    truncatedFrom: (offset) => {
      reader.forgetRange(offset, Number.POSITIVE_INFINITY)
      parts.repairs.truncatedFrom(offset)
    },
  })
  if (options.indexEnabled) catchUp.start()
  maintenance.start()
  parts.fileCheck.start()
  parts.scrub.start()
}
