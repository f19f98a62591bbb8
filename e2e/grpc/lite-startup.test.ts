import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { ScenarioContext } from './scenario.ts'
import { Sdk } from './sdks.ts'
import { startApart } from './servers.ts'

/** The SDK requests its assignment after 1 s, and its requests time out after 3 s. */
const STALL_MS = 2500

after(endAllProcesses)

test('a Java lite consumer that starts during a broker stall receives messages', async () => {
  const dir = temporaryFolder('grpc-lite-startup')
  const servers = await startApart({ dir, broker: 'apogee', proxy: 'apogee' })
  const sdk = await Sdk.start('java', servers.endpoints, dir)
  const context = new ScenarioContext(sdk, servers, 'stall')
  const topic = await context.topic({ type: 'LITE' })
  const group = await context.group({ liteTopic: topic })
  // The proxy caches the route and the group, so that only the next subscription waits for the broker.
  await sdk.consume('lite', topic, group, { lite: 'one' })
  await sdk.stopConsumer(group)

  servers.broker.suspend()
  await Promise.all([
    sdk.consume('lite', topic, group, { lite: 'one' }),
    sleep(STALL_MS).then(() => servers.broker.resume()),
  ])
  await sdk.awaitMessages(group, await sdk.send(topic, { lite: 'one' }))
})
