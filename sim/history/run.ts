import { AssertionError } from '@apogee/base'
import { breachOf, countKinds, type Outcome } from '../outcome.ts'
import { readLog } from './advice.ts'
import { History } from './history.ts'
import { preparedStates } from './layouts.ts'
import type { Plan } from './plan.ts'
import { finish, perform, possibleSteps } from './play.ts'
import { Scene } from './scene.ts'
import { stepsOf } from './steps.ts'

const BUGS = [AssertionError, RangeError, ReferenceError, TypeError]

/** The state after the last step, for the enumeration. */
export interface Reached {
  readonly state: string
  readonly possibleSteps: readonly string[]
}

/** A run that reaches one of `knownStates` ends before the cluster is brought back and checked. */
export async function runPlan(
  plan: Plan,
  onLine?: (line: string) => void,
  knownStates: readonly string[] = [],
): Promise<Outcome & { reached?: Reached }> {
  const scene = new Scene(plan.layout, plan.seed)
  const history = new History(scene, plan.keepsMaster)
  const kinds: string[] = [plan.layout]
  const reached: { reached?: Reached } = {}
  const play = async (): Promise<void> => {
    await history.start()
    for (const text of preparedStates(plan.layout).get(plan.from)!) await perform(history, text)
    for (const text of plan.steps)
      if (await perform(history, text)) kinds.push(stepsOf(plan.layout).get(text)!.kind)
    const { state } = history
    reached.reached = { possibleSteps: possibleSteps(history), state }
    if (!knownStates.includes(state)) await finish(history)
  }
  scene.trace.onLine = onLine ?? null
  let loggedBug: string | null = null
  scene.trace.onLog = (fields) => {
    loggedBug ??= bugIn(fields)
    readLog(history, fields)
  }
  const breach = (await breachOf(scene, play())) ?? loggedBug
  return { breach, hash: scene.trace.digest(), counts: countKinds(kinds), ...reached }
}

/** Returns a violation if a server has caught and logged a programming error, such as a stack overflow. */
export function bugIn(fields: object): string | null {
  const { err, event } = fields as { err?: unknown; event?: string }
  if (!BUGS.some((bug) => err instanceof bug)) return null
  return `bug: ${event} was logged with ${String(err)}`
}
