import { deepEqual, equal, match, ok, throws } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { affectedSuites, changedPaths } from './ci/affected.ts'
import { readOptions } from './ci/options.ts'
import { isResumable, PassedSections } from './ci/passed.ts'
import { excerpt, verdictOf } from './ci/report.ts'
import { schedule } from './ci/schedule.ts'
import { affectedSections, environmentOf, sectionsOf } from './ci/sections.ts'
import { contains, testsUsing } from './test/imports.ts'
import { filesOf, RUNS, type Run, variablesOf } from './test/runs.ts'
import { SUITES, type Suite } from './test/suites.ts'

const suiteNamed = (name: string): Suite => SUITES.find((suite) => suite.name === name)!
const FILES = new Map(RUNS.map((run) => [run, SUITES.flatMap((suite) => filesOf(suite, run))]))
const allFiles = (run: Run): string[] => FILES.get(run)!

test('the regression run includes every test file', () => {
  // The suite `package` copies this project, and runs its tests there.
  const exclude = ['**/node_modules', 'dist', 'e2e/package/project']
  const included = new Set(allFiles('full'))
  const forgotten = globSync('**/*.test.ts', { exclude }).filter((file) => !included.has(file))
  deepEqual(forgotten, [])
})

test('every file runs once in the release run, or with all its cases in the compatibility run', () => {
  const release = allFiles('release')
  const compatibility = allFiles('compatibility')
  deepEqual(new Set([...release, ...compatibility]), new Set(allFiles('full')))
  const endToEnd = SUITES.filter(({ kind }) => kind === 'e2e').flatMap((one) =>
    filesOf(one, 'release'),
  )
  equal(new Set(endToEnd).size, endToEnd.length)
  for (const suite of SUITES) {
    deepEqual(variablesOf(suite, 'compatibility'), variablesOf(suite, 'full'))
    const { APOGEE_RELEASE, ...others } = variablesOf(suite, 'release')
    deepEqual(others, variablesOf(suite, 'full'))
    equal(APOGEE_RELEASE, suite.kind === 'e2e' ? '1' : undefined)
    if (suite.kind !== 'e2e') continue
    for (const file of testsUsing(suite.files(), /isReleaseRun|APOGEE_RELEASE/)) {
      ok(release.includes(file) && compatibility.includes(file), file)
    }
  }
})

test('the release run includes the gate, the history explorer and the long forms of the simulators', () => {
  const release = new Set(allFiles('release'))
  const long = SUITES.filter(({ kind }) => kind === 'long').flatMap(({ files }) => files())
  deepEqual(
    [...allFiles('gate'), ...long].filter((file) => !release.has(file)),
    [],
  )
  ok(sectionsOf('release', 1).some(({ name }) => name === 'histories'))
})

test('a file that names an Apache server, an old client or an earlier release is in the compatibility run', () => {
  const words = /\b(?:startApache\w*|sourceTreeOf|last4|java4)\b/
  const compatibility = allFiles('compatibility')
  const others = allFiles('release').filter((file) => !compatibility.includes(file))
  deepEqual(
    others.filter((file) => file.startsWith('e2e/') && contains(file, words)),
    [],
  )
})

test('the long runs are resumable', () => {
  deepEqual(RUNS.filter(isResumable), ['release', 'compatibility', 'full'])
  throws(() => readOptions(['--full'], { APOGEE_RELEASE: '1' }), /APOGEE_RELEASE must not be set/)
})

test('every suite has an npm script', () => {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as {
    scripts: Record<string, string>
  }
  for (const { name } of SUITES.slice(1)) {
    equal(scripts[`test:${name}`], `node scripts/test.ts --suite ${name}`)
  }
})

test('npm test includes every package, and the gate includes every unit test', () => {
  const quick = filesOf(suiteNamed('test'), 'gate')
  for (const folder of globSync('packages/*')) {
    ok(
      quick.some((file) => file.startsWith(`${folder}/`)),
      folder,
    )
  }
  const gate = new Set(allFiles('gate'))
  const forgotten = globSync('packages/*/src/**/*.test.ts').filter((file) => !gate.has(file))
  deepEqual(forgotten, [])
})

