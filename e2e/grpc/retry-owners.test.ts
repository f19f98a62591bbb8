// Groups and topics whose names overlap, with the unmodified SDK for Node.js and the commands of an operator.
import { deepEqual } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { chosenTarget } from '../harness/target.ts'
import { createRetryGroup, createTypedTopic } from './admin.ts'
import { NodeScene } from './node-scene.ts'
import { awaitStored } from './scenario.ts'

const COUNT = 5
const HIDDEN_MS = 30_000

describe('retries of groups whose names overlap', { skip: chosenTarget() !== 'apogee' }, () => {
  const scene = new NodeScene('retry-owners')

  /** Sends messages whose bodies begin with the name of the group, and lets them fail once. */
  async function fail(group: string, topic: string): Promise<void> {
    const { sdk, servers } = scene
    await createTypedTopic(servers.brokerAddr, topic, { queues: 1 })
    await createRetryGroup(servers.brokerAddr, group, { policy: 'EXPONENTIAL' })
    await servers.awaitRoute(topic)
    await sdk.consume('simple', topic, group)
    await sdk.send(topic, { prefix: group, count: COUNT })
    const received = await sdk.receive(group, HIDDEN_MS)
    for (const { messageId } of received) await sdk.hide(group, messageId, 1000)
    await awaitStored(servers.brokerAddr, `%RETRY%${group}+${topic}`, COUNT)
  }

  async function assertRetries(group: string, topic: string): Promise<void> {
    const { sdk } = scene
    const again = await sdk.receive(group, HIDDEN_MS)
    deepEqual(
      again.map((one) => [one.topic, one.body.replace(/\W.*/, ''), one.attempt]),
      Array.from({ length: COUNT }, () => [topic, group, 2]),
    )
    for (const { messageId } of again) await sdk.acknowledge(group, messageId)
  }

  const run = (...words: string[]): Promise<string> => scene.command(...words, '--yes')

  test('each group gets its own, also after another topic and group are deleted', {
    timeout: 120_000,
  }, async () => {
    const { sdk, servers } = scene
    await Promise.all([fail('shop', 'order_paid'), fail('shop_order', 'paid')])
    await assertRetries('shop_order', 'paid')
    await sdk.stopConsumer('shop_order')
    await createRetryGroup(servers.brokerAddr, 'shop_order_paid', {})
    await run('topic', 'delete', 'paid')
    await run('group', 'delete', 'shop_order_paid')
    await assertRetries('shop', 'order_paid')
  })
})
