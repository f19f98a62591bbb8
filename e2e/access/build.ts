// Builds and fetches what the suite runs, side by side, so that no test spends its time limit on a compiler.
import {
  aliOnsProgram,
  goProgram,
  grpcPrograms,
  javaProgram,
  rocketmqVersions,
} from '../harness/builds.ts'

await Promise.all([
  ...Object.values(rocketmqVersions).map((version) => javaProgram('client', version)),
  javaProgram('admin', rocketmqVersions.current),
  goProgram(),
  aliOnsProgram(),
  ...Object.values(grpcPrograms).map((build) => build()),
])
