// The unmodified gRPC clients of RocketMQ 5 against INTEROP_TARGET.
import { match } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { isFullRun } from '@apogee/base/testing'
import { temporaryFolder } from '../harness/processes.ts'
import { chosenTarget } from '../harness/target.ts'
import { createTypedTopic } from './admin.ts'
import { consumeScenarios } from './consume-scenarios.ts'
import { consumerScenario, producerScenario, singleMessageScenario } from './operator-scenarios.ts'
import { runPageProgram } from './page-programs.ts'
import { awaitStored, ScenarioContext, warmUp } from './scenario.ts'
import { languages, Sdk } from './sdks.ts'
import { liteScenario, liteSimpleScenario, sendScenarios } from './send-scenarios.ts'
import { type GrpcServers, isApart, startTarget } from './servers.ts'

const SCENARIO_MS = 120_000
/** Number of scenarios that run at the same time. Each of them starts clients, which costs more than all that follows. */
const SCENARIOS_AT_ONCE = 4

const scenarios = [...sendScenarios, ...consumeScenarios]
// The lite scenario comes first because it takes longest: Python's client gets the first messages of a lite topic after
// up to 30 s.
if (chosenTarget() === 'apogee' || isApart) scenarios.unshift(liteScenario)
if (chosenTarget() === 'apogee' || !isApart) scenarios.push(consumerScenario, producerScenario)
if (chosenTarget() === 'apogee') scenarios.push(singleMessageScenario)

const dir = temporaryFolder('grpc')
let servers: GrpcServers
before(async () => {
  servers = await startTarget(dir)
})
after(async () => {
  await servers.end()
})

// These programs use the SDKs' default timeout of 3 s, so they run one at a time, before the other tests.
if (isFullRun()) {
  // Apache's proxy fails the first receive of Python's SDK, which does not wait for its settings.
  const page = { timeout: 3 * SCENARIO_MS, skip: chosenTarget() !== 'apogee' }
  test('the programs of docs/guide/grpc-sdks.md send and receive', page, async () => {
    await createTypedTopic(servers.brokerAddr, 'orders', { queues: 1 })
    await servers.awaitRoute('orders')
    const folder = temporaryFolder('grpc-page')
    for (const name of languages) {
      match(await runPageProgram(name, servers.endpoints, folder), /^order 17$/m)
    }
    await awaitStored(servers.brokerAddr, 'orders', languages.length)
  })
}

describe(`gRPC clients with ${chosenTarget()}`, { concurrency: true }, () => {
  for (const language of languages) {
    describe(language, { concurrency: SCENARIOS_AT_ONCE }, () => {
      let sdk: Sdk
      before(async () => {
        sdk = await Sdk.start(language, servers.endpoints, dir)
        await warmUp(sdk, servers)
      })
      after(async () => {
        await sdk.kill()
      })
      const own = language === 'python' && chosenTarget() === 'apogee' ? [liteSimpleScenario] : []
      for (const [index, { name, run }] of [...scenarios, ...own].entries()) {
        test(name, { timeout: SCENARIO_MS }, async () => {
          await run(new ScenarioContext(sdk, servers, `${language}${index}`))
        })
      }
    })
  }
})
