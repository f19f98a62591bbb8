// Builds and fetches what the suite runs, side by side, so that no test spends its time limit on a compiler.

import {
  aliOnsProgram,
  goProgram,
  grpcPrograms,
  javaProgram,
  rocketmqVersions,
} from '../harness/builds.ts'
import { classSharingFlags } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'

await Promise.all([
  ...Object.values(rocketmqVersions)
    .filter(isClientInRun)
    .map((version) => javaProgram('client', version)),
  javaProgram('admin', rocketmqVersions.current),
  classSharingFlags(),
  goProgram(),
  aliOnsProgram(),
  ...Object.values(grpcPrograms).map((build) => build()),
])
