import { deepEqual, notDeepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { cover } from './cover.ts'
import { type Case, DIMENSIONS, EXCLUSIONS, exclude, titleOf } from './dimensions.ts'

const NAMES = Object.keys(DIMENSIONS) as (keyof Case)[]
const CONSTRAINED = NAMES.filter((name) => EXCLUSIONS.some(({ of }) => of.includes(name)))

function choose<T>(items: readonly T[], size: number): T[][] {
  if (size === 0) return [[]]
  return items.flatMap((item, at) =>
    choose(items.slice(at + 1), size - 1).map((rest) => [item, ...rest]),
  )
}

function extend(part: Partial<Case>, name: keyof Case): Partial<Case>[] {
  return Object.keys(DIMENSIONS[name]).map((row) => ({ ...part, [name]: row }))
}

function isExcluded(part: Partial<Case>): boolean {
  return EXCLUSIONS.some(
    ({ applies, of }) => of.every((name) => name in part) && applies(part as Case),
  )
}

/** An exhaustive search, which shares no code with the generator. */
function isFeasible(part: Partial<Case>): boolean {
  if (isExcluded(part)) return false
  const open = CONSTRAINED.filter((name) => !(name in part))
  const options = open.map((name) => extend(part, name).filter((next) => !isExcluded(next)))
  const [fewest] = options.toSorted((a, b) => a.length - b.length)
  return fewest?.some(isFeasible) ?? true
}

for (const strength of [2, 3]) {
  test(`strength ${strength} covers every feasible tuple, and has no excluded case`, () => {
    const cases = cover(strength)
    deepEqual(cases.filter(isExcluded).map(titleOf), [])
    for (const names of choose(NAMES, strength)) {
      const keyOf = (part: Partial<Case>): string => names.map((name) => part[name]).join()
      const covered = new Set(cases.map(keyOf))
      let tuples: Partial<Case>[] = [{}]
      for (const name of names) tuples = tuples.flatMap((part) => extend(part, name))
      const missing = tuples.filter((part) => !covered.has(keyOf(part)) && isFeasible(part))
      deepEqual(missing, [])
    }
  })
}

test('every row occurs in a case', () => {
  const cases = cover(2)
  for (const name of NAMES)
    deepEqual(new Set(cases.map((one) => one[name])), new Set(Object.keys(DIMENSIONS[name])))
})

test('the seed determines the cases', () => {
  deepEqual(cover(2, 7), cover(2, 7))
  notDeepEqual(cover(2, 7), cover(2, 8))
})

test('an additional exclusion removes its cases', () => {
  const noGo = exclude('no Go', ['client'], ({ client }) => client === 'go')
  const clients = new Set(cover(2, 1, [noGo]).map(({ client }) => client))
  deepEqual(clients, new Set(['java', 'grpc']))
})
