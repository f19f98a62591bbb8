import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '@apogee/env/testing'
import { ResponseCode } from '@apogee/protocol'
import { BrokerConfig } from '../config/broker-config.ts'
import { popScene } from '../testing/pop.ts'
import { CheckPoint } from './core/check-point.ts'
import { InFlight } from './core/in-flight.ts'
import { DoneWriter } from './done-writer.ts'
import type { ReviveLog } from './revive-log.ts'

/** A revive topic with a single queue, which stores everything in the next turn. */
class FakeLog {
  readonly queueCount = 1
  readonly topic = 'revive'
  readonly inFlight = new InFlight()
  end = 0
  points = 0
  acks = 0

  appendPoint(
    point: CheckPoint,
    sink: { stored(token: number, outcome: number): void } | null,
    token: number,
  ): number {
    this.points++
    point.reviveOffset = this.end
    this.wrote()
    queueMicrotask(() => sink?.stored(token, 0))
    return 0
  }

  appendDone(
    _: CheckPoint,
    __: number,
    sink: { stored(token: number, outcome: number): void },
    token: number,
  ): number {
    this.acks++
    this.wrote()
    queueMicrotask(() => sink.stored(token, 0))
    return 0
  }

  wrote(): void {
    this.inFlight.wrote(0, this.end++)
  }
}

function popped(log: FakeLog, start: number): CheckPoint {
  const times = { popTime: start, invisibleMs: 1000, dueMs: start }
  const point = new CheckPoint(log.inFlight.queue('orders', 'g', 0), start, [start], times)
  log.appendPoint(point, null, 0)
  log.inFlight.add(point)
  log.inFlight.markStored(point)
  return point
}

test('a check point that stays while many come and go is written again', async () => {
  const log = new FakeLog()
  const clock = new ManualClock()
  const offsets = new Map<number, number>()
  const writer = new DoneWriter(BrokerConfig.of({}), {
    clock,
    inFlight: log.inFlight,
    log: log as unknown as ReviveLog,
    offsets: {
      queryOffset: (_: string, __: string, queueId: number) => offsets.get(queueId) ?? -1,
      commitOffset: (_: string, __: string, queueId: number, offset: number) => {
        offsets.set(queueId, offset)
        return true
      },
    } as never,
  })
  const slow = popped(log, 0)
  for (let i = 1; i <= 60_000; i++) {
    const point = popped(log, i)
    log.inFlight.done(point, 1)
    writer.add(point)
  }
  await clock.advanceAsync(1000)
  equal(log.acks, 60_000)
  equal(log.points, 60_002)
  ok(slow.reviveOffset >= 120_000, String(slow.reviveOffset))
  writer.wake()
  await clock.advanceAsync(1000)
  // Apache's broker keeps the offset of the last finished record.
  deepEqual([...offsets], [[0, slow.reviveOffset - 1]])
  await writer.stop()
})

test('acknowledgements that a full disk has refused are written when there is space again', async () => {
  const { consumer, send, world } = await popScene({ flushDiskType: 'SYNC_FLUSH' })
  await send('a', 'b')
  const [, b] = await consumer.pop({ invisibleTime: 60_000 })
  const isWrite = ({ kind, path }: { kind: string; path: string }): boolean =>
    kind.startsWith('write') && path.includes('/commitlog/')
  world.host.disk.faults.failWhen(isWrite, { code: 'ENOSPC' }, 1)
  equal((await consumer.ack(b!)).code, ResponseCode.SUCCESS)
  await world.pass(5000)
  world.host.kill()
  await world.pass(50)
  await world.start()
  await world.pass(60_000)
  deepEqual(await consumer.texts(), ['a'])
  await world.stop()
})
