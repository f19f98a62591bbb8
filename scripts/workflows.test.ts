// Compares what each job of the workflows installs with what its suites need. A GitHub runner is not root, but has sudo.
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { contains, filesUsedBy } from './test/imports.ts'
import { filesOf, type Run } from './test/runs.ts'
import { SUITES, type Suite } from './test/suites.ts'

interface Step {
  readonly if?: string
  readonly uses?: string
  readonly run?: string
}

type Jobs = Record<string, { steps: Step[] }>

const JOBS: Jobs = Object.assign(
  {},
  ...globSync('.github/workflows/*.yml').map(
    (file) => (parse(readFileSync(file, 'utf8')) as { jobs: Jobs }).jobs,
  ),
)
/** The runs whose suites each job starts. */
const RUNS_OF_JOB: Record<string, readonly Run[]> = {
  section: ['gate', 'release', 'compatibility'],
  explore: ['explore'],
}
/** The actions that install a tool, each with a pattern that matches source code that needs the tool. */
const ACTIONS: Record<string, RegExp> = {
  'actions/setup-node': /node:test/,
  'actions/setup-java': /command: '(?:java|javac|mvn)'/,
  'actions/setup-go': /command: 'go'/,
  'mamba-org/setup-micromamba': /(?<!function )\bcondaProgram\(/,
}
/** Matches the programs that a source file starts. mqadmin's subcommands contain capitals, and so do not match. */
const PROGRAM = /(?:command: |(?:spawn|spawnSync|execFileSync)\()'([a-z][a-z\d.+-]*)'/g
/** Programs that the runner's image has, that `.ci/run` or an action installs, and subcommands of `apogee`. */
const PRESENT =
  `sh bash cp git tar timeout umount unshare nsenter prlimit perl openssl ip gcc cargo python3 npm npx
  java javac mvn go micromamba add set start namesrv producer`.split(/\s+/)

/** Understands only the conditions that the workflows use, so that a new kind fails here. */
function applies(step: Step, section: string): boolean {
  if (step.if === undefined) return true
  const list = /^\$\{\{ contains\(fromJSON\('(.*)'\), matrix\.section\) \}\}$/.exec(step.if)
  ok(list !== null, `unknown condition: ${step.if}`)
  return (JSON.parse(list[1]!) as string[]).includes(section)
}

function lacking(steps: readonly Step[], suite: Suite, run: Run): string[] {
  const tests = filesOf(suite, run)
  const files = [...filesUsedBy(tests)].filter((file) => file !== 'scripts/workflows.test.ts')
  const before = steps.slice(
    0,
    steps.findIndex((step) => step.run?.startsWith('.ci/run')),
  )
  const used = before.filter((step) => applies(step, suite.name)).map(({ uses }) => uses ?? '')
  const actions = Object.entries(ACTIONS)
    .filter(([action]) => !used.some((one) => one.startsWith(`${action}@`)))
    .filter(([, need]) => files.some((file) => contains(file, need)))
  if (suite.kind !== 'e2e') return actions.map(([action]) => action)
  const tools = (suite.tools ?? []).map((tool) => tool.split('=')[0])
  const programs = files.flatMap((file) => {
    const text = readFileSync(file, 'utf8')
    const isInstalled = (name: string): boolean =>
      new RegExp(`install-tools\\.sh'\\), '${name}'|tools = \\[.*'${name}'`).test(text)
    const names = [...text.matchAll(PROGRAM)].map((found) => found[1]!)
    return names.filter((name) => ![...PRESENT, ...tools].includes(name) && !isInstalled(name))
  })
  return [...actions.map(([action]) => action), ...new Set(programs)]
}

test('every job that runs suites is known', () => {
  const running = Object.keys(JOBS).filter((name) =>
    JOBS[name]!.steps.some(({ run }) => /^\.ci\/run|npm run test:/m.test(run ?? '')),
  )
  deepEqual(running, Object.keys(RUNS_OF_JOB))
})

for (const [job, runs] of Object.entries(RUNS_OF_JOB)) {
  test(`the job ${job} installs what each of its suites needs`, () => {
    const problems = runs.flatMap((run) =>
      SUITES.flatMap((suite) =>
        lacking(JOBS[job]!.steps, suite, run).map((tool) => `${suite.name} (${run}) lacks ${tool}`),
      ),
    )
    deepEqual(problems, [])
  })
}

test('a suite that mounts, traces or makes namespaces asks for root', () => {
  const privileged = /(?:command: |\()'(?:mount|umount|nsenter|unshare|podman)'|'netns'/
  const suites = SUITES.filter(({ kind, needsRoot }) => kind === 'e2e' && needsRoot !== true)
  const files = [...filesUsedBy(suites.flatMap(({ files }) => files()))]
  deepEqual(
    files.filter((file) => contains(file, privileged)),
    [],
  )
})

test('without root, the installer of Debian packages uses sudo under .ci/run, and only there', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'workflows-'))
  t.after(() => rmSync(folder, { recursive: true }))
  for (const [name, text] of Object.entries({ id: 'echo 1001', sudo: 'echo sudo "$@"' }))
    writeFileSync(join(folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 })
  const install = (CI: string): ReturnType<typeof spawnSync> =>
    spawnSync('/bin/sh', ['e2e/install-tools.sh', 'absent-tool=package'], {
      env: { PATH: folder, CI },
    })
  match(readFileSync('.ci/run', 'utf8'), /^export CI=true/m)
  equal(String(install('true').stdout), 'sudo -n -E sh e2e/install-tools.sh absent-tool=package\n')
  const refused = install('')
  equal(refused.status, 1)
  doesNotMatch(String(refused.stdout), /sudo/)
})
