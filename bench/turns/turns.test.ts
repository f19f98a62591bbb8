import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { Samples } from '../report/result.ts'
import { type Contender, compareInTurns, type Host } from './turns.ts'

const TIMING = {
  folder: 'stores',
  rounds: 5,
  seconds: 2,
  turnSeconds: 0.25,
  turnWarmupSeconds: 2,
  jvmWarmupSeconds: 60,
}

/** A host that runs at half speed for two of every four seconds. */
class UnevenHost implements Host {
  readonly resumed = new Set<string>()
  readonly primed: number[] = []
  dirtyTurns = 0
  private isDirty = false
  private readonly compiled: number[] = []
  private now = 0

  compilerSeconds = (pid: number): number => this.compiled[pid]!
  freeGiB = (): number => 100 - this.now
  sync = (): void => {
    equal(this.resumed.size, 0)
    this.isDirty = false
  }
  beforeTurn = (writtenGiB: number): void => {
    equal(this.resumed.size, 0)
    if (this.isDirty) this.dirtyTurns++
    this.primed.push(writtenGiB)
  }

  /** Returns a server that reaches `rate` after `compileSeconds` of load. */
  server(name: string, rate: number, compileSeconds = 0): Contender {
    const pid = this.compiled.push(0) - 1
    let [sent, spent] = [0, 0]
    return {
      name,
      prepare: () => Promise.resolve([pid]),
      turn: (seconds) => {
        deepEqual([...this.resumed], [name])
        const isCold = this.compiled[pid]! < compileSeconds
        if (isCold) this.compiled[pid]! += seconds
        sent += seconds * rate * (this.now % 4 < 2 ? 1 : 0.5) * (isCold ? 0.1 : 1)
        spent += seconds
        this.now += seconds
        this.isDirty = true
        return Promise.resolve()
      },
      report: () => {
        const perSecond = sent / spent
        sent = spent = 0
        return Promise.resolve({ perSecond })
      },
      suspend: () => void this.resumed.delete(name),
      resume: () => void this.resumed.add(name),
    }
  }
}

async function compare(compileSeconds: number, timing = TIMING): Promise<Samples> {
  const [host, samples] = [new UnevenHost(), new Samples()]
  const servers = [host.server('a', 300), host.server('b', 100, compileSeconds)]
  await compareInTurns(servers, '1x64', timing, samples, host)
  return samples
}

function ratio(samples: Samples): number {
  return samples.median('a', '1x64', 'perSecond')! / samples.median('b', '1x64', 'perSecond')!
}

test('short turns give the true ratio on a host whose speed changes', async () => {
  equal(ratio(await compare(0)), 3)
  equal(ratio(await compare(0, { ...TIMING, turnSeconds: 2 })), 6)
})

test('the warm-up continues until the compiler is idle, and is not measured', async () => {
  const samples = await compare(30, { ...TIMING, rounds: 1 })
  equal(ratio(samples), 3)
  equal(samples.median('a', '1x64 warm-up', 'seconds'), 2)
  equal(samples.median('b', '1x64 warm-up', 'seconds'), 32)
})

test('the warm-up ends at its limit, and records that the compiler was still busy', async () => {
  const samples = await compare(1000)
  equal(samples.median('b', '1x64 warm-up', 'seconds'), 60)
  equal(samples.median('b', '1x64 warm-up', 'compilerCores'), 1)
})

test('an extra first round is discarded, and each turn gets page cache for twice its writes', async () => {
  const [host, samples] = [new UnevenHost(), new Samples()]
  const timing = { ...TIMING, rounds: 2, turnSeconds: 2 }
  await compareInTurns([host.server('a', 1)], '1x64', timing, samples, host)
  deepEqual(host.primed, [4, 4, 4])
  equal(samples.all.filter(({ shape }) => shape === '1x64').length, 2)
})

test('with syncsEveryTurn, no turn inherits dirty pages', async () => {
  for (const syncsEveryTurn of [false, true]) {
    const host = new UnevenHost()
    const servers = [host.server('a', 1), host.server('b', 1)]
    await compareInTurns(servers, '1x64', { ...TIMING, syncsEveryTurn }, new Samples(), host)
    equal(host.dirtyTurns === 0, syncsEveryTurn)
  }
})

test('a comparison fails before it fills the disk', async () => {
  await rejects(compare(0, { ...TIMING, rounds: 100 }), /stores has less than 5 GiB free/)
})

test('a failed turn leaves no server suspended', async () => {
  const host = new UnevenHost()
  const failing = { ...host.server('b', 1), turn: () => Promise.reject(new Error('closed')) }
  const servers = [host.server('a', 1), failing]
  await rejects(compareInTurns(servers, '1x64', TIMING, new Samples(), host), /closed/)
  ok(host.resumed.has('a') && host.resumed.has('b'))
})
