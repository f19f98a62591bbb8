import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { BusyVolume } from '../testing/busy-volume.ts'
import { GAP_MAX, GAP_MIN, gapWorthReading, ReadCosts } from './read-costs.ts'
import type { ReadOwner } from './read-owner.ts'

const BLOCK = 256 << 10
const group = (name: string): ReadOwner => ({ purpose: 'consume', name, isUrgent: false })

test('a gap is read if that takes less time than another operation', () => {
  const disks = [
    ['nothing is measured', null, null, GAP_MIN],
    ['only large reads are measured', null, 2e6, GAP_MIN],
    ['the page cache', 0.001, 4e6, GAP_MIN],
    ['NVMe', 0.025, 2e6, 50_000],
    ['3,000 operations a second, bandwidth unknown', 1 / 3, null, 41_666],
    ['limited by operations', 0.25, 500_000, 125_000],
    ['limited by bytes', 0.25, 10_000, GAP_MIN],
    ['a network file system', 5, 125_000, GAP_MAX],
  ] as const
  for (const [name, latencyMs, bytesPerMs, gap] of disks)
    equal(gapWorthReading({ latencyMs, bytesPerMs }), gap, name)
})

test("one group's reads from the page cache do not distort the disk estimate of another", () => {
  const costs = new ReadCosts()
  costs.note(group('cold'), 1000, 5)
  for (let i = 0; i < 1000; i++) costs.note(group('cached'), 1000, 0.002)
  const gaps = ['cold', 'cached'].map((name) => gapWorthReading(costs.speedOf(group(name))))
  deepEqual(gaps, [GAP_MAX, GAP_MIN])
})

test('the stalls of a throttled volume count as the cost of its operations', () => {
  const costs = new ReadCosts()
  for (let i = 1; i <= 3000; i++) {
    costs.note(group('G'), 1000, i % 75 === 0 ? 23 : 0.025)
    const gap = gapWorthReading(costs.speedOf(group('G')))
    ok(i < 300 || (gap > 25_000 && gap < 55_000), `${gap} after ${i} reads`)
  }
})

test('a latency estimate based on one slow read is measured again', () => {
  const costs = new ReadCosts()
  costs.note(group('G'), 1000, 50)
  for (let i = 0; i < 31; i++) costs.note(group('G'), BLOCK, 2)
  equal(gapWorthReading(costs.speedOf(group('G'))), GAP_MAX)
  costs.note(group('G'), BLOCK, 2)
  deepEqual(costs.speedOf(group('G')).latencyMs, null)
})

test('a topic with one message in 20 is read in blocks only if IOPS are limited', async () => {
  const consume = async (bytesPerSecond: number, operationsPerSecond: number) => {
    const limits = { bytesPerSecond, operationsPerSecond }
    const busy = await BusyVolume.fill({ readBlockSize: BLOCK }, limits, 20)
    const { it, volume } = busy
    await it.resolve(busy.consume('group', 'quiet').done)
    return { reads: it.store.diskLoad.readCount.consume, megabytes: volume.readBytes / 1e6 }
  }
  const byBytes = await consume(12_500_000, 30_000)
  ok(byBytes.megabytes < 14, `${byBytes.megabytes} of 28 MB`)
  const byOperations = await consume(125_000_000, 200)
  ok(byOperations.reads < 300, `${byOperations.reads} reads`)
})
