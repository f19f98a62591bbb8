import { Breach } from '@apogee/base/testing/breach'
import { breachOf, type Outcome } from '../outcome.ts'
import { titleOf } from './dimensions.ts'
import type { Plan } from './plan.ts'
import { Scene } from './scene.ts'
import { LEADS_MS, Trial } from './trial.ts'

/** Runs the cases of a plan concurrently, and compares each with the model. */
export async function runPlan(plan: Plan, onLine?: (line: string) => void): Promise<Outcome> {
  const scene = new Scene(plan)
  const { cluster } = scene
  cluster.trace.onLine = onLine ?? null
  const trials = plan.cases.map(({ id, ...names }) => new Trial(scene, id, names))
  const breach = await breachOf(cluster, runTrials(scene, trials))
  const deliveries = trials.reduce((sum, trial) => sum + trial.deliveries.length, 0)
  return { breach, hash: cluster.trace.digest(), counts: { cases: trials.length, deliveries } }
}

async function runTrials(scene: Scene, trials: readonly Trial[]): Promise<void> {
  const each = (step: (trial: Trial) => Promise<void>): Promise<unknown> =>
    Promise.all(trials.map((trial) => step(trial).catch((error: unknown) => trial.fail(error))))
  await scene.start()
  await each((trial) => trial.create())
  const old = trials.filter(({ rows }) => rows.start.isQueueOld === true)
  await scene.ageQueues(old.map(({ topics }) => topics[0]!))
  await each((trial) => trial.prepare())
  scene.overload()
  const interruptMs = scene.nowMs + Math.max(...LEADS_MS)
  const recovered = scene.interrupt(interruptMs)
  await Promise.all([recovered, each((trial) => trial.run(interruptMs, recovered))])
  const failures = trials.flatMap((trial) => {
    const violations = [...new Set(trial.violations())].join('; ')
    return violations === '' ? [] : [`${violations}, in case ${trial.id}: ${titleOf(trial.names)}`]
  })
  if (failures.length > 0) throw new Breach(failures.join('\n'))
}
