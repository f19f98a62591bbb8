import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { existsSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { isSufficient } from './mutate/report.ts'
import { type Outcome, runMutants } from './mutate/run-mutants.ts'
import { TARGETS } from './mutate/targets.ts'

/** Imitates the output of Stryker's instrumenter, which the CI gate does not install. */
const INSTRUMENTED = `
const switches = globalThis.__stryker__
function is(id) {
  const coverage = (switches.mutantCoverage ??= { static: {}, perTest: {} })
  const hits = switches.currentTestId ? (coverage.perTest[switches.currentTestId] ??= {}) : coverage.static
  hits[id] = 1
  return switches.activeMutant === id
}
let value = is('wrong at load') ? 0 : is('harmless at load') ? 2 : 1
export async function get() {
  if (is('spins')) for (;;);
  if (is('waits')) await new Promise(() => {})
  if (is('rejects')) void Promise.reject(new Error())
  if (is('exits')) process.exit()
  if (is('spoils')) value = 0
  return is('wrong') ? 0 : is('harmless') ? 2 : value
}`

function run(t: TestContext, check: string, ids: string[]): Promise<Map<string, Outcome>> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'apogee-mutate-')))
  t.after(() => rmSync(folder, { recursive: true }))
  const [source, tests] = [join(folder, 'source.mjs'), join(folder, 'tests.mjs')]
  writeFileSync(source, '')
  writeFileSync(
    tests,
    `import { ok } from 'node:assert'
    import { test } from 'node:test'
    import { get } from './source.mjs'
    test('the value', async () => ok(${check}))`,
  )
  return runMutants(new Map([[source, INSTRUMENTED]]), [tests], ids)
}

test('a mutant is killed if a test fails, hangs or crashes, and does not affect the next one', async (t) => {
  const expected = new Map<string, Outcome>([
    ['wrong', 'killed'],
    ['spins', 'hung'],
    ['waits', 'killed'],
    ['rejects', 'killed'],
    ['exits', 'killed'],
    ['spoils', 'killed'],
    ['harmless', 'survived'],
    ['not reached', 'survived'],
    ['wrong at load', 'killed'],
    ['harmless at load', 'survived'],
  ])
  deepEqual(await run(t, '(await get()) > 0', [...expected.keys()]), expected)
})

test('a test that fails without a mutant is an error', async (t) => {
  await rejects(run(t, 'false', ['wrong']), /"the value" fails without a mutant/)
})

test('a target needs a score of 90 %', () => {
  const dead = Array<Outcome>(8).fill('killed')
  equal(isSufficient([...dead, 'hung', 'survived']), true)
  equal(isSufficient([...dead, 'survived']), false)
  equal(isSufficient([]), false)
})

test('the files of every target exist', () => {
  for (const { sources, tests } of Object.values(TARGETS)) {
    for (const file of [...sources, ...tests])
      ok(existsSync(join(import.meta.dirname, '..', file)), file)
  }
})
