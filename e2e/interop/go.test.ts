// Runs the unmodified Go client against INTEROP_TARGET.
import { deepEqual, equal } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { ClientProgram } from '../harness/client-program.ts'
import { assertDelivered } from '../harness/expect.ts'
import { startGoClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { endTarget, startTarget } from '../harness/start-target.ts'
import { chosenTarget, type Target } from '../harness/target.ts'
import { broadcast, continues } from './consume-scenarios.ts'
import type { Scenario, ScenarioContext } from './scenario.ts'
import { sync } from './send-scenarios.ts'

async function pull(context: ScenarioContext): Promise<void> {
  const { client, topic, target } = context
  await client.run('create-topic', { topic, queues: 2 })
  const { sent } = await client.run('send', { topic, count: 20 })
  const args = {
    topic,
    group: `${topic}_group`,
    queues: 2,
    batch: 4,
    brokerName: target.brokerName,
  }
  const { received, pulls } = await client.run('default-pull', { ...args, once: true })
  equal(pulls.length, 2)
  for (const step of pulls) deepEqual([step.status, step.min, step.max], ['FOUND', 0, 10])
  const early = sent.filter((message) => message.queueOffset < 4)
  assertDelivered(received, early)
}

const scenarios: readonly Scenario[] = [
  { name: 'synchronous sends arrive where their acknowledgement says', run: sync },
  { name: 'broadcast reaches every consumer', run: broadcast },
  { name: 'a group continues where it stopped', run: continues },
  { name: 'the pull consumer reads from an offset', run: pull },
]

describe(`Go client with ${chosenTarget()}`, { concurrency: 3 }, () => {
  const dir = temporaryFolder('go')
  let target: Target
  let client: ClientProgram
  let counter = 0

  before(async () => {
    target = await startTarget({ dir })
    client = await startGoClient(target.namesrvAddr, target.brokerAddr, dir)
  })
  after(async () => {
    await client.stop()
    await endTarget(target)
  })

  for (const scenario of scenarios) {
    test(scenario.name, { timeout: 90_000 }, async () => {
      const topic = `GoTopic${++counter}`
      await scenario.run({ client, target, topic, unique: () => ++counter })
    })
  }
})
