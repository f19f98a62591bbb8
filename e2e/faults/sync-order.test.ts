// Checks the order of system calls: a record must be written and synced before its acknowledgement is sent.
import { deepEqual, ok } from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { Prng } from '@apogee/base'
import { temporaryFolder } from '../harness/processes.ts'
import { createTopic } from '../harness/raw-client.ts'
import { History } from '../kill/history.ts'
import { Load, queues, topic } from '../kill/load.ts'
import { FaultBroker, killAndWait } from './fault-broker.ts'
import { readLog } from './log-on-disk.ts'
import { judgeSyncOrder, type SyncOrderVerdict } from './sync-order.ts'
import { traceEvents } from './system-call-trace.ts'
import { requireTools } from './tools.ts'
import { attachTrace, linesOf } from './traced-broker.ts'

/** With 96 sends in flight, this many need more than 50 syncs. */
const MESSAGES = 5000

/**
 * Runs a load while strace traces the broker. Each acknowledgement that the client got must be in the trace; otherwise
 * the judge would check only a part.
 */
async function tracedRun(flushDiskType: string): Promise<SyncOrderVerdict> {
  const broker = await FaultBroker.prepare(temporaryFolder('sync-order'), { flushDiskType })
  try {
    const { running } = await broker.start()
    await createTopic(broker.brokerAddr, topic, queues)
    const trace = await attachTrace(running.pid)
    const load = new Load(new History(), new Prng(1), 0, new Map())
    await load.start(broker.brokerAddr)
    await load.waitForMore(MESSAGES)
    await killAndWait(running)
    await load.stop()
    await trace.running.exited
    const verdict = judgeSyncOrder(traceEvents(linesOf(trace.file)), readLog(broker.storeDir).sizes)
    const { acknowledged, early, syncs } = verdict
    console.log(`${flushDiskType}: ${acknowledged} replies, ${early.length} early, ${syncs} syncs`)
    ok(acknowledged >= load.counts.acknowledged, 'every reply is in the trace')
    return verdict
  } finally {
    await broker.dispose()
  }
}

describe('order of system calls', () => {
  before(requireTools)

  test('SYNC_FLUSH writes and syncs a record before the reply that promises it', async () => {
    const verdict = await tracedRun('SYNC_FLUSH')
    deepEqual(verdict.early, [])
    ok(verdict.syncs > 10)
  })

  test('the same check finds the replies of ASYNC_FLUSH that come before the sync', async () => {
    const verdict = await tracedRun('ASYNC_FLUSH')
    ok(verdict.early.some(({ why }) => why === 'not synced'))
    ok(!verdict.early.some(({ why }) => why === 'not written'))
  })
})
