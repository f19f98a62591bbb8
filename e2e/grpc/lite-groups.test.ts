// The attributes of lite groups with Java's SDK. INTEROP_TARGET=apache runs the same tests against Apache RocketMQ.
import { deepEqual } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { bodiesOf } from '../harness/expect.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { chosenTarget } from '../harness/target.ts'
import { ScenarioContext, warmUp } from './scenario.ts'
import { Sdk } from './sdks.ts'
import { type GrpcServers, startApart } from './servers.ts'

const EXCLUSIVE = { '+lite.sub.model': 'Exclusive' }
let servers: GrpcServers
let sdk: Sdk

before(async () => {
  const dir = temporaryFolder('grpc-lite-groups')
  servers = await startApart({ dir, broker: chosenTarget(), proxy: chosenTarget() })
  sdk = await Sdk.start('java', servers.endpoints, dir)
  await warmUp(sdk, servers)
})
after(endAllProcesses)

async function create(prefix: string, attributes: Record<string, string>) {
  const context = new ScenarioContext(sdk, servers, prefix)
  const topic = await context.topic({ type: 'LITE' })
  return { topic, group: await context.group({ attributes, isOrdered: true, liteTopic: topic }) }
}

describe(`lite groups with ${chosenTarget()}`, () => {
  test('a wildcard group receives all lite topics', async () => {
    const { group, topic } = await create('wildcard', { '+lite.sub.wildcard': 'true' })
    await sdk.consume('lite', topic, group)
    const sent = await sdk.send(topic, { count: 12, lite: 'one,two,three' })
    deepEqual(bodiesOf(await sdk.awaitMessages(group, sent)).sort(), bodiesOf(sent).sort())
  })

  for (const resets of [false, true]) {
    test(`a second consumer takes over a lite topic ${resets ? 'from its start' : 'at its offset'}`, async () => {
      const attributes = { ...EXCLUSIVE, '+lite.sub.reset.offset.exclusive': String(resets) }
      const { group, topic } = await create(`exclusive_${resets}`, attributes)
      await sdk.consume('lite', topic, group, { lite: 'one,two' })
      // The second message is delivered only after the first is acknowledged.
      const early = await sdk.send(topic, { prefix: 'early', lite: 'one' })
      await sdk.awaitMessages(group, early)
      early.push(...(await sdk.send(topic, { prefix: 'next', lite: 'one' })))
      await sdk.awaitMessages(group, early)

      const name = `${group}_second`
      await sdk.consume('lite', topic, group, { name, lite: 'one' })
      const late = await sdk.send(topic, { count: 12, lite: 'one' })
      const kept = await sdk.send(topic, { prefix: 'kept', lite: 'two' })
      deepEqual(
        bodiesOf(await sdk.awaitMessages(name, late)),
        bodiesOf(resets ? [...early, ...late] : late),
      )
      deepEqual(bodiesOf(await sdk.awaitMessages(group, kept)), bodiesOf([...early, ...kept]))
    })
  }
})
