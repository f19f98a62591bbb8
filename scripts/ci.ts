// The program behind .ci/run.
import { randomInt } from 'node:crypto'
import { affectedSuites, changedPaths } from './ci/affected.ts'
import { type Options, readOptions, USAGE, UsageError } from './ci/options.ts'
import { isResumable, PassedSections } from './ci/passed.ts'
import { printSummary, verdictOf } from './ci/report.ts'
import { type Result, runSection } from './ci/run-section.ts'
import { schedule } from './ci/schedule.ts'
import { affectedSections, asRoot, type Section, sectionsOf } from './ci/sections.ts'
import { missingTools } from './ci/tools.ts'
import { mustRun } from './test/must-run.ts'

function selectSections(options: Options): Section[] {
  const all = sectionsOf(options.run, options.minutes)
  const names = all.map(({ name }) => name)
  const unknown = options.names.find((name) => !names.includes(name))
  if (unknown !== undefined) {
    throw new UsageError(`no section is named ${unknown}; this run has: ${names.join(' ')}`)
  }
  if (options.names.length > 0) return all.filter(({ name }) => options.names.includes(name))
  if (options.since === undefined) return all
  const affected = affectedSuites(changedPaths(options.since))
  return affectedSections(all, affected)
}

/** Installs what most suites need, and builds the program, which starts in less than half the time of the sources. */
function prepareSuites(options: Options): void {
  const tools = missingTools(options.run)
  if (tools.length > 0) mustRun(asRoot(['sh', 'e2e/install-tools.sh', ...tools]))
  mustRun(['npm', 'run', '--silent', 'build', '--', '--folder-only', 'apogee'])
}

async function main(options: Options): Promise<number> {
  const sections = selectSections(options)
  if (options.isList) {
    for (const { name } of sections) console.log(name)
    return 0
  }
  const passed = isResumable(options.run) ? new PassedSections('.', options.run) : null
  const resumes = options.names.length === 0 && !options.isAgain
  const earlier = sections.filter(({ name }) => resumes && passed?.has(name) === true)
  const pending = sections.filter((section) => !earlier.includes(section))
  if (pending.some(({ startsServers }) => startsServers)) prepareSuites(options)
  if (options.run === 'explore') process.env['APOGEE_SEED'] ??= String(randomInt(2, 1_000_000))

  const isLive = options.jobs === 1 || pending.length === 1
  const results: Result[] = []
  await schedule(pending, options.jobs, async (section) => {
    const result = await runSection(section, isLive)
    if (result.failure === null) passed?.add(section.name)
    else passed?.remove(section.name)
    results.push(result)
  })
  printSummary(earlier, results, process.env['APOGEE_SEED'])
  if (passed !== null) {
    console.log(verdictOf(options.run, sectionsOf(options.run, options.minutes), passed))
  }
  return results.every(({ failure }) => failure === null) ? 0 : 1
}

try {
  const options = readOptions(process.argv.slice(2), process.env)
  if (options.isHelp) console.log(USAGE)
  else process.exitCode = await main(options)
} catch (error) {
  if (!(error instanceof UsageError)) throw error
  console.error(`${error.message}\nSee .ci/run --help.`)
  process.exitCode = 2
}
