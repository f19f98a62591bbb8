import { Prng } from '@apogee/base'
import { LAYOUTS, type Layout, preparedStates } from './layouts.ts'
import { stepsOf } from './steps.ts'
import { storeSteps } from './store-steps.ts'

const STEPS = 10
/** How many kinds of steps a history draws at random, in addition to COMMON_KINDS and one of `stop` and `process`. */
const KINDS = 4
/** Every history can have steps of these kinds. */
export const COMMON_KINDS: readonly string[] = ['send', 'consume', 'start']

export interface Plan {
  /** Determines the delays of the network and the disks. */
  readonly seed: number
  readonly layout: Layout
  /** The name of a prepared state. */
  readonly from: string
  /** Whether the operator resolves a divergence by keeping the master's log. */
  readonly keepsMaster: boolean
  readonly steps: readonly string[]
}

/**
 * Draws a few kinds of steps and favors one server, because uniformly drawn steps rarely produce faults that interact. At
 * most `faultsMax` steps damage, delete, unmount or replace the files of a store.
 */
export function drawPlan(seed: number, faultsMax: number = STEPS): Plan {
  const prng = new Prng(seed)
  const pick = <T>(all: readonly T[]): T => all[prng.below(all.length)]!
  const layout = LAYOUTS[seed % LAYOUTS.length]!
  const byKind = Map.groupBy(stepsOf(layout).values(), ({ kind }) => kind)
  const rare = [...byKind.keys()].filter((kind) => !COMMON_KINDS.includes(kind))
  const kinds = [
    ...COMMON_KINDS,
    pick(['stop', 'process']),
    ...Array.from({ length: KINDS }, () => pick(rare)),
  ]
  const victim = pick(['a0', 'a0', 'a1', 'b0'])
  const drawStep = (): string => {
    const texts = byKind.get(pick(kinds))!.map(({ text }) => text)
    const ofVictim = texts.filter((text) => text.includes(victim))
    return pick(ofVictim.length > 0 && prng.chance(0.5) ? ofVictim : texts)
  }
  const from = pick([...preparedStates(layout).keys()])
  const keepsMaster = prng.chance(0.5)
  const steps: string[] = []
  while (steps.length < STEPS) {
    const text = drawStep()
    const faults = [...steps, text].filter((one) => isStoreFault(layout, one))
    if (faults.length <= faultsMax) steps.push(text)
  }
  return { seed, layout, from, keepsMaster, steps }
}

export function isStoreFault(layout: Layout, step: string): boolean {
  return !step.startsWith('mount ') && storeSteps(layout).some(({ text }) => text === step)
}

/** Keeps only the steps with these indexes, or all steps if `only` is undefined. */
export function withOnly(plan: Plan, only: readonly number[] | undefined): Plan {
  return { ...plan, steps: plan.steps.filter((_, index) => only?.includes(index) ?? true) }
}

/** Returns the plan as a line for scripts.test.ts. */
export function scriptOf({ from, keepsMaster, layout, seed, steps }: Plan): string {
  const quoted = (text: string): string => (text.includes("'") ? `"${text}"` : `'${text}'`)
  const options = [
    ...(seed === 1 ? [] : [`seed: ${seed}`]),
    ...(keepsMaster ? [] : ['keepsMaster: false']),
  ]
  const parts = [quoted(layout), quoted(from), `[${steps.map(quoted).join(', ')}]`]
  return `history(${[...parts, ...(options.length > 0 ? [`{ ${options.join(', ')} }`] : [])].join(', ')})`
}
