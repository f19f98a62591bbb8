// Apogee's client consumes the inner batches that Apache's broker stores in topics with batch queues.
import { deepEqual } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { RocketMQ } from '@apogee/client'
import { encodeBatch, formatProperties, RequestCode } from '@apogee/protocol'
import { startApache } from '../harness/apache.ts'
import { delayConf } from '../harness/delay-levels.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { createTopic, RawClient, waitForRoute } from '../harness/raw-client.ts'
import { endTarget } from '../harness/start-target.ts'
import type { Target } from '../harness/target.ts'
import { until } from '../harness/until.ts'

const TOPIC = 'Batched'
const WAIT_MS = 60_000
const BATCHES = [
  ['a', 'b', 'c'],
  ['d', 'e'],
]
const ALL = BATCHES.flat()
const OPTIONS = { subscriptions: { [TOPIC]: '*' }, from: 'first' } as const

/** Sends a batch as Java does. The id on the batch itself makes it an inner batch. */
async function sendBatch(client: RawClient, texts: readonly string[]): Promise<void> {
  const idOf = (text: string) => new Map([['UNIQ_KEY', `id-${text}`]])
  const entries = texts.map((text) => ({
    flag: 0,
    body: Buffer.from(text),
    properties: idOf(text),
  }))
  const fields = {
    producerGroup: 'batch_senders',
    topic: TOPIC,
    defaultTopic: 'TBW102',
    defaultTopicQueueNums: 1,
    queueId: 0,
    sysFlag: 0,
    bornTimestamp: Date.now(),
    flag: 0,
    properties: formatProperties(idOf(texts.join(''))),
    batch: true,
  }
  await client.request(RequestCode.SEND_MESSAGE, fields, encodeBatch(entries))
}

describe("inner batches of Apache's broker", () => {
  const dir = temporaryFolder('batch-queues')
  let target: Target

  before(async () => {
    target = await startApache({ dir, brokerConf: delayConf })
    await createTopic(target.brokerAddr, TOPIC, 1, { attributes: '+queue.type=BatchCQ' })
    await waitForRoute(target.namesrvAddr, TOPIC)
    const client = await RawClient.connect(target.brokerAddr)
    for (const texts of BATCHES) await sendBatch(client, texts)
    client.close()
  })
  after(() => endTarget(target))

  test('a pull consumer starts inside a batch', async () => {
    await using mq = new RocketMQ({ nameservers: target.namesrvAddr })
    const consumer = await mq.pullConsumer({ group: 'batch_seekers', ...OPTIONS })
    await until('the queue is assigned', WAIT_MS, () => consumer.queues().length > 0)
    await consumer.seek(1)
    const seen: string[] = []
    const records = new Set<string>()
    await until('the entries arrive', WAIT_MS, async () => {
      for (const { body, offsetMessageId, queueOffset } of await consumer.poll()) {
        seen.push(`${queueOffset} ${body.toString()}`)
        records.add(offsetMessageId)
      }
      return seen.length >= 4
    })
    deepEqual([seen, records.size], [['1 b', '2 c', '3 d', '4 e'], BATCHES.length])
  })

  for (const mode of ['pull', 'pop'] as const) {
    test(`only the failed entry is retried (${mode})`, async () => {
      await using mq = new RocketMQ({ nameservers: target.namesrvAddr })
      const consumer = await mq.consumer({ group: `batch_${mode}`, mode, ...OPTIONS })
      const seen: string[] = []
      await consumer.run(({ body, reconsumeTimes }) => {
        seen.push(String(body))
        if (String(body) === 'b' && reconsumeTimes === 0) throw new Error('first attempt')
      })
      await until('the retry arrives', WAIT_MS, () => seen.length > ALL.length)
      await consumer.close()
      deepEqual(seen, [...ALL, 'b'])
    })
  }
})
