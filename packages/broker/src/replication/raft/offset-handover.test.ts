import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeError, silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import { RemotingError, type Response } from '@apogee/remoting'
import { BrokerConfig } from '../../config/broker-config.ts'
import { SlaveOffsets } from '../slave/slave-offsets.ts'
import { OffsetHandover } from './offset-handover.ts'

/** A follower with one offset to hand over, and masters that note what they are told. */
class Bench {
  readonly clock = new ManualClock()
  readonly committed = new SlaveOffsets()
  readonly node = {
    role: 'follower' as const,
    term: 1,
    leader: null as string | null,
    leaderAddress: null as string | null,
    heardCommit: 100,
  }
  readonly told: string[] = []
  readonly logged: string[] = []
  applied = 0
  isAway = false
  private readonly handover: OffsetHandover

  constructor() {
    this.handover = new OffsetHandover(BrokerConfig.of({}), {
      clock: this.clock,
      log: { ...silentLogger, info: (fields) => this.logged.push(JSON.stringify(fields)) },
      client: { invoke: (address, { fields }) => this.answer(address, fields) },
      committed: this.committed,
      node: this.node,
      applied: () => this.applied,
    })
    this.commit(9)
  }

  commit(offset: number): void {
    this.committed.committed('g', 'orders', 0, offset)
    this.handover.scheduleHandover()
  }

  /** A master is heard, in a new term. */
  follow(leader: string): void {
    Object.assign(this.node, { leader, leaderAddress: `${leader}:10911`, term: this.node.term + 1 })
  }

  /** Takes what was told during this time. */
  async toldWithin(ms: number): Promise<string[]> {
    await this.clock.advanceAsync(ms)
    return this.told.splice(0)
  }

  private answer(address: string, fields?: ReadonlyMap<string, string>): Promise<Response> {
    if (this.isAway) return Promise.reject(new ApogeeError(RemotingError.CONNECT_FAILED, 'away'))
    this.told.push(`${address} ${fields?.get('commitOffset')}`)
    return Promise.resolve({ code: 0, remark: null } as Response)
  }
}

test('an offset waits for a master, and until this broker knows all that the master has reset', async () => {
  const bench = new Bench()
  deepEqual(await bench.toldWithin(60_000), [])
  bench.follow('n1')
  bench.applied = 99
  deepEqual(await bench.toldWithin(10_000), [])
  bench.node.heardCommit = 200
  bench.applied = 100
  deepEqual(await bench.toldWithin(1000), ['n1:10911 9'])
})

test('an offset waits for what the master committed during a cut, though its first message is an old one', async () => {
  const bench = new Bench()
  bench.applied = 100
  bench.follow('n1')
  deepEqual(await bench.toldWithin(300), [])
  bench.node.heardCommit = 200
  deepEqual(await bench.toldWithin(3000), [])
  bench.applied = 200
  deepEqual(await bench.toldWithin(1000), ['n1:10911 9'])
})

test('an offset that a master has taken is told to the next one, unless the log has it by then', async () => {
  const bench = new Bench()
  bench.applied = 100
  bench.follow('n1')
  deepEqual(await bench.toldWithin(3000), ['n1:10911 9'])
  equal(bench.committed.size, 1)
  bench.follow('n2')
  bench.isAway = true
  deepEqual(await bench.toldWithin(3000), [])
  bench.isAway = false
  deepEqual(await bench.toldWithin(1000), ['n2:10911 9'])
  // The master did not write this offset to the log, so the group does not need it.
  deepEqual(await bench.toldWithin(10_000), [])
  equal(bench.committed.size, 0)
  // Nothing is left to hand over, so there is no timer either.
  equal(bench.clock.timers, 0)
})

test('the log names each master once that takes offsets, however often consumers commit here', async () => {
  const bench = new Bench()
  bench.applied = 100
  for (const master of ['n1', 'n2']) {
    bench.follow(master)
    for (let offset = 10; offset < 20; offset++) {
      bench.commit(offset)
      await bench.toldWithin(1000)
    }
  }
  deepEqual(
    bench.logged,
    ['n1', 'n2'].map((master) =>
      JSON.stringify({ event: 'raft_offsets_handed_over', master: `${master}:10911`, count: 1 }),
    ),
  )
})