test('only the timing run enables bounds, and it selects the files that have them', () => {
  const interop = suiteNamed('interop')
  deepEqual(variablesOf(interop, 'gate'), {})
  deepEqual(variablesOf(interop, 'full'), { APOGEE_FULL: '1' })
  deepEqual(variablesOf(interop, 'timing'), { APOGEE_FULL: '1', APOGEE_TIMING: '1' })
  const files = allFiles('timing')
  ok(files.includes('e2e/cluster/planned-stop.test.ts'))
  ok(files.includes('e2e/interop/java.test.ts'), 'its bounds are in the scenarios that it imports')
  ok(!files.includes('e2e/transport/proto-tables.test.ts'))
  equal(readOptions(['--timing'], {}).jobs, 1)
})

test('only the end-to-end suites run the built program', (t) => {
  t.mock.property(process, 'env', {})
  const sections = sectionsOf('gate', 1)
  const fromSources = sections.filter((one) => environmentOf(one)['APOGEE_BIN'] === undefined)
  deepEqual(
    fromSources.map(({ name }) => name),
    ['check', 'test', 'slow', 'simulator'],
  )
})

test('only the exploration run uses new seeds', () => {
  const hasNewSeeds = (run: Run): boolean => {
    return sectionsOf(run, 1).some(({ name }) => name === 'new-seeds')
  }
  deepEqual((['gate', 'full', 'timing', 'explore'] as const).filter(hasNewSeeds), ['explore'])
  ok(allFiles('explore').includes('e2e/kill/kill.test.ts'))
  throws(() => readOptions([], { APOGEE_SEED: '7' }), /APOGEE_SEED must not be set/)
  throws(() => readOptions(['--full'], { APOGEE_SEED: '7' }), /APOGEE_SEED must not be set/)
  equal(readOptions(['--explore'], { APOGEE_SEED: '7' }).run, 'explore')
})

for (const [line, error] of [
  ['--full --timing', /--full cannot be used with --timing/],
  ['--release --compatibility', /--release cannot be used with --compatibility/],
  ['--timing --again', /--again requires --full, --release or --compatibility/],
  ['--again', /--again requires --full/],
  ['--full --minutes 5', /--minutes requires --explore/],
  ['--timing --jobs 2', /--jobs cannot be used with --timing/],
  ['--jobs 0', /--jobs must be a positive integer, but is "0"/],
  ['--since main cli', /--since cannot be used with section names/],
  ['--ful', /Unknown option '--ful'/],
] as const) {
  test(`.ci/run rejects ${line}`, () => throws(() => readOptions(line.split(' '), {}), error))
}

for (const [path, expected] of [
  ['bench/main.ts', []],
  ['site/.vitepress/config.ts', ['site']],
  ['sim/run.ts', ['simulator', 'real-time']],
  ['deploy/helm/apogee/values.yaml', ['cli', 'kubernetes', 'monitoring', 'package']],
  ['e2e/transport/h2spec/go.mod', ['transport']],
] as const) {
  test(`a change of ${path} selects the unit tests and [${expected.join(', ')}]`, () => {
    deepEqual(affectedSuites([path]), new Set(['test', 'slow', ...expected]))
  })
}

test('a change of the broker, a client driver or an unknown file selects every suite', () => {
  for (const path of ['packages/broker/src/broker.ts', 'e2e/java/pom.xml', 'new-file']) {
    equal(affectedSuites([path]).size, SUITES.length, path)
  }
})

for (const [name, selected, omitted] of [
  ['raft', ['simulator', 'cluster', 'integrity', 'combinations', 'recipes'], ['kill', 'transport']],
  ['console', ['browser', 'cli', 'package'], ['kill', 'combinations']],
  ['admin', ['browser', 'cli', 'migration', 'simulator'], ['transport']],
  ['client', ['client', 'interop', 'cluster', 'simulator'], ['transport']],
] as const) {
  test(`a change of the package ${name} selects only the suites that use it`, () => {
    const affected = affectedSuites([`packages/${name}/src/new-file.ts`])
    deepEqual(
      [...selected, ...omitted].filter((suite) => affected.has(suite)),
      selected,
    )
  })
}

