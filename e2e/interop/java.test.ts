// Runs the unmodified Java clients against INTEROP_TARGET: 5.5.0 with both encodings of headers, and 4.9.8. The gate
// runs only 5.5.0 with its default encoding.
import { after, before, describe, test } from 'node:test'
import { isFullRun } from '@apogee/base/testing'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { delayConf } from '../harness/delay-levels.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { withSecondTry } from '../harness/second-try.ts'
import { endTarget, startTarget } from '../harness/start-target.ts'
import { chosenTarget, type Target } from '../harness/target.ts'
import { consumeScenarios } from './consume-scenarios.ts'
import { sendScenarios } from './send-scenarios.ts'
import { transactionConf, transactionScenarios } from './transaction-scenarios.ts'

const allClients = [
  { version: rocketmqVersions.current, serializeType: 'JSON' },
  { version: rocketmqVersions.current, serializeType: 'ROCKETMQ' },
  { version: rocketmqVersions.last4, serializeType: 'JSON' },
] as const
const clients = isFullRun() ? allClients : allClients.slice(0, 1)

describe(`Java clients with ${chosenTarget()}`, () => {
  const dir = temporaryFolder('java')
  let target: Target
  let counter = 0

  before(async () => {
    target = await startTarget({ dir, brokerConf: { ...delayConf, ...transactionConf } })
  })
  after(async () => {
    await endTarget(target)
  })

  for (const [number, { version, serializeType }] of clients.entries()) {
    if (!isClientInRun(version)) continue
    describe(`${version} ${serializeType}`, { concurrency: 4 }, () => {
      let client: ClientProgram
      before(async () => {
        const namesrvAddr = target.namesrvAddr
        client = await startJavaClient({ version, serializeType, namesrvAddr, dir })
      })
      after(async () => {
        await client.stop()
      })
      for (const scenario of [...sendScenarios, ...consumeScenarios, ...transactionScenarios]) {
        test(scenario.name, { timeout: 180_000 }, async (t) => {
          await withSecondTry(t, scenario.apacheFault, async () => {
            const topic = `Java${number}Topic${++counter}`
            await scenario.run({ client, target, topic, unique: () => ++counter })
          })
        })
      }
    })
  }
})
