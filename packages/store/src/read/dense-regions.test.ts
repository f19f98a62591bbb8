import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { type Demand, DenseRegions } from './dense-regions.ts'

const BLOCK_SIZE = 4096
const BLOCKS = 512

/** Returns the demand for four records that are `share` of the block at `from`. */
function demandAt(from: number, share: number): Demand {
  return { from, to: from + BLOCK_SIZE, bytes: share * BLOCK_SIZE, reads: 4 }
}

/** Returns how many whole blocks a reader gets that wants `share` of the log. */
function pass(regions: DenseRegions, share: number, group = 'G', gap = 0, nowMs = 0): number {
  let blocks = 0
  for (let start = 0; start < BLOCKS * BLOCK_SIZE; start += BLOCK_SIZE) {
    if (regions.wantsBlock(group, gap, start, nowMs)) {
      regions.noteBlockRead(group, start, nowMs)
      blocks++
    }
    regions.noteDemand(group, gap, demandAt(start, share), nowMs)
  }
  return blocks
}

test('every further group reads a dense backlog in whole blocks', () => {
  const regions = new DenseRegions(BLOCK_SIZE)
  pass(regions, 0.5)
  for (let group = 0; group < 10; group++) equal(pass(regions, 0.5, `G${group}`), BLOCKS)
})

test('queues that have drifted apart do not each copy every block', () => {
  const regions = new DenseRegions(BLOCK_SIZE)
  let blocks = 0
  for (let queue = 0; queue < 64; queue++) blocks += pass(regions, 1 / 64)
  ok(blocks < 5 * BLOCKS, `${blocks} blocks`)
})

test('a sparse group does not read whole blocks because another group has just read densely', () => {
  const regions = new DenseRegions(BLOCK_SIZE)
  pass(regions, 0.5, 'dense')
  const blocks = pass(regions, 1 / 256, 'sparse')
  ok(blocks <= BLOCKS / 32, `${blocks} blocks`)
})

test('sparse groups that catch up together share whole blocks', () => {
  const regions = new DenseRegions(BLOCK_SIZE)
  const groups = Array.from({ length: 200 }, (_, index) => `G${index}`)
  let blocks = 0
  for (let start = 0; start < BLOCKS * BLOCK_SIZE; start += BLOCK_SIZE) {
    const reader = groups.find((group) => regions.wantsBlock(group, 0, start, 0))
    if (reader !== undefined) {
      regions.noteBlockRead(reader, start, 0)
      blocks++
    }
    for (const group of groups) regions.noteDemand(group, 0, demandAt(start, 1 / groups.length), 0)
  }
  ok(blocks > 0.95 * BLOCKS, `${blocks} blocks`)
})

test('a sparse backlog is read in whole blocks only if an operation costs more than the gaps', () => {
  equal(pass(new DenseRegions(BLOCK_SIZE), 1 / 50, 'G', BLOCK_SIZE / 5), 0)
  const blocks = pass(new DenseRegions(BLOCK_SIZE), 1 / 50, 'G', BLOCK_SIZE / 3)
  ok(blocks >= BLOCKS - 4, `${blocks} blocks`)
})

test('sparse passes that follow each other do not add up to whole blocks', () => {
  const regions = new DenseRegions(BLOCK_SIZE)
  for (let round = 0; round < 20; round++)
    equal(pass(regions, 1 / 250, 'G', BLOCK_SIZE / 10, round * 500), 0)
})
