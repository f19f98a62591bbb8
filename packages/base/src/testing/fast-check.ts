// fast-check with the seed of the run. Without one, it would seed itself from the clock.
// oxlint-disable-next-line no-restricted-imports
import fc from 'fast-check'
import { runSeed } from './seeds.ts'

fc.configureGlobal({ seed: runSeed() })

export { fc }
