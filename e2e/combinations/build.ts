// Builds the clients before the test files start, so that the builds do not compete with tests.

import { goProgram, grpcPrograms, javaProgram, rocketmqVersions } from '../harness/builds.ts'
import { classSharingFlags } from '../harness/java-client.ts'

await Promise.all([
  javaProgram('client', rocketmqVersions.current),
  classSharingFlags(),
  goProgram(),
  grpcPrograms.java(),
])
