// Selects the suites that changed files can affect. A path that no rule knows selects all of them.
import { spawnSync } from 'node:child_process'
import { globSync } from 'node:fs'
import { posix } from 'node:path'
import { contains, filesUsedBy } from '../test/imports.ts'
import { SUITES } from '../test/suites.ts'
import { UsageError } from './options.ts'

/** These also check links and layout, so every change selects them. */
const ALWAYS = ['test', 'slow']
const LONG = ['real-time', 'simulator']
/** These install or deploy the packages, which include the manual. */
const PACKAGED = [
  'package',
  'recipes',
  'frameworks',
  'junit',
  'containers',
  'kubernetes',
  'archives',
]

/** The first rule that matches a path names the suites that it affects, apart from those that import it. */
const RULES: readonly { readonly paths: readonly string[]; readonly suites: readonly string[] }[] =
  [
    { paths: ['packages/**/*.test.ts', 'packages/**/simulator/**', 'sim/**'], suites: LONG },
    {
      paths: ['bench/**', 'scripts/**/*.test.ts', 'scripts/mutate{.ts,/**}', '.github/**'],
      suites: [],
    },
    {
      paths: ['site/{*,.*}', 'site/.vitepress/**', 'scripts/site.ts', 'scripts/site/**'],
      suites: ['site'],
    },
    { paths: ['java/**'], suites: ['junit'] },
    { paths: ['e2e/programs/**'], suites: ['differential', 'matrix'] },
    { paths: ['deploy/helm/**'], suites: ['cli', 'kubernetes', 'monitoring', 'package'] },
    { paths: ['deploy/**', 'Dockerfile'], suites: ['cluster', 'monitoring', ...PACKAGED] },
    {
      paths: ['**/*.md', 'docs/**', 'examples/**'],
      suites: ['bridges', 'cli', 'cluster', 'grpc', 'monitoring', 'site', ...PACKAGED],
    },
  ]

const CONSOLE = /console(?!\.(?:log|warn|error)\b)|http-?port/i
const COMMANDS = /\bapogee[A-Z]|APOGEE_BIN|(?:from '|packages\/)apogee|@apogee\/(?:admin|client)/

/**
 * The packages whose code runs only on request, and the words with which a test makes that request. Every other package
 * runs in every broker or NameServer, and so affects every suite.
 */
const ON_REQUEST: ReadonlyMap<string, readonly RegExp[]> = new Map([
  ['raft', [/raft|witness|dled?ger/i]],
  ['console', [CONSOLE]],
  ['admin', [CONSOLE, COMMANDS]],
  ['client', [CONSOLE, COMMANDS]],
])
/** These offer every topology and command, but choose none. */
const LAUNCHERS = /^e2e\/harness\/(?:apogee|broker-node|builds|cluster|server)\.ts$/

/** Returns the paths that differ from the commit, including uncommitted and untracked files. */
export function changedPaths(since: string): string[] {
  const changed = git([
    'diff',
    '-z',
    '--name-only',
    '--no-renames',
    '--end-of-options',
    since,
    '--',
  ])
  const untracked = git(['ls-files', '-z', '--others', '--exclude-standard'])
  return [...changed, ...untracked]
}

export function affectedSuites(paths: readonly string[]): Set<string> {
  const affected = new Set(ALWAYS)
  for (const suite of SUITES) {
    const used = [...filesUsedBy(suite.files())]
    const isAffected = (path: string): boolean =>
      used.includes(path) || affects(path, suite.name, used)
    if (paths.some(isAffected)) affected.add(suite.name)
  }
  return affected
}

function affects(path: string, suite: string, used: readonly string[]): boolean {
  const rule = RULES.find(({ paths }) => paths.some((one) => posix.matchesGlob(path, one)))
  if (rule !== undefined) return rule.suites.includes(suite)
  const packageName = /^packages\/([^/]+)\//.exec(path)?.[1]
  if (packageName !== undefined) return PACKAGED.includes(suite) || usesPackage(used, packageName)
  // Suites read fixtures and client programs from their folder without importing them.
  const folder = /^e2e\/([^/]+)\//.exec(path)?.[1]
  if (folder === undefined || !hasTests(folder)) return true
  return used.some((file) => file.startsWith(`e2e/${folder}/`))
}

function usesPackage(files: readonly string[], name: string): boolean {
  const requests = ON_REQUEST.get(name)
  if (requests === undefined) return true
  return files.some(
    (file) => !LAUNCHERS.test(file) && requests.some((words) => contains(file, words)),
  )
}

function hasTests(folder: string): boolean {
  return globSync(`e2e/${folder}/*.test.ts`).length > 0
}

function git(args: readonly string[]): string[] {
  const { status, stderr, stdout } = spawnSync('git', args, { encoding: 'utf8' })
  if (status !== 0) throw new UsageError(`--since: ${stderr.trim()}`)
  return stdout.split('\0').filter((path) => path !== '')
}
