// Generates a covering array: a short list of cases that has every feasible tuple of `strength` rows.
import { Prng } from '@apogee/base'
import { type Case, DIMENSIONS, EXCLUSIONS, type Exclusion } from './dimensions.ts'

const NAMES = Object.keys(DIMENSIONS) as (keyof Case)[]
const VALUES = NAMES.map((name) => Object.keys(DIMENSIONS[name]))
const UNSET = -1

/** The index of a row for each dimension, or UNSET. */
type Choice = number[]

/** A flag for each combination of the rows of some dimensions. */
class Table {
  readonly dimensions: readonly number[]
  readonly flags: Uint8Array

  constructor(dimensions: readonly number[]) {
    this.dimensions = dimensions
    this.flags = new Uint8Array(dimensions.reduce((size, at) => size * VALUES[at]!.length, 1))
  }

  /** Returns UNSET if the choice leaves one of the dimensions open. */
  indexOf(choice: Choice): number {
    let index = 0
    for (const at of this.dimensions) {
      if (choice[at] === UNSET) return UNSET
      index = index * VALUES[at]!.length + choice[at]!
    }
    return index
  }

  choiceAt(index: number): Choice {
    const choice = NAMES.map(() => UNSET)
    let rest = index
    for (const at of this.dimensions.toReversed()) {
      choice[at] = rest % VALUES[at]!.length
      rest = Math.floor(rest / VALUES[at]!.length)
    }
    return choice
  }

  has(choice: Choice): boolean {
    const index = this.indexOf(choice)
    return index !== UNSET && this.flags[index] === 1
  }
}

/**
 * Returns the cases, which depend only on the arguments. Each seed gives another array. `more` has the exclusions of one
 * test, in addition to the general ones.
 */
export function cover(strength: number, seed = 1, more: readonly Exclusion[] = []): Case[] {
  const excluded = [...EXCLUSIONS, ...more].map(tableOf)
  const uncovered = subsets(NAMES.length, strength).map((dimensions) => new Table(dimensions))
  for (const { flags } of uncovered) flags.fill(1)
  // The largest tables bound the number of cases from below, and their cases cover most of the others.
  uncovered.sort((a, b) => b.flags.length - a.flags.length)
  const byDimension = NAMES.map((_, at) => uncovered.filter((one) => one.dimensions.includes(at)))
  const random = new Prng(seed)
  const gain = (choice: Choice, at: number): number =>
    byDimension[at]!.reduce(
      (sum, table) => sum + Number(table.has(choice)),
      random.below(1000) / 1000,
    )
  const cases: Case[] = []
  for (const table of uncovered) {
    for (let index = 0; index < table.flags.length; index++) {
      if (table.flags[index] === 0) continue
      const choice = table.choiceAt(index)
      if (!complete(choice, excluded, gain)) continue
      for (const other of uncovered) other.flags[other.indexOf(choice)] = 0
      cases.push(caseOf(choice))
    }
  }
  return cases
}

/** Fills the open dimensions, each with the feasible row of the highest gain. Returns false if that is impossible. */
function complete(
  choice: Choice,
  excluded: readonly Table[],
  gain: (choice: Choice, at: number) => number,
): boolean {
  if (excluded.some((table) => table.has(choice))) return false
  const at = mostConstrained(choice, excluded)
  if (at === UNSET) return true
  const gains = VALUES[at]!.map((_, row) => gain(choice.with(at, row), at))
  for (const row of [...gains.keys()].toSorted((a, b) => gains[b]! - gains[a]!)) {
    choice[at] = row
    if (complete(choice, excluded, gain)) return true
  }
  choice[at] = UNSET
  return false
}

/** Returns the open dimension with the fewest allowed rows if one has lost any, so that a dead end shows early. */
function mostConstrained(choice: Choice, excluded: readonly Table[]): number {
  let best = choice.indexOf(UNSET)
  let fewest = Number.POSITIVE_INFINITY
  for (const [at, rows] of VALUES.entries()) {
    if (choice[at] !== UNSET) continue
    let allowed = 0
    for (const row of rows.keys()) {
      choice[at] = row
      if (!excluded.some((table) => table.has(choice))) allowed++
    }
    choice[at] = UNSET
    if (allowed < Math.min(fewest, rows.length)) {
      best = at
      fewest = allowed
    }
  }
  return best
}

function tableOf({ applies, of }: Exclusion): Table {
  const table = new Table(of.map((name) => NAMES.indexOf(name)))
  for (const index of table.flags.keys())
    table.flags[index] = Number(applies(caseOf(table.choiceAt(index))))
  return table
}

function caseOf(choice: Choice): Case {
  const entries = choice.flatMap((row, at) =>
    row === UNSET ? [] : [[NAMES[at], VALUES[at]![row]]],
  )
  return Object.fromEntries(entries) as Case
}

/** Returns all ascending lists of `size` numbers below `count`. */
function subsets(count: number, size: number): number[][] {
  if (size === 0) return [[]]
  if (count < size) return []
  const withLast = subsets(count - 1, size - 1).map((rest) => [...rest, count - 1])
  return [...subsets(count - 1, size), ...withLast]
}
