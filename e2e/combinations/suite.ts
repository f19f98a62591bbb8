// Runs all cases of one cluster concurrently, with one process for each client and one shared interruption.
import { fail } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { type Case, type Client, rowsOf, titleOf } from '../../sim/combinations/dimensions.ts'
import { violationsOf } from '../../sim/combinations/model.ts'
import { endAllProcesses } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { Application } from './application.ts'
import { CaseRun, type Setting } from './case-run.ts'
import { casesOf } from './cases.ts'
import { Servers } from './servers.ts'
import { Turns } from './turns.ts'

export function describeCases(interruption: Case['interruption']): void {
  const runs = casesOf(interruption).map((names, index) => new CaseRun(names, index))
  if (runs.length === 0) return
  describe(`real clients, interruption=${interruption}`, { concurrency: true }, () => {
    let ends: Promise<void>[] = []
    let probing: Promise<void> | undefined
    before(async () => {
      const setting = await prepare(runs, interruption)
      ends = runAll(runs, setting, interruption)
      if (interruption === 'none') probing = setting.servers.probeUntil(Promise.all(ends))
    })
    after(async () => {
      await Promise.allSettled([probing])
      await endAllProcesses()
    })
    for (const [index, run] of runs.entries()) {
      test(titleOf(run.names), async (t) => {
        await ends[index]
        const history = run.recording.history()
        const violations = violationsOf(run.names, history)
        if (interruption === 'none') {
          const strict = violationsOf(run.names, { ...history, allowsDuplicates: false })
          for (const one of strict.filter((text) => !violations.includes(text)))
            t.diagnostic(`allowed, because the broker stalled or a Go send timed out: ${one}`)
        }
        const problems = [...run.recording.errors.map(String), ...violations]
        if (problems.length > 0) fail(await reportOf(run, problems))
      })
    }
  })
}

async function prepare(
  runs: readonly CaseRun[],
  interruption: Case['interruption'],
): Promise<Setting> {
  const servers = await Servers.start(interruption)
  const turns = new Turns(32)
  await Promise.all(runs.map((run) => turns.run(() => run.create(servers))))
  const aged = runs.filter(({ names }) => rowsOf(names).start.isQueueOld === true)
  await servers.ageQueues(aged.map(({ ownTopics }) => ownTopics[0]!))
  await Promise.all(runs.map((run) => turns.run(() => run.sendOldMessages(servers))))
  // The clients take a timestamp in whole seconds.
  const timestampMs = (Math.floor(Date.now() / 1000) + 1) * 1000
  const applications = new Map<Client, Application>()
  for (const client of new Set(runs.flatMap(({ names }) => [names.producer, names.client]))) {
    const own = runs.filter(({ names }) => names.producer === client || names.client === client)
    const topics = own.flatMap(({ ownTopics }) => ownTopics)
    applications.set(client, await Application.start(client, servers, topics))
  }
  await until('the timestamp has passed', 10_000, () => Date.now() > timestampMs)
  return { servers, applications, timestampMs }
}

/** Returns the end of each case. A case that fails records its error, and does not hold up the others. */
function runAll(
  runs: readonly CaseRun[],
  setting: Setting,
  interruption: Case['interruption'],
): Promise<void>[] {
  const started = runs.map((run) => run.start(setting))
  // The cases send together, so that their delays, retries and transactions are pending at the interruption.
  const allStarted = interruption === 'none' ? null : Promise.allSettled(started)
  const sent = runs.map(async (run, index) => {
    await allStarted
    await started[index]
    await run.send()
  })
  const recovered = allStarted && Promise.allSettled(sent).then(() => setting.servers.interrupt())
  return runs.map(async (run, index) => {
    try {
      await Promise.all([sent[index], recovered])
      await run.finish()
    } catch (error) {
      run.recording.errors.push(error)
    }
  })
}

async function reportOf(run: CaseRun, problems: readonly string[]): Promise<string> {
  const { names, recording } = run
  const positions = ['Committed offsets and queue ends:', ...(await run.positions())]
  const command = `APOGEE_CASE='${titleOf(names)}' npm run test:combinations`
  return [
    ...problems,
    'History:',
    ...recording.lines(),
    ...positions,
    `Run it alone: ${command}`,
  ].join('\n')
}
