// Lets system calls of the broker fail. After a failed sync the broker never acknowledges a message again. It logs the
// reason, ends, and reads the disk at its next start. Only when the device is full may it go on after there is space
// again.

import { deepEqual, match, ok } from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { Prng } from '@apogee/base'
import { assertBound } from '@apogee/base/testing'
import type { ApogeeProcess } from '../harness/apogee.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { createTopic } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { History } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { endOf, FaultBroker, killAndWait } from './fault-broker.ts'
import { readLog } from './log-on-disk.ts'
import { judgeSyncOrder } from './sync-order.ts'
import { traceEvents } from './system-call-trace.ts'
import { requireTools } from './tools.ts'
import { attachTrace, linesOf } from './traced-broker.ts'

const LOAD_MS = 300
/** Time until the error occurs. strace makes the broker slow. */
const FAILURE_MS_MAX = 60_000
/** The broker ends within about 30 ms on an idle machine, but this one may be busy. */
const EXIT_MS_MAX = 3000

interface FailedCall {
  /**
   * The strace expression for the error. strace counts the calls of each thread separately, so the first thread with n
   * calls gets the error.
   */
  inject: string
  flush: 'SYNC_FLUSH' | 'ASYNC_FLUSH'
  /** The text that the log must contain. */
  logged: string
}

async function failUnderLoad(
  broker: FaultBroker,
  { running }: ApogeeProcess,
  failed: FailedCall,
): Promise<void> {
  const history = new History()
  const load = new Load(history, new Prng(1), 0, new Map())
  await createTopic(broker.brokerAddr, topic, queues)
  await load.start(broker.brokerAddr)
  await load.waitForAcknowledged(1, 30_000)
  await new Promise((resolve) => setTimeout(resolve, LOAD_MS))
  const trace = await attachTrace(running.pid, failed.inject)
  const end = await endOf(running, FAILURE_MS_MAX)
  const endedAtS = Date.now() / 1000
  await killAndWait(running)
  await load.stop()
  await trace.running.exited

  const { sizes } = readLog(broker.storeDir)
  const verdict = judgeSyncOrder(traceEvents(linesOf(trace.file)), sizes)
  ok(verdict.failedAtS !== null, 'a call on the log failed')
  const exitMs = (endedAtS - verdict.failedAtS) * 1000
  console.log(`${failed.inject}: ended ${exitMs.toFixed(0)} ms after the error`)
  if (exitMs > EXIT_MS_MAX) console.log(broker.logText())
  ok(end !== null && end.code !== null && end.code !== 0, `exit code is ${end?.code}`)
  assertBound(exitMs < EXIT_MS_MAX, `the process ended after ${exitMs} ms`)
  match(broker.logText(), failureOf(failed.logged))
  // Messages that were acknowledged before strace was attached are not in the trace. They do not count.
  if (failed.flush === 'SYNC_FLUSH') {
    deepEqual(
      verdict.early.filter(({ why }) => why !== 'not written'),
      [],
    )
  }
  const restarted = await broker.start()
  const found = await readAll(broker.brokerAddr)
  deepEqual(history.judge(found), [])
  await killAndWait(restarted.running)
}

/** Matches the log line for operators: which call failed on which file, and why. */
function failureOf(error: string): RegExp {
  const code = '"event":"store_failed","code":"STORE_(SYNC|WRITE)_FAILED"'
  return new RegExp(`"level":"error".*${code}.*${error} [^ ]*commitlog`)
}

const failedCalls: readonly FailedCall[] = [
  { inject: 'fdatasync:error=EIO:when=1', flush: 'SYNC_FLUSH', logged: 'EIO: fdatasync' },
  { inject: 'fdatasync:error=EIO:when=7', flush: 'SYNC_FLUSH', logged: 'EIO: fdatasync' },
  { inject: 'fdatasync:error=EIO:when=2', flush: 'ASYNC_FLUSH', logged: 'EIO: fdatasync' },
  { inject: 'fdatasync:error=EUCLEAN:when=2', flush: 'SYNC_FLUSH', logged: 'EUCLEAN: fdatasync' },
  { inject: 'pwrite64,pwritev:error=EIO:when=5', flush: 'SYNC_FLUSH', logged: 'EIO: write' },
  { inject: 'pwrite64,pwritev:error=EIO:when=9', flush: 'ASYNC_FLUSH', logged: 'EIO: write' },
]

/**
 * With a thin device, a quota or NFS, a missing space can be noticed only by the sync. Linux then drops the written
 * pages.
 */
async function waitForRoom(
  broker: FaultBroker,
  { running }: ApogeeProcess,
  errno: string,
): Promise<void> {
  const history = new History()
  const load = new Load(history, new Prng(1), 0, new Map())
  await createTopic(broker.brokerAddr, topic, queues)
  await load.start(broker.brokerAddr)
  const trace = await attachTrace(running.pid, `fdatasync:error=${errno}:when=3`)
  await until('space is back', FAILURE_MS_MAX, () => /"disk_space_back"/.test(broker.logText()))
  match(broker.logText(), /"disk_full"/)
  const startedMs = performance.now()
  await load.waitForMore(11)
  const tookMs = performance.now() - startedMs
  assertBound(tookMs <= EXIT_MS_MAX, `sends were accepted after ${tookMs} ms`)
  ok(running.running, 'the broker goes on')
  await killAndWait(running)
  await load.stop()
  await trace.running.exited
  const restarted = await broker.start()
  deepEqual(history.judge(await readAll(broker.brokerAddr)), [])
  await killAndWait(restarted.running)
}

describe('failed system calls', () => {
  before(requireTools)

  for (const errno of ['ENOSPC', 'EDQUOT'])
    test(`a sync that fails with ${errno} is repeated, and nothing acknowledged is lost`, async () => {
      const folder = temporaryFolder('full-sync')
      const broker = await FaultBroker.prepare(folder, { flushDiskType: 'SYNC_FLUSH' })
      try {
        await waitForRoom(broker, await broker.start(), errno)
      } finally {
        await broker.dispose()
      }
    })

  for (const failed of failedCalls) {
    const name = `${failed.flush}: after ${failed.inject} nothing is acknowledged and the broker ends`
    test(name, async () => {
      const { flush } = failed
      const folder = temporaryFolder('failed-sync')
      const broker = await FaultBroker.prepare(folder, { flushDiskType: flush })
      try {
        await failUnderLoad(broker, await broker.start(), failed)
      } finally {
        await broker.dispose()
      }
    })
  }
})
