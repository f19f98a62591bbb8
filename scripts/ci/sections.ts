// The sections of a run: the static checks, one for each suite that has files for it, and the simulators' new seeds.
import { resolve } from 'node:path'
import { filesOf, type Run } from '../test/runs.ts'
import { SUITES, type Suite } from '../test/suites.ts'

export interface Section {
  readonly name: string
  readonly command: readonly string[]
  /** Minutes after which the section is considered hung. */
  readonly limitMinutes: number
  /** Simulations need only CPU time. They run at a low priority beside the other sections, which often wait. */
  readonly isBackground: boolean
  /** Only background sections run beside it. */
  readonly isExclusive: boolean
  /** Whether the section runs the built program. Unit tests run the sources, and test their launcher. */
  readonly startsServers: boolean
}

const LIMIT_MINUTES = 60
/** On two cores, the other sections leave almost no CPU time for over two hours, and the limit includes that wait. */
const BACKGROUND_LIMIT_MINUTES = 360

export function sectionsOf(run: Run, exploreMinutes: number): Section[] {
  const sections = SUITES.filter((suite) => filesOf(suite, run).length > 0).map((suite) => {
    return suiteSection(suite, run)
  })
  if (run === 'timing' || run === 'compatibility') return sections
  if (run === 'explore') return [newSeeds(exploreMinutes), ...sections]
  const check = npmSection('check', ['run', 'check'])
  return run === 'gate' ? [check, ...sections] : [check, histories(), ...sections]
}

/** Keeps the static checks, the sections of the affected suites, and the new seeds if the simulators are affected. */
export function affectedSections(all: readonly Section[], suites: ReadonlySet<string>): Section[] {
  return all.filter(({ name }) => {
    const isSimulated = name === 'new-seeds' || name === 'histories'
    return name === 'check' || suites.has(isSimulated ? 'simulator' : name)
  })
}

export function environmentOf({ startsServers }: Section): NodeJS.ProcessEnv {
  if (!startsServers) return process.env
  return { ...process.env, APOGEE_BIN: resolve('dist/packages/apogee/bin/apogee.js') }
}

export function asRoot(command: readonly string[]): readonly string[] {
  if (process.getuid?.() === 0) return command
  return ['sudo', '-n', '-E', 'env', `PATH=${process.env['PATH']}`, ...command]
}

function npmSection(name: string, args: readonly string[]): Section {
  const command = ['npm', ...args]
  return {
    name,
    command,
    limitMinutes: LIMIT_MINUTES,
    isBackground: false,
    isExclusive: false,
    startsServers: false,
  }
}

function suiteSection(suite: Suite, run: Run): Section {
  const script = suite.name === 'test' ? ['test'] : ['run', `test:${suite.name}`]
  const plain = npmSection(suite.name, [...script, '--', '--run', run])
  const isBackground = suite.name === 'simulator' && (run === 'full' || run === 'release')
  return {
    name: suite.name,
    command: suite.needsRoot === true ? asRoot(plain.command) : plain.command,
    limitMinutes: isBackground ? BACKGROUND_LIMIT_MINUTES : LIMIT_MINUTES,
    isBackground,
    isExclusive: suite.isExclusive === true,
    startsServers: suite.kind === 'e2e',
  }
}

/** The history explorer at its full depth. */
function histories(): Section {
  const section = npmSection('histories', ['run', 'histories'])
  return { ...section, limitMinutes: BACKGROUND_LIMIT_MINUTES, isBackground: true }
}

function newSeeds(minutes: number): Section {
  const section = npmSection('new-seeds', ['run', 'sim', '--', 'all', '--minutes', `${minutes}`])
  return { ...section, limitMinutes: minutes + LIMIT_MINUTES }
}
