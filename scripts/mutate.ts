// Mutation testing: `npm run mutate [TARGET]...` makes small changes to the sources of a target, one at a time, and checks
// that its tests notice them. It prints each surviving mutant, and fails if a target's score is too low.
import { instrument } from './mutate/instrument.ts'
import { describeMutant, isSufficient, summaryOf } from './mutate/report.ts'
import { runMutants } from './mutate/run-mutants.ts'
import { TARGETS } from './mutate/targets.ts'

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(TARGETS)
const unknown = names.find((name) => !Object.hasOwn(TARGETS, name))
if (unknown !== undefined) {
  console.error(`Unknown target ${unknown}. Choose from: ${Object.keys(TARGETS).join(', ')}`)
  process.exit(2)
}

for (const name of names) {
  const { sources, tests } = TARGETS[name]!
  const { mutants, texts } = await instrument(sources)
  const ids = mutants.map(({ id }) => id)
  const outcomes = await runMutants(texts, tests, ids)
  for (const mutant of mutants) {
    if (outcomes.get(mutant.id) === 'survived') console.log(describeMutant(mutant))
  }
  console.log(`${name}: ${summaryOf([...outcomes.values()])}`)
  if (!isSufficient([...outcomes.values()])) process.exitCode = 1
}
