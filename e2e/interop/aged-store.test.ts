// The Java client with default settings, while queue offsets pass 2^31 and 2^32 and the log passes 2^40.
import { equal, ok } from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { writeAgedStore } from '@apogee/broker/testing'
import { nodeEnv } from '@apogee/env/node'
import { startApogee } from '../harness/apogee.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import { awaitDrained } from '../harness/drained.ts'
import { assertDelivered, decodeOffsetMessageId } from '../harness/expect.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'

const COUNT = 40
const LOG_LIMIT = 2 ** 40

after(endAllProcesses)

for (const bits of [31, 32]) {
  test(`Java sends, consumes and commits across queue offset 2^${bits}`, async () => {
    const dir = temporaryFolder('aged')
    const topic = 'orders'
    const brokerConf = { mappedFileSizeCommitLog: 8 << 20, storePathRootDir: join(dir, 'store') }
    const queueOffset = 2 ** bits - COUNT / 2
    const age = { logOffset: LOG_LIMIT - 2000, queueOffset, topics: { [topic]: 1 } }
    await writeAgedStore(brokerConf, age, nodeEnv())
    const { brokerAddr, namesrvAddr } = await startApogee({ dir, brokerConf })
    const client = await startJavaClient({ version: rocketmqVersions.current, namesrvAddr, dir })
    await client.run('create-topic', { topic, queues: 1 })
    const { sent } = await client.run('send', {
      topic,
      count: COUNT,
      defaults: true,
      instance: 'shop',
    })
    equal(sent[0]!.queueOffset, queueOffset)
    equal(sent.at(-1)!.queueOffset, queueOffset + COUNT - 1)
    ok(decodeOffsetMessageId(sent.at(-1)!.offsetMsgId).offset > LOG_LIMIT)
    const name = 'billing'
    await client.run('start-consumer', { name, topic, group: name, instance: name, defaults: true })
    await client.run('await-consumer', { name, expected: COUNT, timeoutMs: 120_000 })
    await awaitDrained(brokerAddr, name)
    assertDelivered((await client.run('stop-consumer', { name })).received, sent)
  })
}
