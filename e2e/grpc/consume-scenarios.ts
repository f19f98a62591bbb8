// Filters, retries, dead letters and the simple consumer.
import { deepEqual } from 'node:assert/strict'
import { bodies, bodiesOf } from '../harness/expect.ts'
import type { Scenario, ScenarioContext } from './scenario.ts'
import { assertDelivered } from './send-scenarios.ts'

async function filters(context: ScenarioContext): Promise<void> {
  const { sdk } = context
  const topic = await context.topic()
  const sent = await sdk.send(topic, { count: 9, tags: 'red,green,blue', 'property.number': '#' })
  const cases = [
    { expression: 'red || blue', wanted: sent.filter((_, index) => index % 3 !== 1) },
    { expression: 'number > 3 AND number <= 6', type: 'SQL92', wanted: sent.slice(4, 7) },
  ]
  await Promise.all(
    cases.map(async ({ wanted, ...filter }) => {
      const group = await context.group()
      await sdk.consume('push', topic, group, filter)
      assertDelivered(await context.drain(group, wanted), wanted)
    }),
  )
}

/** Checks that a refused message comes again, and that it becomes a dead letter after too many deliveries. */
async function retries(context: ScenarioContext): Promise<void> {
  const { sdk } = context
  const topic = await context.topic()
  const [patient, stubborn] = [await context.group(), await context.group({ retries: 1 })]
  const sent = await sdk.send(topic, { count: 3 })
  const twice = bodies('message', 3).flatMap((body) => [`${body} 1`, `${body} 2`])
  const judge = async (group: string, fail: number | string): Promise<void> => {
    await sdk.consume('push', topic, group, { fail })
    const received = await context.drain(group, 6)
    const deliveries = received.map(({ attempt, body }) => `${body} ${attempt}`)
    deepEqual(deliveries.toSorted(), twice)
  }
  await Promise.all([judge(patient, 1), judge(stubborn, 'always')])
  await context.awaitDeadLetters(stubborn, sent.length)
}

/** Checks that acknowledged messages are gone, and that hidden ones come again when their time is over. */
async function simple(context: ScenarioContext): Promise<void> {
  const { sdk } = context
  const topic = await context.topic({ queues: 1 })
  const group = await context.group()
  await sdk.consume('simple', topic, group)
  const sent = await sdk.send(topic, { count: 4 })
  const received = await sdk.receive(group, 30_000)
  assertDelivered(received, sent)
  deepEqual(bodiesOf(received), bodies('message', 4))
  const [hidden, ...done] = received
  for (const { messageId } of done) await sdk.acknowledge(group, messageId)
  await sdk.hide(group, hidden!.messageId, 1000)
  const again = await sdk.receive(group, 30_000)
  deepEqual(
    again.map(({ attempt, messageId }) => [attempt, messageId]),
    [[2, hidden!.messageId]],
  )
  await sdk.acknowledge(group, hidden!.messageId)
}

export const consumeScenarios: readonly Scenario[] = [
  { name: 'tags and SQL92 expressions select messages', run: filters },
  { name: 'a refused message comes again, until it is a dead letter', run: retries },
  { name: 'a simple consumer acknowledges and hides messages', run: simple },
]
