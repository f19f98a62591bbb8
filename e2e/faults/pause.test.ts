// Suspends a broker for longer than its timeouts, and resumes it.

import { deepEqual, equal, match } from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { assertBound, isTimingRun } from '@apogee/base/testing'
import { temporaryFolder } from '../harness/processes.ts'
import { createTopic, RawClient } from '../harness/raw-client.ts'
import { History } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { FaultBroker, killAndWait } from './fault-broker.ts'
import { SteadySender } from './steady-sender.ts'
import { requireTools } from './tools.ts'

const LONG_PAUSE_MS = 10_000
const SHORT_PAUSES = 10
const RECOVER_MS_MAX = 5000
const WAIT_MS = 60_000
/** The default, which each long pause exceeds. */
const CONF = { osPageCacheBusyTimeOutMills: 1000 }

async function pause(pid: number, ms: number): Promise<void> {
  process.kill(pid, 'SIGSTOP')
  await sleep(ms)
  process.kill(pid, 'SIGCONT')
}

async function assertServed(sender: SteadySender, count: number): Promise<void> {
  const tookMs = await sender.waitForAcknowledged(count, WAIT_MS)
  assertBound(tookMs <= RECOVER_MS_MAX, `${count} sends took ${tookMs} ms`)
}

async function pausesUnderLoad(broker: FaultBroker): Promise<void> {
  const { running } = await broker.start()
  await createTopic(broker.brokerAddr, topic, queues)
  const history = new History()
  const shape = { connections: 4, inFlightPerConnection: 8, bodySize: 1000 }
  const pauses = { pauseMs: 1, refusedPauseMs: 20 }
  const sender = new SteadySender({ history, firstId: 0, ...shape, ...pauses })
  await sender.start(broker.brokerAddr)
  await assertServed(sender, 200)
  await pause(running.pid, LONG_PAUSE_MS)
  // The sender still uses the same connections, and nothing was restarted.
  await assertServed(sender, 200)
  for (let number = 0; number < SHORT_PAUSES; number++) {
    await pause(running.pid, 100)
    await assertServed(sender, 20)
  }
  const newcomer = await RawClient.connect(broker.brokerAddr)
  newcomer.close()
  await sender.stop()
  equal(sender.unanswered, 0, 'no connection was lost')
  // A message that has waited for too long may be refused because the broker is busy (2), or be stored with a late sync
  // (10, FLUSH_DISK_TIMEOUT). When even its write had not ended, nobody knows whether it survives (14).
  for (const reason of sender.refusals().keys()) {
    match(reason, /^(2 |10 |14 .*not confirmed: it is unknown whether the message is stored)/)
  }
  deepEqual(history.judge(await readAll(broker.brokerAddr)), [])
  equal((await running.stop()).code, 0)
}

/** Kills a suspended broker without resuming it. Its unfinished work stays unfinished, as after a power cut. */
async function killWhilePaused(broker: FaultBroker): Promise<void> {
  const { running } = await broker.start()
  await createTopic(broker.brokerAddr, topic, queues)
  const history = new History()
  const load = new Load(history, new Prng(1), 0, new Map())
  await load.start(broker.brokerAddr)
  await load.waitForAcknowledged(200, 30_000)
  process.kill(running.pid, 'SIGSTOP')
  await sleep(200)
  await killAndWait(running)
  await load.stop()
  const restarted = await broker.start()
  deepEqual(history.judge(await readAll(broker.brokerAddr)), [])
  await killAndWait(restarted.running)
}

describe('pauses', { concurrency: !isTimingRun() }, () => {
  before(requireTools)

  for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH']) {
    test(`${flushDiskType}: after ${LONG_PAUSE_MS} ms of SIGSTOP the same connections are served`, async () => {
      const broker = await FaultBroker.prepare(temporaryFolder('pause'), { ...CONF, flushDiskType })
      try {
        await pausesUnderLoad(broker)
      } finally {
        await broker.dispose()
      }
    })

    test(`${flushDiskType}: killed while it is stopped, it keeps what it promised`, async () => {
      const broker = await FaultBroker.prepare(temporaryFolder('pause'), { ...CONF, flushDiskType })
      try {
        await killWhilePaused(broker)
      } finally {
        await broker.dispose()
      }
    })
  }
})
