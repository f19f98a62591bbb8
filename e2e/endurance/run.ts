// One endurance run. e2e/README.md describes it.
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { runChurn } from './churn.ts'
import { startDeployment } from './deployment.ts'
import { type Drivers, startDrivers } from './drivers.ts'
import { install } from './installation.ts'
import { Maintenance } from './maintenance.ts'
import { Sampler } from './sampler.ts'
import { formatUsage, type Growth, growthOf, HEADER } from './samples.ts'
import { Schedule } from './schedule.ts'
import { openSite, type Site } from './site.ts'
import { runTraffic } from './traffic.ts'

export interface Outcome {
  /** Contains the stores and logs. */
  readonly dir: string
  /** Missing messages, activities that never happened, and the error that ended the run early. */
  readonly problems: string[]
  /** The growth after the warm-up, for each server that was never restarted. */
  readonly growths: Map<string, Growth>
}

export async function runEndurance(durationMs: number, snapshotDir?: string): Promise<Outcome> {
  const dir = temporaryFolder('endurance')
  console.log(`Stores and logs are in ${dir}`)
  try {
    const installation = await install(dir)
    const drivers = await startDrivers(dir)
    const raft = await startDeployment('raft', dir, installation)
    const pair = await startDeployment('pair', dir, installation)
    const schedule = new Schedule(durationMs)
    const sites = [openSite(raft, schedule), openSite(pair, schedule)]
    const sampler = new Sampler([...raft.members, ...pair.members], schedule)
    const outcome: Outcome = { dir, problems: [], growths: new Map() }
    try {
      await Promise.all([sampler.run(snapshotDir), ...sites.map((site) => exercise(site, drivers))])
    } catch (error) {
      outcome.problems.push(`the run ended early, with messages still pending: ${String(error)}`)
    }
    schedule.abort()
    schedule.print('the run has ended')
    for (const site of sites) reportSite(site, outcome)
    reportGrowth(sampler, outcome)
    for (const { admin } of sites) await admin.close()
    return outcome
  } finally {
    await endAllProcesses()
  }
}

async function exercise(site: Site, drivers: Drivers): Promise<void> {
  const maintenance = new Maintenance(site)
  await Promise.all([runTraffic(site, drivers), runChurn(site), maintenance.run()])
  await maintenance.finish()
}

function reportSite({ activities, ledger, name }: Site, { problems }: Outcome): void {
  console.log(['', `${name}: ${ledger.report()}`, ...activities.report()].join('\n'))
  for (const problem of [...ledger.problems(), ...activities.problems()])
    problems.push(`${name}: ${problem}`)
}

function reportGrowth(sampler: Sampler, { growths, problems }: Outcome): void {
  console.log(`\nMedians of the first and last quarter after the warm-up\n${HEADER}`)
  for (const [{ name }, samples] of sampler.samples) {
    const growth = growthOf(samples)
    if (growth === null) {
      problems.push(`${name}: too few samples after the warm-up`)
      continue
    }
    console.log(formatUsage(name, growth.first))
    const summary = `heap growth ${growth.heapPercent.toFixed(1)} % (code ${growth.codePercent.toFixed(1)})`
    console.log(`${formatUsage('', growth.last)}   ${summary}`)
    growths.set(name, growth)
  }
}
