// `npm run bench:publish` measures every published scenario on the current commit, and generates the published figures.
//   SCENARIO ...  measures these again, even if this commit already has results for them
//   --pages       only generates the figures from bench/results
//   --check       only verifies that bench/results is one run, and that the figures match it
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual, parseArgs } from 'node:util'
import { freeGiB, machineFacts } from './measure/machine.ts'
import { outdatedPages } from './publishing/pages.ts'
import { argumentsOf, PUBLISHED } from './publishing/plan.ts'
import { problemsOf, readResults } from './publishing/results.ts'

const ROOT = join(import.meta.dirname, '..')
const RESULTS = join(ROOT, 'bench', 'results')
const WORK = join(ROOT, '.cache', 'bench-publish')
const STORES = join(WORK, 'stores')
/** `batches` writes the most. */
const FREE_GIB_MIN = 50
const SCENARIO_TIMEOUT_MS = 20 * 60_000

function fail(...lines: readonly string[]): never {
  console.error(lines.join('\n'))
  process.exit(1)
}

/** Returns the current commit. Exits if the working tree differs from it. */
function cleanCommit(): string {
  const git = (...args: string[]): string =>
    execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).trimEnd()
  const changes = git('status', '--porcelain')
  if (changes !== '')
    fail('Results must come from a commit. Commit or discard these changes:', changes)
  return git('rev-parse', 'HEAD')
}

function measure(scenario: string, folder: string): void {
  rmSync(STORES, { recursive: true, force: true })
  if (freeGiB(WORK) < FREE_GIB_MIN) fail(`${WORK} needs ${FREE_GIB_MIN} GiB of free space.`)
  const startedMs = performance.now()
  const args = ['bench/main.ts', ...argumentsOf(scenario), '--folder', STORES, '--results', folder]
  try {
    execFileSync(process.execPath, args, {
      cwd: ROOT,
      stdio: 'inherit',
      timeout: SCENARIO_TIMEOUT_MS,
    })
  } catch (error) {
    // The other scenarios still run. The missing result fails the command at its end.
    console.error(`${scenario} failed: ${String(error)}`)
  }
  rmSync(STORES, { recursive: true, force: true })
  console.log(`  ${scenario} took ${Math.round((performance.now() - startedMs) / 1000)} s`)
}

/** Collects results outside the working tree, which therefore stays clean until the run is complete. */
function measureAll(again: readonly string[]): void {
  if (process.env['APOGEE_BIN'] !== undefined)
    fail('Unset APOGEE_BIN: results must come from this commit.')
  const unknown = again.find((name) => !PUBLISHED.includes(name))
  if (unknown !== undefined) fail(`${unknown} must be one of: ${PUBLISHED.join(', ')}`)
  const commit = cleanCommit()
  const folder = join(WORK, commit)
  mkdirSync(folder, { recursive: true })
  const machine = machineFacts(WORK)
  const done = readResults(folder).filter((one) => isDeepStrictEqual(one.machine, machine))
  for (const scenario of PUBLISHED) {
    if (done.some((one) => one.scenario === scenario) && !again.includes(scenario)) continue
    rmSync(join(folder, `${scenario}.json`), { force: true })
    measure(scenario, folder)
    if (cleanCommit() !== commit) fail('The commit changed during the run.')
  }
  requireOneRun(folder)
  rmSync(RESULTS, { recursive: true, force: true })
  cpSync(folder, RESULTS, { recursive: true })
}

function requireOneRun(folder: string): void {
  const problems = problemsOf(readResults(folder), PUBLISHED)
  if (problems.length > 0) fail(`${folder}:`, ...problems, 'Run `npm run bench:publish`.')
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    check: { type: 'boolean', default: false },
    pages: { type: 'boolean', default: false },
  },
})
if (!values.check && !values.pages) measureAll(positionals)
requireOneRun(RESULTS)
for (const [path, text] of outdatedPages(ROOT, readResults(RESULTS))) {
  if (values.check)
    fail(`${path} disagrees with bench/results. Run \`npm run bench:publish -- --pages\`.`)
  writeFileSync(join(ROOT, path), text)
  console.log(`wrote ${path}`)
}
