// Scenarios for the gRPC SDKs.
import { deepEqual, equal, rejects } from 'node:assert/strict'
import { RETRY_MS } from '../grpc/admin.ts'
import type { Sdk } from '../grpc/sdks.ts'
import { assertSameBodies, bodiesOf } from '../harness/expect.ts'
import { keysOf } from './operator.ts'
import type { Scenario, Scene } from './scene.ts'

const INVISIBLE_MS = 30_000

/** Node.js follows only an exponential policy, and Python only a list of steps. */
export function retryPolicyOf({ language }: Sdk): object {
  return {
    type: language === 'nodejs' ? 'EXPONENTIAL' : 'CUSTOMIZED',
    exponentialRetryPolicy: { initial: RETRY_MS, max: RETRY_MS, multiplier: 1 },
    customizedRetryPolicy: { next: [RETRY_MS] },
  }
}

async function simple(sdk: Sdk, { group, reader, sender, topic }: Scene): Promise<void> {
  const sent = await sdk.send(topic, keysOf(sender))
  await sdk.consume('simple', topic, group, keysOf(reader))
  const { messageId } = sent[0]!
  assertSameBodies(await sdk.receive(group, INVISIBLE_MS), bodiesOf(sent))
  await sdk.hide(group, messageId, 1000)
  deepEqual(
    (await sdk.receive(group, INVISIBLE_MS)).map(({ attempt }) => attempt),
    [2],
  )
  await sdk.acknowledge(group, messageId)
}

async function deadLetters(sdk: Sdk, scene: Scene): Promise<void> {
  const { group, reader, sender, topic } = scene
  await sdk.send(topic, { ...keysOf(sender), groups: 'a' })
  await sdk.consume('push', topic, group, { ...keysOf(reader), fail: 'always' })
  await scene.operator.awaitStored(`%DLQ%${group}`, 1)
}

function transaction(outcomes: 'commit' | 'commit-later'): Scenario<Sdk>['run'] {
  return async (sdk, scene) => {
    const { group, reader, sender, topic } = scene
    const sent = await sdk.send(topic, { ...keysOf(sender), outcomes })
    await sdk.consume('push', topic, group, keysOf(reader))
    await sdk.awaitMessages(group, sent)
    await scene.awaitDrained()
    assertSameBodies(sdk.deliveries(group), bodiesOf(sent))
  }
}

async function refusals(sdk: Sdk, scene: Scene): Promise<void> {
  const { group, operator, topic } = scene
  // Python's SDK does not pass the status on, and its simple consumer notices a refusal only when it receives.
  const text = sdk.language === 'python' ? /failed to fetch topic/ : /40100|unauthorized/i
  const tries = (await scene.outsiders()).flatMap(({ keys, name }) => {
    const starting = sdk.consume('simple', topic, group, { ...keys, name })
    return [
      rejects(sdk.send(topic, { ...keys }), text),
      rejects(
        starting.then(() => sdk.receive(name, INVISIBLE_MS)),
        text,
      ),
    ]
  })
  await Promise.all(tries)
  equal(await operator.raw.maxOffset(topic, 0), 0)
}

export const grpcScenarios: readonly Scenario<Sdk>[] = [
  { name: 'a simple consumer receives, hides and acknowledges', run: simple },
  {
    name: 'an ordered push consumer retries a message until it is a dead letter',
    run: deadLetters,
    topicType: 'FIFO',
    group: { consumeMessageOrderly: true, retryMaxTimes: 1 },
  },
  { name: 'a sender commits a transaction', run: transaction('commit'), topicType: 'TRANSACTION' },
  {
    name: 'a sender answers the check of a transaction',
    run: transaction('commit-later'),
    topicType: 'TRANSACTION',
    isApogeeOnly: true,
  },
  { name: 'wrong keys, no keys and too few rights neither send nor receive', run: refusals },
]
