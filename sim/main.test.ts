import { deepEqual, equal, match, ok, throws } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { describeFailure, type HuntOptions, hunt, shrink } from './hunt.ts'
import { type Command, parseCommand } from './options.ts'
import type { Job } from './simulators.ts'

const MAIN = fileURLToPath(new URL('./main.ts', import.meta.url))
const NEW_SEED = 777

const parse = (line: string): Command => parseCommand(line.match(/\S+/g) ?? [], NEW_SEED)

function huntsOf(line: string): HuntOptions[] {
  const command = parse(line)
  ok(command.kind === 'hunt')
  return command.hunts
}

function run(line: string): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, [MAIN, ...line.split(' ')], { encoding: 'utf8' })
}

test('runs 100 seeds of the cluster simulator by default', () => {
  deepEqual(huntsOf(''), [{ simulator: 'cluster', firstSeed: 1, seeds: 100 }])
})

test('--seed with --seeds or --minutes is the first seed', () => {
  deepEqual(huntsOf('groups --seed 5 --seeds 2'), [{ simulator: 'groups', firstSeed: 5, seeds: 2 }])
  equal(huntsOf('--seed 5 --minutes 1')[0]!.firstSeed, 5)
})

test('--seed alone replays', () => {
  const job = { simulator: 'cluster:witness', seed: 5, only: [0, 2] }
  const expected = { kind: 'replay', job, bug: undefined, isQuiet: false }
  deepEqual(parse('cluster:witness --seed 5 --only 0,2'), expected)
  deepEqual(parse('cluster:witness --seed 5 --only none'), {
    ...expected,
    job: { ...job, only: [] },
  })
})

test('--bug selects its simulator unless one is named', () => {
  equal(huntsOf('--bug dedup-no-load')[0]!.simulator, 'dedup')
  equal(huntsOf('groups --bug dedup-no-load')[0]!.simulator, 'groups')
})

test('"all" divides the time, and starts at a new seed', () => {
  const hunts = huntsOf('all --minutes 2')
  equal(Math.round(hunts.reduce((sum, { durationMs }) => sum + durationMs!, 0)), 120_000)
  ok(hunts.every(({ firstSeed }) => firstSeed === NEW_SEED))
  for (const name of [
    'cluster',
    'cluster:witness',
    'groups',
    'failover',
    'dedup',
    'combinations',
    'raft',
    'replication',
  ])
    ok(
      hunts.some(({ simulator }) => simulator === name),
      name,
    )
})

test('rejects invalid arguments', () => {
  const errors = {
    nothing: /unknown simulator "nothing"/,
    'groups dedup': /expected one simulator/,
    '--seed 1.5': /--seed must be an integer/,
    '--seeds 0': /--seeds must be an integer of at least 1/,
    '--minutes soon': /--minutes must be a number/,
    '--seeds 1 --minutes 1': /cannot be used together/,
    'all --seed 1': /one simulator/,
    '--only 1': /need --seed/,
    '--seed 1 --only 1-2': /--only must be/,
    'raft --seed 1 --only 1': /does not support --only/,
    '--bug nothing': /unknown bug "nothing"/,
    '--bug all --seeds 1': /no other arguments/,
    '--nothing': /Unknown option/,
  }
  for (const [line, error] of Object.entries(errors)) throws(() => parse(line), error, line)
})

test('a failure is shrunk to the faults that violate the same rule', async () => {
  const result = ({ only = [0, 1, 2, 3, 4], seed }: Job) => {
    const rule = only.includes(1) && only.includes(3) ? 'lost' : 'other'
    const parts = only.map((index) => `fault ${index}`)
    return {
      breach: seed < 7 ? null : `${rule}: m1`,
      hash: '',
      counts: { sent: 2 },
      settings: '',
      parts,
    }
  }
  const pool = { size: 2, run: (job: Job) => Promise.resolve(result(job)) }
  const { counts, failure, seeds } = await hunt(pool, {
    simulator: 'dedup',
    firstSeed: 1,
    seeds: 50,
  })
  deepEqual({ counts, seeds }, { counts: { sent: 16 }, seeds: 8 })
  deepEqual(describeFailure(await shrink(pool, failure!)).split('\n'), [
    'dedup seed 7 failed: lost: m1',
    '  fault 1',
    '  fault 3',
    'Replay: npm run sim -- dedup --seed 7 --only 1,3',
    "Add 7 to the list 'dedup' in sim/regression-seeds.ts",
  ])
})

test('exits with 0 on success, and with 2 on invalid arguments', () => {
  equal(run('raft --seed 1 --quiet').status, 0)
  const { status, stderr } = run('--seeds 0')
  equal(status, 2)
  match(stderr, /^--seeds must be/)
})

test('"all" continues after a failure, and exits with 1 [full]', () => {
  const { status, stdout } = run('all --seeds 1 --bug refusal-counts-as-a-vote')
  match(stdout, /^Replay: npm run sim -- \S+ --seed 1 .*--bug refusal-counts-as-a-vote$/m)
  match(stdout, /^replication:stores: 1 seeds/m)
  equal(status, 1)
})
