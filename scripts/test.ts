// Runs one suite of test/suites.ts: `npm test` and `npm run test:NAME`.
//
//   PATTERN...    only these files, including their `[full]` tests
//   --suite NAME  the default is `test`
//   --run KIND    gate, release, compatibility, full, timing or explore; by default gate for unit tests, otherwise full
//   --verbose     list every test of `npm test`, not only the failures; the other suites always do
//   --times       list the time of every unit test file, not only of the most expensive ones
//   --coverage    run `test` and `slow`, and report the lines that ran, also in coverage/lcov.info
import { spawnSync } from 'node:child_process'
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { isFullRun } from '@apogee/base/testing'
import { mustRun } from './test/must-run.ts'
import { filesOf, RUNS, type Run, variablesOf } from './test/runs.ts'
import { groupFiles, writeModules } from './test/shared-processes.ts'
import { SUITES, type Suite } from './test/suites.ts'
import type { FileTime } from './test/times.ts'

const CACHE = resolve('node_modules/.cache')
const QUIET_REPORTER = new URL('./test/quiet-reporter.ts', import.meta.url).href
const TIME_PROCESS = new URL('./test/time-process.ts', import.meta.url).href
const TIMES_SHOWN = 5

const { positionals: patterns, values: options } = parseArgs({
  allowPositionals: true,
  options: {
    suite: { type: 'string', default: 'test' },
    run: { type: 'string' },
    verbose: { type: 'boolean', default: false },
    times: { type: 'boolean', default: false },
    coverage: { type: 'boolean', default: false },
  },
})

function chosenRun(suite: Suite): Run {
  if (options.run === undefined) return suite.kind === 'unit' && !isFullRun() ? 'gate' : 'full'
  const run = RUNS.find((one) => one === options.run)
  if (run === undefined) throw new Error(`--run must be one of ${RUNS.join(', ')}`)
  return run
}

function chosenFiles(suite: Suite, run: Run): string[] {
  if (patterns.length > 0) return globSync(patterns).sort()
  const suites = options.coverage ? SUITES.filter(({ kind }) => kind === 'unit') : [suite]
  return suites.flatMap((one) => filesOf(one, run))
}

function cacheVariables(suite: Suite): Record<string, string> {
  // V8 counts less precisely in code that comes from the cache.
  if (options.coverage) return { NODE_DISABLE_COMPILE_CACHE: '1' }
  // This suite runs programs as users do.
  if (suite.name === 'package') return {}
  return { NODE_COMPILE_CACHE: join(CACHE, 'apogee') }
}

/** Returns the flags that make Node report the coverage of the product's source. There is no threshold. */
function coverageFlags(): string[] {
  mkdirSync('coverage', { recursive: true })
  return [
    '--experimental-test-coverage',
    '--test-coverage-include=packages/*/src/**/*.ts',
    '--test-coverage-exclude=**/{*.test,*.fixture,test-*}.ts',
    '--test-coverage-exclude=**/{simulator,testing}/**',
    '--test-reporter-destination=stdout',
    '--test-reporter=lcov',
    '--test-reporter-destination=coverage/lcov.info',
  ]
}

function printTimes(timesFile: string, listsAll: boolean): void {
  if (!existsSync(timesFile)) return
  const lines = readFileSync(timesFile, 'utf8').trimEnd().split('\n')
  const times = lines.map((line) => JSON.parse(line) as FileTime)
  times.sort((a, b) => b.cpuMs - a.cpuMs)
  const seconds = (ms: number): string => (ms / 1000).toFixed(2).padStart(7)
  console.log('\n  CPU s  wall s')
  for (const { cpuMs, file, wallMs } of listsAll ? times : times.slice(0, TIMES_SHOWN)) {
    console.log(`${seconds(cpuMs)} ${seconds(wallMs)}  ${file}`)
  }
}

const suite = SUITES.find(({ name }) => name === options.suite)
if (suite === undefined) throw new Error(`no suite is named ${options.suite}`)
const run = chosenRun(suite)
const files = chosenFiles(suite, run)
if (files.length === 0) throw new Error(`no test files in ${patterns.join(' or ') || suite.name}`)

const env: NodeJS.ProcessEnv = {
  ...cacheVariables(suite),
  ...variablesOf(suite, run),
  ...process.env,
}
if (suite.tools !== undefined) mustRun(['sh', 'e2e/install-tools.sh', ...suite.tools], env)
if (suite.build !== undefined && run !== 'gate') {
  mustRun([process.execPath, join(import.meta.dirname, 'test', suite.build)], env)
}

const cores = availableParallelism()
// One process more than there are cores, because some tests mostly wait.
const concurrency = run === 'timing' ? 1 : (suite.concurrency ?? cores + 1)
const reporter = suite.name === 'test' && !options.verbose ? QUIET_REPORTER : 'spec'
const flags = ['--test', `--test-reporter=${reporter}`, `--test-concurrency=${concurrency}`]
if (suite.isOneProcess === true) flags.push('--test-isolation=none')
if (options.coverage) flags.push(...coverageFlags())
if (suite.kind === 'unit' && run === 'gate' && patterns.length === 0) {
  flags.push('--test-skip-pattern=\\[full\\]$')
}

mkdirSync(CACHE, { recursive: true })
const folder = mkdtempSync(join(CACHE, 'apogee-tests-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
const timesFile = join(folder, 'times.jsonl')
const groups = suite.kind === 'unit' ? groupFiles(files, cores) : files.map((file) => [file])
const entries = suite.kind === 'e2e' ? files : writeModules(groups, folder, timesFile)
if (suite.kind === 'e2e') {
  flags.push(`--import=${TIME_PROCESS}`)
  env['APOGEE_TIMES_FILE'] = timesFile
}
const { status } = spawnSync(process.execPath, [...flags, ...entries], { stdio: 'inherit', env })
printTimes(timesFile, options.times || suite.kind !== 'unit')
process.exitCode = status ?? 1
