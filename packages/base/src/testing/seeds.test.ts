import { deepEqual, equal, match, rejects, throws } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { byForm, replayOf, runCount, runSeed, seeds } from './seeds.ts'

/** Replaces the environment until the test ends. */
function setVariables(t: TestContext, variables: Readonly<Record<string, string>>): void {
  t.mock.property(process, 'env', variables)
}

const FORMS = [
  [{}, [10, 11], 2, 'quick'],
  [{ APOGEE_SEED: '7' }, [7], 2, 'quick'],
  [{ APOGEE_LONG: '1' }, [10, 11, 12], 3, 'long'],
  [{ APOGEE_LONG: '2' }, [10, 11, 12, 13, 14, 15], 6, 'long'],
  [{ APOGEE_SEED: '0', APOGEE_LONG: '1' }, [0, 1, 2], 3, 'long'],
] as const

for (const [variables, expected, count, form] of FORMS) {
  test(`${JSON.stringify(variables)} selects the seeds ${expected.join(', ')}`, (t) => {
    setVariables(t, variables)
    const chosen = seeds({ first: 10, quick: 2, long: 3 })
    deepEqual([...chosen], expected)
    equal(chosen.isReplay, expected.length === 1)
    equal(runCount({ quick: 2, long: 3 }), count)
    equal(byForm({ quick: 'quick', long: 'long' }), form)
  })
}

for (const [variables, seed] of [
  [{}, 1],
  [{ APOGEE_FULL: '1' }, 1],
  [{ APOGEE_FULL: '1', APOGEE_SEED: '7' }, 7],
] as const) {
  test(`${JSON.stringify(variables)} gives the run the seed ${seed}`, (t) => {
    setVariables(t, variables)
    equal(runSeed(), seed)
  })
}

test('a count without a long form is multiplied too, so its replay needs the factor', (t) => {
  setVariables(t, { APOGEE_LONG: '3' })
  equal(runCount({ quick: 5 }), 15)
  equal(replayOf(9), 'APOGEE_SEED=9 APOGEE_LONG=3')
})

for (const [name, value] of [
  ['APOGEE_SEED', ''],
  ['APOGEE_SEED', '1.5'],
  ['APOGEE_SEED', '-1'],
  ['APOGEE_LONG', '0'],
  ['APOGEE_LONG', 'true'],
] as const) {
  test(`${name}="${value}" is an error`, (t) => {
    setVariables(t, { [name]: value })
    throws(() => seeds({ quick: 1 }), new RegExp(`${name} must be an integer`))
  })
}

test('the first seed that fails ends the run, and its error names it', async (t) => {
  setVariables(t, {})
  const played: number[] = []
  const run = seeds({ quick: 5 }).each((seed) => {
    played.push(seed)
    if (seed === 2) throw new Error('lost')
  })
  await rejects(run, { message: 'APOGEE_SEED=2: lost' })
  deepEqual(played, [1, 2])
})

test('in a file with one seed, only a test that fails tells how to replay it', () => {
  const program = `
    import { describe, test } from 'node:test'
    import { testSeed } from ${JSON.stringify(import.meta.resolve('./seeds.ts'))}
    testSeed(41)
    test('passes', () => {})
    describe('suite', () => { test('fails', () => { throw new Error('lost') }) })`
  const args = ['--test-reporter=tap', '--input-type=module', '--eval', program]
  const { stdout } = spawnSync(process.execPath, args, { env: {}, encoding: 'utf8' })
  match(stdout, /not ok 1 - fails.*Replay this run with APOGEE_SEED=41\n/s)
  equal(stdout.split('Replay this run').length, 2)
})
