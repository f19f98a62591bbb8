export {
  assertBound,
  isFullRun,
  isReleaseRun,
  isTimingRun,
  refuseInReleaseRun,
} from './full-run.ts'
export { type Command, replayFolder, type Script } from './script.ts'
export {
  byForm,
  randomSeed,
  replayOf,
  runCount,
  runSeed,
  type Seeds,
  seeds,
  testSeed,
} from './seeds.ts'
