// Skips the message that blocks a running Java push consumer. The long backlog makes an orderly one stop pulling.
import { deepEqual, equal } from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { startSingle } from '../browser/clusters.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'

const BLOCKING = 3
const WAIT_MS = 120_000

const scene = await startSingle()
const producer = await scene.client('shop').producer({ group: 'shop' })
after(async () => {
  await scene.close()
  await endAllProcesses()
})

async function skips(
  client: ClientProgram,
  name: string,
  orderly: boolean,
  count: number,
): Promise<void> {
  const { groups } = scene.admin
  await scene.topic(name, 1)
  for (let sent = 0; sent < count; sent += 10) {
    await producer.send(Array.from({ length: 10 }, () => ({ topic: name, body: 'order' })))
  }
  await client.run('start-consumer', {
    name,
    topic: name,
    group: name,
    instance: name,
    defaults: true,
    orderly,
    blockAt: BLOCKING,
  })
  const reaches = (offset: number): Promise<unknown> =>
    until(`${name} is at offset ${offset}`, WAIT_MS, async () =>
      (await groups.lag(name)).queues.some(({ committedOffset }) => committedOffset === offset),
    )
  await reaches(BLOCKING)
  const { findings } = await groups.why(name)
  const blocking = findings.find(({ code }) => code === 'QUEUE_STUCK')?.blocking
  equal(blocking?.offset, BLOCKING, JSON.stringify(findings))
  await groups.skipMessage(name, blocking)
  await reaches(count)
  const { received } = await client.run('stop-consumer', { name })
  const offsets = received.map(({ queueOffset }) => queueOffset)
  const expected = [...Array(count).keys()].filter((offset) => offset !== BLOCKING)
  deepEqual(orderly ? offsets : [...new Set(offsets)].sort((a, b) => a - b), expected)
}

describe('skipping the blocking message', { concurrency: true }, () => {
  for (const [number, version] of [rocketmqVersions.current, rocketmqVersions.last4].entries()) {
    if (!isClientInRun(version)) continue
    const client = startJavaClient({
      version,
      namesrvAddr: scene.nameserver,
      dir: temporaryFolder('skip'),
    })
    for (const mode of ['orderly', 'concurrent']) {
      for (const count of [10, 2200]) {
        test(`${version}, ${mode}, ${count} messages`, async () =>
          await skips(await client, `${mode}-${count}-${number}`, mode === 'orderly', count))
      }
    }
  }
})