test('servers depend on the packages that --since treats as optional only through Raft replication', () => {
  const users = globSync('packages/*/src/**/*.ts').filter((file) => {
    if (/^packages\/(?:apogee|admin|console|ha\/src\/raft)\/|test/.test(file)) return false
    return contains(file, /^import (?!type)[^']*'@apogee\/(?:raft|console|admin|client)/m)
  })
  deepEqual(users, [])
})

test('--explore --since tries new seeds only if the simulators are affected', () => {
  const triesNewSeeds = (suites: string[]): boolean => {
    const sections = affectedSections(sectionsOf('explore', 1), new Set(suites))
    return sections.some(({ name }) => name === 'new-seeds')
  }
  deepEqual([triesNewSeeds(['test', 'simulator']), triesNewSeeds(['test'])], [true, false])
})

test('--since rejects an unknown commit', () => {
  throws(() => changedPaths('no-such-commit'), /--since: /)
})

function repository(t: TestContext): { root: string; commit: () => void } {
  const root = mkdtempSync(join(tmpdir(), 'apogee-ci-'))
  t.after(() => rmSync(root, { recursive: true }))
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.com']
  const git = (...args: string[]): void => {
    execFileSync('git', [...identity, '-c', 'commit.gpgSign=false', ...args], { cwd: root })
  }
  const commit = (): void => {
    git('add', '.')
    git('commit', '--quiet', '--message=change')
  }
  git('init', '--quiet')
  writeFileSync(join(root, '.gitignore'), '.cache\n')
  commit()
  return { root, commit }
}

test('a passed section is remembered only for its commit and run, until it fails there', (t) => {
  const { commit, root } = repository(t)
  new PassedSections(root, 'full').add('cli')
  new PassedSections(root, 'full').add('kill')
  new PassedSections(root, 'full').remove('kill')
  equal(new PassedSections(root, 'full').has('cli'), true)
  equal(new PassedSections(root, 'full').has('kill'), false)
  equal(new PassedSections(root, 'compatibility').has('cli'), false)
  writeFileSync(join(root, 'file'), '')
  equal(new PassedSections(root, 'full').has('cli'), false)
  commit()
  equal(new PassedSections(root, 'full').has('cli'), false)
})

test('the last line of a long run says whether all its sections have passed on the commit', (t) => {
  const { root } = repository(t)
  const all = [{ name: 'cli' }, { name: 'kill' }]
  const verdict = (): string => verdictOf('release', all, new PassedSections(root, 'release'))
  new PassedSections(root, 'release').add('cli')
  match(verdict(), /^The release run is incomplete on \w{8}\. Not passed: kill$/)
  new PassedSections(root, 'release').add('kill')
  match(verdict(), /^All sections of the release run have passed on \w{8}\.$/)
  writeFileSync(join(root, 'file'), '')
  match(verdict(), /not recorded: the files are not committed/)
})

test('a section is not recorded if the files changed while it ran', (t) => {
  const { root } = repository(t)
  const passed = new PassedSections(root, 'full')
  writeFileSync(join(root, 'file'), '')
  passed.add('cli')
  rmSync(join(root, 'file'))
  equal(new PassedSections(root, 'full').has('cli'), false)
})

for (const [jobs, expected] of [
  [1, ['exclusive', 'a', 'background', 'b', 'c']],
  [2, ['background exclusive', 'a b', 'c']],
] as const) {
  test(`with ${jobs} jobs, sections run in the batches ${expected.join(', ')}`, async () => {
    const sections = ['a', 'background', 'b', 'exclusive', 'c'].map((name) => {
      return { name, isBackground: name === 'background', isExclusive: name === 'exclusive' }
    })
    const running = new Map<string, () => void>()
    const done = schedule(sections, jobs, ({ name }) => {
      return new Promise((resolve) => running.set(name, resolve))
    })
    const batches: string[] = []
    while (running.size > 0) {
      batches.push([...running.keys()].join(' '))
      for (const finish of running.values()) finish()
      running.clear()
      await new Promise(setImmediate)
    }
    await done
    deepEqual(batches, expected)
  })
}

test('the summary repeats the failing tests without the stack frames of Node', () => {
  const output = '✔ one\n✖ failing tests:\n✖ two\n  at own.ts:1\n  at run (node:internal/test)\n'
  equal(excerpt(output), '✖ failing tests:\n✖ two\n  at own.ts:1')
  match(excerpt(`${'line\n'.repeat(99)}last\n`), /^(?:line\n){29}last$/)
})
