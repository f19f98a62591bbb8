// Tests a full disk. The broker refuses new messages and serves all other requests. It accepts messages again as soon
// as there is space.

import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { closeSync, openSync, rmSync, statfsSync, utimesSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertBound } from '@apogee/base/testing'
import { logFileNames } from '../cluster/compare-logs.ts'
import { codes, createTopic, RawClient } from '../harness/raw-client.ts'
import type { BrokerConf } from '../harness/target.ts'
import { History } from '../kill/history.ts'
import { queues, readAll, topic } from '../kill/load.ts'
import { FaultBroker, killAndWait } from './fault-broker.ts'
import { readLog } from './log-on-disk.ts'
import { SteadySender } from './steady-sender.ts'
import { requireTools } from './tools.ts'
import { LoopVolume, MemoryVolume } from './volume.ts'

const VOLUME_MIB = 96
/** XFS cannot create a file system of less than 300 MiB. */
const VOLUME_SIZES_MIB = { ext4: VOLUME_MIB, xfs: 320 } as const
const WAIT_MS = 120_000
const RESUME_MS_MAX = 5000
const DELETE_EXPIRED_COMMITLOG = 329
const REFUSED = /^14 .*disk/

/** With these limits, the broker notices a full disk only when a write fails. */
const NO_RATIOS: BrokerConf = {
  diskMaxUsedSpaceRatio: 100,
  diskSpaceCleanForciblyRatio: 100,
  diskSpaceWarningLevelRatio: 100,
}

/** A file that fills the volume, like the data of another program. */
class Ballast {
  private readonly file: string
  private readonly volume: string

  constructor(volume: string) {
    this.volume = volume
    this.file = join(volume, 'ballast')
  }

  /** Writes until only `freeMiB` are left. */
  leave(freeMiB: number): void {
    const descriptor = openSync(this.file, 'a')
    const block = Buffer.alloc(1 << 18, 1)
    const { bsize } = statfsSync(this.volume)
    while (statfsSync(this.volume).bavail * bsize > freeMiB << 20) writeSync(descriptor, block)
    closeSync(descriptor)
  }

  remove(): void {
    rmSync(this.file)
  }
}

function usedRatio(folder: string): number {
  const { blocks, bavail, bfree } = statfsSync(folder)
  return 1 - bavail / (blocks - bfree + bavail)
}

function newSender(history: History, firstId: number, pauseMs = 0): SteadySender {
  const pauses = { pauseMs, refusedPauseMs: 20 }
  const shape = { connections: 2, inFlightPerConnection: 8, bodySize: 3000 }
  return new SteadySender({ history, firstId, ...shape, ...pauses })
}

/** Checks that the broker has every acknowledged message, and none that it has refused. */
async function judge(
  broker: FaultBroker,
  history: History,
  senders: SteadySender[],
): Promise<void> {
  const found = await readAll(broker.brokerAddr)
  deepEqual(history.judge(found), [])
  const refusedButThere = found.filter(({ id }) => senders.some(({ refused }) => refused.has(id)))
  deepEqual(refusedButThere, [], 'a refused message is in the log')
}

async function assertAccepted(sender: SteadySender, count: number): Promise<void> {
  const tookMs = await sender.waitForAcknowledged(count, WAIT_MS)
  assertBound(tookMs <= RESUME_MS_MAX, `${count} sends took ${tookMs} ms`)
}

function assertRefusedWithReason(sender: SteadySender): void {
  for (const reason of sender.refusals().keys()) match(reason, REFUSED)
}

async function fillAndReturn(broker: FaultBroker, ballast: Ballast): Promise<void> {
  const history = new History()
  let { running } = await broker.start()
  await createTopic(broker.brokerAddr, topic, queues)

  ballast.leave(12)
  const first = newSender(history, 0)
  await first.start(broker.brokerAddr)
  await first.waitForRefused(50, WAIT_MS)
  // The consume queues, the index and the checkpoint need space too, and this is enough time for all of them.
  await sleep(2500)
  await judge(broker, history, [first])
  assertRefusedWithReason(first)
  ok(running.running, 'the broker lives on')
  ballast.remove()
  await assertAccepted(first, 500)

  ballast.leave(1)
  await first.waitForRefused(50, WAIT_MS)
  await killAndWait(running)
  await first.stop()
  ;({ running } = await broker.start())
  const second = newSender(history, first.nextId)
  await second.start(broker.brokerAddr)
  await second.waitForRefused(50, WAIT_MS)
  await judge(broker, history, [first, second])
  ballast.remove()
  await assertAccepted(second, 500)
  await second.stop()
  assertRefusedWithReason(second)

  const end = await running.stop()
  equal(end.code, 0)
  const { remainsAt } = readLog(broker.storeDir)
  equal(remainsAt, null, 'nothing of a refused record is left behind the log')
  ;({ running } = await broker.start())
  await judge(broker, history, [first, second])
  await killAndWait(running)
}

