import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { SlowDiskDetector } from './slow-disk-detector.ts'

const TICK_MS = 20
const RECORD = 100

/** A disk that syncs all that has arrived, and then what has arrived meanwhile. */
class ModelDisk {
  stored = 0
  private syncing = 0
  private doneMs = 0
  private readonly syncMs: () => number

  constructor(syncMs: () => number) {
    this.syncMs = syncMs
  }

  pass(nowMs: number, arrived: number): void {
    if (nowMs < this.doneMs) return
    this.stored = this.syncing
    if (arrived === this.stored) return
    this.syncing = arrived
    this.doneMs = nowMs + this.syncMs()
  }
}

/** A leader with two followers. A record comes at each tick. */
class ModelRaftGroup {
  readonly pace = new SlowDiskDetector(0)
  nowMs = 0
  role: 'leader' | 'follower' = 'leader'
  leader: string | null = 'n0'
  private appended = 0
  private readonly own: ModelDisk
  private readonly others: readonly ModelDisk[]

  constructor(ownMs: () => number, othersMs: () => number) {
    this.own = new ModelDisk(ownMs)
    this.others = [new ModelDisk(othersMs), new ModelDisk(othersMs)]
  }

  /** Lets time pass until the disk is judged as too slow, or as fast enough. Returns how long that took, ms. */
  until(isTooSlow: boolean, mostMs: number): number {
    const startMs = this.nowMs
    while (this.pace.isTooSlow !== isTooSlow && this.nowMs < startMs + mostMs) this.pass()
    return this.nowMs - startMs
  }

  private pass(): void {
    const { leader, nowMs, others, own, role } = this
    this.appended += RECORD
    for (const disk of [own, ...others]) disk.pass(nowMs, this.appended)
    const stored = [own, ...others].map((disk) => disk.stored).sort((a, b) => a - b)
    // A follower hears of a commit only as far as it has stored the log.
    const commit = role === 'leader' ? stored[1]! : Math.min(stored[1]!, own.stored)
    const log = { appended: this.appended, written: this.appended, stored: own.stored }
    this.pace.sample(nowMs, log, { commit, leader, role })
    this.nowMs += TICK_MS
  }
}

const FOREVER_MS = 600_000

test('a leader gives up when its disk is slow for long, and the others are prompt', () => {
  for (const syncMs of [1000, 3500, 4500]) {
    const tookMs = new ModelRaftGroup(
      () => syncMs,
      () => 5,
    ).until(true, FOREVER_MS)
    ok(tookMs > syncMs && tookMs < 15_000, `${syncMs}: ${tookMs} ms`)
  }
})

test('a leader goes on after a slow sync now and then, and with a disk that is only a little slower', () => {
  let syncs = 0
  const rarely = new ModelRaftGroup(
    () => (syncs++ % 6000 === 1000 ? 4500 : 10),
    () => 5,
  )
  equal(rarely.until(true, FOREVER_MS), FOREVER_MS)
  ok(syncs > 6000 * 2)
  const little = new ModelRaftGroup(
    () => 400,
    () => 5,
  )
  equal(little.until(true, FOREVER_MS), FOREVER_MS)
})

test('no leader gives up where all disks are slow alike', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const prng = new Prng(seed)
    const syncMs = (): number => 500 + prng.below(4000)
    equal(new ModelRaftGroup(syncMs, syncMs).until(true, FOREVER_MS), FOREVER_MS, `seed ${seed}`)
  }
})

test('a slow disk leads again once it has been prompt for a while, or when the group has no other leader', () => {
  let syncMs = 3500
  const group = new ModelRaftGroup(
    () => syncMs,
    () => 5,
  )
  group.until(true, FOREVER_MS)
  Object.assign(group, { role: 'follower', leader: 'n1' })
  equal(group.until(false, FOREVER_MS), FOREVER_MS)
  syncMs = 5
  const tookMs = group.until(false, FOREVER_MS)
  ok(tookMs > 30_000 && tookMs < 60_000, `${tookMs} ms`)
  Object.assign(group, { role: 'leader', leader: 'n0' })
  syncMs = 3500
  group.until(true, FOREVER_MS)
  Object.assign(group, { role: 'follower', leader: null })
  const aloneMs = group.until(false, FOREVER_MS)
  ok(aloneMs > 10_000 && aloneMs < 20_000, `${aloneMs} ms`)
})
