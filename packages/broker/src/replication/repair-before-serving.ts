import { ApogeeError, type Logger } from '@apogee/base'
import { type Clock, type DiskError, sleep, within } from '@apogee/env'
import type { MessageStore } from '@apogee/store'
import type { RecordCopies } from './record-copies.ts'

const POLL_MS = 100
const READ_WAIT_MS = 15_000

interface RepairBeforeServingDeps {
  clock: Clock
  log: Logger
  store: MessageStore
  copies: RecordCopies
}

/** Why the bounds of a queue may be unknown. */
const CAUSES = {
  checksums: 'the checksums of the consume queues are missing',
  deletion: 'the consume queues were built without knowing that a topic was deleted',
} as const
export type UnknownBounds = keyof typeof CAUSES

/**
 * Waits until the slaves have repaired the log of a starting master, or have no copy. A queue that does not know its bounds
 * would otherwise let consumers skip its first messages, and give the offsets of its last ones to new messages.
 * Rejects with STORE_REPAIR_PENDING after `waitMs` without progress.
 */
export async function repairBeforeServing(
  waitMs: number,
  cause: UnknownBounds,
  { clock, copies, log, store }: RepairBeforeServingDeps,
): Promise<void> {
  if (waitMs === 0 || !store.lacksRecords) return
  log.warn(
    { event: 'log_repair_awaited', waitMs, reason: CAUSES[cause] },
    'The commit log is damaged and the bounds of the consume queues are unknown; the master repairs the log from its slaves before serving clients',
  )
  copies.serve(store)
  const { replication } = store
  const pause = pausesForRepair(waitMs, `the commit log is damaged, ${CAUSES[cause]}`, {
    clock,
    store,
  })
  while (replication.awaitsRepair?.(0, replication.appended) === true) await pause()
}

/**
 * Resolves like `start`, whose reads wait for the replicas that may have a copy of a damaged record. Rejects with
 * STORE_REPAIR_PENDING once a read has waited for READ_WAIT_MS without any repair. `isWaiting` returns whether a read is
 * currently waiting.
 */
export async function unlessRepairStalls<T>(
  start: Promise<T>,
  { clock, store }: Pick<RepairBeforeServingDeps, 'clock' | 'store'>,
  isWaiting = (): boolean => store.awaitsCopy,
): Promise<T> {
  if (!store.lacksRecords) return await start
  const ended = Promise.allSettled([start]).then(() => true)
  let stalledAt = -1
  for (;;) {
    if (await within(clock, READ_WAIT_MS, ended, false)) return await start
    const repaired = isWaiting() ? (store.replication.repairedBytes ?? 0) : -1
    if (repaired >= 0 && repaired === stalledAt)
      throw pendingError(store, 'the start must read a damaged record')
    stalledAt = repaired
  }
}

/**
 * Resolves when `read` has finished, or when it may be waiting for a copy of a damaged record. A replica obtains copies
 * only after it has started, so such a read continues in the background. `read` must not reject.
 */
export async function untilRepairIsAwaited(
  read: Promise<void>,
  { clock, store }: Pick<RepairBeforeServingDeps, 'clock' | 'store'>,
): Promise<void> {
  const finished = read.then(() => true)
  while (!(await within(clock, POLL_MS, finished, false))) {
    if (store.awaitsCopy || logAwaitsRepair(store)) return
  }
}

/** If recovery could not rebuild a consume queue entry, reading that entry waits while this returns true. */
export function logAwaitsRepair(store: MessageStore): boolean {
  return store.replication.awaitsRepair?.(0, store.maxPhysicalOffset) === true
}

/**
 * Runs a startup step, and retries it as long as it fails because a consume queue is being rebuilt. Rejects with
 * STORE_REPAIR_PENDING after READ_WAIT_MS without any repair.
 */
export async function afterQueueRebuilds(
  step: () => Promise<void>,
  deps: Pick<RepairBeforeServingDeps, 'clock' | 'store'>,
): Promise<void> {
  const pause = pausesForRepair(READ_WAIT_MS, 'the start must read a damaged consume queue', deps)
  for (;;) {
    try {
      return await step()
    } catch (error) {
      if ((error as DiskError).code !== 'EAGAIN') throw error
    }
    await pause()
  }
}

/**
 * Returns a function that sleeps for one interval of a polling loop. The function rejects with STORE_REPAIR_PENDING after
 * `waitMs` without any repair.
 */
function pausesForRepair(
  waitMs: number,
  reason: string,
  { clock, store }: Pick<RepairBeforeServingDeps, 'clock' | 'store'>,
): () => Promise<void> {
  const { replication } = store
  let { repairedBytes } = replication
  let progressMs = clock.monotonicMs()
  return () => {
    if (replication.repairedBytes !== repairedBytes) {
      repairedBytes = replication.repairedBytes
      progressMs = clock.monotonicMs()
    }
    const isStalled = clock.monotonicMs() - progressMs >= waitMs
    return isStalled ? Promise.reject(pendingError(store, reason)) : sleep(clock, POLL_MS)
  }
}

function pendingError({ damageReport }: MessageStore, reason: string): ApogeeError {
  const pending = damageReport.open.filter(
    ({ isLost, kind }) => !isLost && (kind === 'record' || kind === 'log_file'),
  )
  const ranges = pending.map(({ from, to }) => `${from}-${to}`).join()
  const advice =
    pending.length === 0
      ? "its repair does not finish: check the disk, look for its errors in the broker's log, and start the broker again"
      : `a replica that may have a copy does not respond: start the slaves and the standby; to start without the damaged messages, set acknowledgedLosses=${ranges}`
  return new ApogeeError('STORE_REPAIR_PENDING', `${reason}, and ${advice}`)
}
