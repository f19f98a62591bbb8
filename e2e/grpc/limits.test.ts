// Rate limits and the TTL, set with Apache's mqadmin, for Java clients with default settings and the Node.js gRPC SDK.
import { deepEqual, doesNotMatch, match, ok, rejects } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { rocketmqVersions } from '../harness/builds.ts'
import { startJavaClient, startMqadmin } from '../harness/java-client.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { chosenTarget } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { NodeScene } from './node-scene.ts'

const RATE = 10
const COUNT = 10 * RATE
/** A Java consumer that drops the heartbeat after its first rebalance receives nothing until the next one, 30 s later. */
const TTL_S = 60
const WAIT_MS = 90_000
const JAVA_GROUPS = { push: {}, orderly: { orderly: true }, broadcast: { model: 'BROADCASTING' } }

function assertPaced(
  group: string,
  received: readonly { body: string; receivedAt: number }[],
): void {
  deepEqual(
    received.filter(({ body }) => !body.startsWith('live')),
    [],
    group,
  )
  const spanMs = received.at(-1)!.receivedAt - received[0]!.receivedAt
  ok(received.length >= COUNT, group)
  assertBound(spanMs > 9000 && spanMs < 11_000, `${group} took ${spanMs} ms`)
}

describe('rate limits and TTL', { skip: chosenTarget() !== 'apogee' }, () => {
  const scene = new NodeScene('limits')

  test('unmodified clients are throttled, and skip expired messages', {
    timeout: 360_000,
  }, async (t) => {
    const { context, sdk, servers } = scene
    const { brokerAddr: b, namesrvAddr } = servers
    const dir = temporaryFolder('limits')
    const java = await startJavaClient({ version: rocketmqVersions.current, namesrvAddr, dir })
    const mqadmin = await startMqadmin(namesrvAddr, dir)
    t.after(() => Promise.all([java.kill(), mqadmin.kill()]))
    const [topic, limited, grpc] = [
      await context.topic(),
      await context.topic(),
      await context.group(),
    ]
    const update = async (name: string, a: string): Promise<string> =>
      (await mqadmin.run('updateTopic', { b, t: name, a })).output
    await java.run('send', { topic, count: 50, prefix: 'old', defaults: true })
    const expiredMs = Date.now() + TTL_S * 1000
    match(await update(topic, '+message.ttl=soon'), /must be an integer/)
    await update(topic, `+message.ttl=${TTL_S}`)
    await mqadmin.run('updateTopic', { b, t: topic })

    await update(limited, '+max.send.tps=1')
    await rejects(
      java.run('send', { topic: limited, count: 50, defaults: true }),
      /max\.send\.tps=1/,
    )
    await rejects(sdk.send(limited, { count: 50 }), /max\.send\.tps=1/)
    doesNotMatch(await update(limited, '-max.send.tps'), /Exception/)
    await sdk.send(limited, { count: 50 })

    for (const g of [...Object.keys(JAVA_GROUPS), grpc]) {
      await mqadmin.run('updateSubGroup', { b, g, '-attributes': `+max.receive.tps=${RATE}` })
      await mqadmin.run('updateSubGroup', { b, g, d: true })
      match((await mqadmin.run('getConsumerConfig', { g })).output, /max\.receive\.tps=10/)
    }
    await until('the old messages have expired', WAIT_MS, async () => Date.now() > expiredMs)
    await java.run('send', { topic, count: COUNT, prefix: 'live', defaults: true })
    await sdk.consume('push', topic, grpc)
    for (const [name, mode] of Object.entries(JAVA_GROUPS))
      await java.run('start-consumer', {
        name,
        topic,
        group: name,
        instance: name,
        defaults: true,
        ...mode,
      })
    await java.run('await-consumer', { name: 'push', expected: RATE, timeoutMs: WAIT_MS })
    match(
      await scene.command('group', 'why', 'push', '--interval', '1'),
      /max\.receive\.tps=10[\s\S]*50 messages/,
    )
    for (const name of Object.keys(JAVA_GROUPS)) {
      const wanted = { name, expected: COUNT, timeoutMs: WAIT_MS }
      assertPaced(name, (await java.run('await-consumer', wanted)).received)
    }
    assertPaced(grpc, await sdk.awaitDeliveries(grpc, COUNT))
  })
})
