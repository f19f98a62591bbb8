// Resets, clones and deletions while messages wait or have failed, with the unmodified SDK for Node.js.
import { deepEqual } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { popRetryTopicV2Of } from '@apogee/protocol'
import { bodiesOf } from '../harness/expect.ts'
import { chosenTarget } from '../harness/target.ts'
import { createTypedTopic } from './admin.ts'
import { NodeScene } from './node-scene.ts'
import { awaitStored } from './scenario.ts'
import type { SdkReceipt } from './sdks.ts'

const LIMIT = { timeout: 120_000 }
const HIDDEN_MS = 600_000
/** Longer than the deletion and the creation of a topic take on a busy machine. */
const DELAY_MS = 10_000

describe('changes of groups and topics', { skip: chosenTarget() !== 'apogee' }, () => {
  const scene = new NodeScene('changes')

  const admin = (...words: string[]): Promise<string> => scene.command(...words, '--yes')

  /** Receives and acknowledges until the last message that was sent has come. Returns the sorted bodies. */
  async function receiveUpTo(group: string, [last]: readonly SdkReceipt[]): Promise<string[]> {
    const { sdk } = scene
    const bodies: string[] = []
    while (!bodies.includes(last!.body)) {
      for (const { body, messageId } of await sdk.receive(group, HIDDEN_MS)) {
        bodies.push(body)
        await sdk.acknowledge(group, messageId)
      }
    }
    return bodies.sort()
  }

  test('a clone takes over failed messages, and a reset to now skips them', LIMIT, async () => {
    const { context, sdk, servers } = scene
    const topic = await context.topic({ queues: 1 })
    const [group, clone] = [await context.group(), await context.group()]
    await sdk.consume('simple', topic, group)
    const old = await sdk.send(topic, { count: 6, prefix: 'old' })
    const [acknowledged, , ...failed] = await sdk.receive(group, HIDDEN_MS)
    await sdk.acknowledge(group, acknowledged!.messageId)
    for (const { messageId } of failed) await sdk.hide(group, messageId, 1000)
    await awaitStored(servers.brokerAddr, popRetryTopicV2Of(topic, group), failed.length)
    await admin('group', 'clone-offset', '-s', group, '-d', clone, '-t', topic)
    await admin('group', 'reset-offset', group, '-t', topic, '--to', 'now')
    const fresh = await sdk.send(topic, { prefix: 'fresh' })
    deepEqual(await receiveUpTo(group, fresh), bodiesOf(fresh))
    await sdk.consume('simple', topic, clone)
    deepEqual(await receiveUpTo(clone, fresh), bodiesOf([...fresh, ...old.slice(1)]))
  })

  test('a topic made again does not deliver the timer messages of the old one', LIMIT, async () => {
    const { context, sdk, servers } = scene
    const options = { type: 'DELAY', queues: 1 } as const
    const topic = await context.topic(options)
    const group = await context.group()
    await sdk.send(topic, { count: 5, prefix: 'old', delayMs: DELAY_MS })
    await admin('topic', 'delete', topic)
    await createTypedTopic(servers.brokerAddr, topic, options)
    await servers.awaitRoute(topic)
    await sdk.consume('simple', topic, group)
    const fresh = await sdk.send(topic, { prefix: 'fresh', delayMs: DELAY_MS })
    deepEqual(await receiveUpTo(group, fresh), bodiesOf(fresh))
  })
})