async function minOffset(brokerAddr: string): Promise<number> {
  const client = await RawClient.connect(brokerAddr)
  const answer = await client.request(codes.minOffset, { topic, queueId: 0 })
  client.close()
  return Number(answer.fields['offset'])
}

async function deleteExpired(brokerAddr: string): Promise<void> {
  const client = await RawClient.connect(brokerAddr)
  const answer = await client.request(DELETE_EXPIRED_COMMITLOG, {})
  client.close()
  equal(answer.code, 0)
}

async function refusedByRatio(): Promise<void> {
  const volume = await MemoryVolume.create(VOLUME_MIB)
  const ratios = { ...NO_RATIOS, diskSpaceWarningLevelRatio: 90, cleanResourceInterval: 100 }
  const broker = await FaultBroker.prepare(volume.path, ratios)
  const ballast = new Ballast(volume.path)
  const history = new History()
  // The load is slow, so that the broker checks the ratio before the device is full.
  const sender = newSender(history, 0, 50)
  try {
    const { running } = await broker.start()
    await createTopic(broker.brokerAddr, topic, queues)
    await sender.start(broker.brokerAddr)
    await assertAccepted(sender, 100)
    ballast.leave(8)
    await sender.waitForRefused(50, WAIT_MS)
    ok(usedRatio(volume.path) > 0.9)
    ok(usedRatio(volume.path) < 0.97, 'refused though the device has space')
    await judge(broker, history, [sender])
    ballast.remove()
    await assertAccepted(sender, 100)
    await sender.stop()
    assertRefusedWithReason(sender)
    await judge(broker, history, [sender])
    equal((await running.stop()).code, 0)
  } finally {
    await broker.dispose()
    await volume.dispose()
  }
}

async function usedUpQuota(): Promise<void> {
  const volume = await LoopVolume.create('btrfs', 256)
  const broker = await FaultBroker.prepare(volume.path, { flushDiskType: 'SYNC_FLUSH' })
  const history = new History()
  const sender = newSender(history, 0)
  try {
    await volume.setQuota(16)
    const { running } = await broker.start()
    await createTopic(broker.brokerAddr, topic, queues)
    await sender.start(broker.brokerAddr)
    await sender.waitForRefused(50, WAIT_MS)
    ok(usedRatio(volume.path) < 0.5, 'the device has space')
    await sender.waitForRefused(1500, WAIT_MS)
    ok(running.running, 'the broker lives on')
    await volume.setQuota(null)
    await assertAccepted(sender, 500)
    await sender.stop()
    assertRefusedWithReason(sender)
    await judge(broker, history, [sender])
    equal((await running.stop()).code, 0)
  } finally {
    await broker.dispose()
    await volume.dispose()
  }
}

async function expiredFilesGo(): Promise<void> {
  const volume = await MemoryVolume.create(VOLUME_MIB)
  const broker = await FaultBroker.prepare(volume.path, { ...NO_RATIOS, fileReservedTime: 72 })
  const sender = newSender(new History(), 0)
  try {
    const { running } = await broker.start()
    await createTopic(broker.brokerAddr, topic, queues)
    await sender.start(broker.brokerAddr)
    await sender.waitForAcknowledged(8000, WAIT_MS)
    await sender.stop()
    const logDir = join(broker.storeDir, 'commitlog')
    const names = logFileNames(logDir)
    ok(names.length >= 3, 'the log has several files')
    const used = usedRatio(volume.path)
    const old = Date.now() / 1000 - 100 * 3600
    utimesSync(join(logDir, String(names[0])), old, old)
    await deleteExpired(broker.brokerAddr)
    deepEqual(logFileNames(logDir), names.slice(1))
    ok((await minOffset(broker.brokerAddr)) > 0, 'consumers see where the log begins')
    ok(usedRatio(volume.path) < used - 0.05, 'the space is back')
    equal((await running.stop()).code, 0)
  } finally {
    await broker.dispose()
    await volume.dispose()
  }
}

describe('a full disk', () => {
  before(requireTools)

  for (const [kind, flushDiskType] of [
    ['tmpfs', 'ASYNC_FLUSH'],
    ['tmpfs', 'SYNC_FLUSH'],
    ['ext4', 'SYNC_FLUSH'],
    ['xfs', 'ASYNC_FLUSH'],
  ] as const) {
    test(`${kind}, ${flushDiskType}: refused, readable, killed, and back with the space`, async () => {
      const volume =
        kind === 'tmpfs'
          ? await MemoryVolume.create(VOLUME_MIB)
          : await LoopVolume.create(kind, VOLUME_SIZES_MIB[kind])
      const broker = await FaultBroker.prepare(volume.path, { flushDiskType, ...NO_RATIOS })
      try {
        await fillAndReturn(broker, new Ballast(volume.path))
      } finally {
        await broker.dispose()
        await volume.dispose()
      }
    })
  }

  test(
    'above diskSpaceWarningLevelRatio sends are refused before the device is full',
    refusedByRatio,
  )

  test('an exhausted quota rejects sends as a full disk does', usedUpQuota)

  test('expired files go when an operator asks, and only these', expiredFilesGo)
})
