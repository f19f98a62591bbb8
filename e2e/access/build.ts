// Builds and fetches what the suite runs, side by side, so that no test spends its time limit on a compiler.
import { classSharingFlags } from '../harness/apache.ts'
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
  classSharingFlags(),
  goProgram(),
  aliOnsProgram(),
  ...Object.values(grpcPrograms).map((build) => build()),
])
