// `npm run sim` runs the simulators. See docs/internals/simulator.md.
import { availableParallelism } from 'node:os'
import { BUGS } from './bugs/catalogue.ts'
import { findBug } from './bugs/find-bug.ts'
import { describeFailure, type HuntOptions, hunt, shrink } from './hunt.ts'
import { type Command, parseCommand, USAGE } from './options.ts'
import { Pool } from './pool.ts'
import { type Job, simulate } from './simulators.ts'

/** Runs in this process, so that a debugger can follow it. */
async function replay(job: Job, bug: string | undefined, isQuiet: boolean): Promise<boolean> {
  if (bug !== undefined) {
    process.env['APOGEE_SIM_BUG'] = bug
    await import('./bugs/plant.ts')
  }
  const { breach, ...result } = await simulate(job, isQuiet ? undefined : console.log)
  console.log(`${job.simulator} seed ${job.seed}: trace ${result.hash}`)
  if (breach === null) console.log(`passed: ${describeCounts(result.counts)}`)
  else console.log(describeFailure({ ...job, ...result, breach }, bug))
  return breach === null
}

/** A failure ends the hunt of its simulator, but not the following ones. */
async function huntAll(hunts: readonly HuntOptions[], bug: string | undefined): Promise<boolean> {
  const pool = new Pool({ size: Math.min(availableParallelism(), hunts[0]!.seeds), bug })
  const failed: string[] = []
  for (const options of hunts) {
    const { firstSeed, simulator } = options
    const startMs = performance.now()
    const { counts, failure, seeds } = await hunt(pool, options)
    const seconds = Math.round((performance.now() - startMs) / 1000)
    console.log(`${simulator}: ${seeds} seeds from ${firstSeed} in ${seconds} s`)
    console.log(`  ${describeCounts(counts)}`)
    if (failure === null) continue
    failed.push(simulator)
    console.log(`Shrinking seed ${failure.seed}`)
    console.log(describeFailure(await shrink(pool, failure), bug))
  }
  pool.close()
  if (failed.length > 0) console.log(`Failed: ${failed.join(', ')}`)
  return failed.length === 0
}

async function findBugs(): Promise<boolean> {
  let areFound = true
  for (const bug of BUGS) {
    try {
      console.log('seed' in bug ? await findBug(bug) : `${bug.name}: test ${bug.test.file}`)
    } catch (error) {
      console.log((error as Error).message)
      areFound = false
    }
  }
  return areFound
}

function describeCounts(counts: Readonly<Record<string, number>>): string {
  const entries = Object.entries(counts).map(([kind, count]) => `${kind} ${count}`)
  return entries.sort().join(', ')
}

/** Returns the exit code. */
async function main(): Promise<number> {
  let command: Command
  try {
    command = parseCommand(process.argv.slice(2), Date.now() % 1e9)
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`)
    return 2
  }
  switch (command.kind) {
    case 'help':
      console.log(USAGE)
      return 0
    case 'list-bugs':
      for (const { name, what } of BUGS) console.log(`${name.padEnd(34)} ${what}`)
      return 0
    case 'find-bugs':
      return (await findBugs()) ? 0 : 1
    case 'replay':
      return (await replay(command.job, command.bug, command.isQuiet)) ? 0 : 1
    case 'hunt':
      return (await huntAll(command.hunts, command.bug)) ? 0 : 1
  }
}

process.exit(await main())
