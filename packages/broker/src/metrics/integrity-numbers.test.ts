import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { Broker } from '../broker.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { type ScrubHealthDeps, scrubHealth } from './scrub-health.ts'

const HOUR_MS = 3_600_000

function metric(broker: Broker, suffix: string, kind?: string): number | undefined {
  const name = `apogee_storage_${suffix}`
  return [...broker.metrics()].find((one) => one.name === name && one.labels['kind'] === kind)
    ?.value
}

test('the metrics follow the scrub', async () => {
  const world = new BrokerWorld(1)
  const broker = await world.start()
  await world.send(world.client('10.0.0.9'), 't', 'one')
  const values = (...names: string[]): unknown[] =>
    names.map((name) => metric(broker, `scrub_${name}`))
  deepEqual(
    values('enabled', 'passes_total', 'last_pass_timestamp_seconds', 'overdue'),
    [1, 0, 0, 0],
  )
  await world.pass(15_000)
  deepEqual(values('passes_total', 'progress_ratio'), [1, 0])
  ok(metric(broker, 'scrub_read_bytes_total')! > 0)
  const ageSeconds =
    world.world.clock.wallMs() / 1000 - metric(broker, 'scrub_last_pass_timestamp_seconds')!
  ok(ageSeconds > 0 && ageSeconds < 15)
  broker.config.update(new Map([['scrubBytesPerSecond', '0']]))
  deepEqual(values('enabled'), [0])
  await world.stop()
})

test('the metrics count damage by kind, from its discovery to its repair', async () => {
  const world = new BrokerWorld(2)
  const broker = await world.start()
  const report = broker.services!.store.damageReport
  const counts = (kind: string): unknown[] => [
    ...['found_total', 'unrepaired', 'lost', 'repaired_total'].map((name) =>
      metric(broker, `damage_${name}`, kind),
    ),
    metric(broker, 'lost_messages'),
  ]
  const damage = { kind: 'log_file', file: 'f', from: 0, to: 100 } as const
  report.found(damage)
  deepEqual(counts('log_file'), [1, 1, 0, 0, 0])
  deepEqual(counts('table'), [0, 0, 0, 0, 0])
  report.lost(damage, [{ topic: 't', queueId: 0, from: 2, to: 5 }])
  deepEqual(counts('log_file'), [1, 1, 1, 0, 3])
  report.repaired(damage)
  deepEqual(counts('log_file'), [1, 0, 0, 1, 0])
  await world.stop()
})

test('the scrub is overdue after its interval and a time that grows with the log, up to a week', () => {
  const firstOverdueHour = (
    logHours: number,
    { lastPass = 0, started = 0, state = 'running' } = {},
  ) => {
    const store = {
      scrub: { status: { state, lastPassMs: lastPass * HOUR_MS } },
      options: { scrubBytesPerSecond: 1, scrubIntervalMs: 6 * HOUR_MS },
      minPhysicalOffset: 5000,
      maxPhysicalOffset: 5000 + logHours * 3600,
    }
    const stats = { startedMs: started * HOUR_MS }
    return Array.from({ length: 300 }).findIndex((_, hour) => {
      const clock = { wallMs: () => hour * HOUR_MS + 1 }
      return scrubHealth({ clock, stats, store } as unknown as ScrubHealthDeps).isOverdue
    })
  }
  equal(firstOverdueHour(0), 30)
  equal(firstOverdueHour(20), 46)
  equal(firstOverdueHour(1000), 174)
  equal(firstOverdueHour(0, { lastPass: 100 }), 130)
  equal(firstOverdueHour(0, { lastPass: 1, started: 100 }), 130)
  equal(firstOverdueHour(0, { state: 'off' }), -1)
})
