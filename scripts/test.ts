// `npm test` runs every test that needs only npm and does not take long. `npm run test:seeds` (here `--seeds`) runs the
// long form of those that have one, and the tests in e2e/seeds; `-- --simulated` runs only those with a simulated clock,
// and `-- --others` only the rest. `npm run coverage` (here `--coverage`) is `npm test` with a report of the lines that
// ran, which it also writes to coverage/lcov.info.
//
// A test whose title ends with `[full]` is slow, or needs a quiet machine. It runs with APOGEE_FULL=1, in the long form,
// and when its file is named on the command line.
//
// Starting Node and loading the product takes longer than most test files. So the files of a package share a process, in
// which each file is a suite. The compiled code is cached for the next run.
import { spawnSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isFullRun } from '@apogee/base/testing'
import { ALONE, REAL_TIME } from './test/long-tests.ts'
import { LONG_PATTERN, QUICK_PATTERNS } from './test/patterns.ts'

// By default Node runs one test process less than there are cores. On a machine with two cores that is a single one,
// although most tests only wait.
const concurrency = Math.max(2, availableParallelism() - 1)
/** A further process is worth its start for this many files. */
const GROUP_FILES = 32
/** These packages test against simulated brokers. They share processes, so that V8 optimizes the broker's code once. */
const WITH_BROKERS = /^packages\/(?:admin|broker|client|console|proxy)\//
const CACHE = resolve('node_modules/.cache')

/** Files with the same result share their processes. */
function placeOf(file: string): string {
  if (ALONE.has(file)) return file
  if (WITH_BROKERS.test(file)) return 'brokers'
  return file.split('/', file.startsWith('packages/') ? 2 : 1).join('/')
}

/** Writes one module for each process. The module loads the test files of that process. */
function writeGroups(files: readonly string[]): string[] {
  const folder = join(CACHE, `apogee-tests/${process.pid}`)
  mkdirSync(folder, { recursive: true })
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
  const places = Map.groupBy(files, placeOf)
  return [...places].flatMap(([place, members]) => {
    const count = Math.min(concurrency, Math.ceil(members.length / GROUP_FILES))
    return Array.from({ length: count }, (_, number) => {
      const suites = members
        .filter((_file, index) => index % count === number)
        .map((file) => {
          const url = pathToFileURL(resolve(file)).href
          return `describe(${JSON.stringify(file)}, () => import(${JSON.stringify(url)}))\n`
        })
      const path = join(folder, `${place.replaceAll('/', '-')}-${number + 1}.mjs`)
      writeFileSync(path, `import { describe } from 'node:test'\n${suites.join('')}`)
      return path
    })
  })
}

/** Tells whether a test file passes a `long` value to one of the helpers in packages/base/src/testing/seeds.ts. */
function hasLongForm(file: string): boolean {
  const text = readFileSync(file, 'utf8')
  return text.includes("from '@apogee/base/testing'") && /\bquick: [^}]*\blong: /.test(text)
}

function longTests(): string[] {
  return [...globSync(QUICK_PATTERNS).filter(hasLongForm), ...globSync(LONG_PATTERN)].sort()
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

const args = process.argv.slice(2)
const isLong = args[0] === '--seeds'
const hasCoverage = args.includes('--coverage')
const patterns = args.filter((one) => !one.startsWith('--'))
const isMeant = (file: string): boolean =>
  !args.includes(REAL_TIME.has(file) ? '--simulated' : '--others')
const all = isLong ? longTests().filter(isMeant) : globSync(QUICK_PATTERNS)
const files = patterns.length > 0 ? globSync(patterns) : all
if (files.length === 0) throw new Error(`no test file is ${patterns.join(' or ')}`)

const form = isLong ? { APOGEE_LONG: '1' } : {}
// V8 counts less precisely in code that comes from the cache.
const cache = hasCoverage
  ? { NODE_DISABLE_COMPILE_CACHE: '1' }
  : { NODE_COMPILE_CACHE: join(CACHE, 'apogee') }
const env = { ...cache, ...form, ...process.env }
const flags = ['--test', `--test-concurrency=${concurrency}`, '--test-reporter=spec']
if (hasCoverage) flags.push(...coverageFlags())
if (!isFullRun() && !isLong && patterns.length === 0) flags.push('--test-skip-pattern=\\[full\\]$')
const entries = isLong ? files : writeGroups(files.sort())
const { status } = spawnSync(process.execPath, [...flags, ...entries], { stdio: 'inherit', env })
process.exitCode = status ?? 1
