// Fills the last few places of a broker that is close to its default limits, and checks the refusal of one more.
import { largeGroup, largeTopic } from '@apogee/broker/testing'
import type { Frame } from '../../e2e/harness/frames.ts'
import { codes, RawClient, waitForRoute } from '../../e2e/harness/raw-client.ts'

/** The number of free places that the prepared tables and the consumers leave. */
export const ROOM = 50
const LITE_PARENT = 'lite-parent'
const LITE_TOPICS_MAX = 20_000

async function fill(refusal: RegExp, add: (index: number) => Promise<Frame>): Promise<number> {
  for (let index = 0; index <= ROOM; index++) {
    const { code, remark } = await add(index)
    if (code === 0) continue
    if (index > 0 && refusal.test(remark ?? '')) return index
    throw new Error(`expected ${refusal} after at least one success, got ${code} ${remark}`)
  }
  throw new Error(`no refusal with ${refusal}`)
}

export async function reachTableLimits(address: string, namesrvAddr: string): Promise<void> {
  const client = await RawClient.connect(address)
  try {
    await client.createTopic(LITE_PARENT, 1, { attributes: '+message.type=LITE' })
    const queues = { readQueueNums: 8, writeQueueNums: 8, perm: 6, topicFilterType: 'SINGLE_TAG' }
    const topics = await fill(/topicsMax=100000/, (index) =>
      client.request(codes.createTopic, { topic: `last-${index}`, defaultTopic: 'a', ...queues }),
    )
    await waitForRoute(namesrvAddr, `last-${topics - 1}`)
    await fill(/groupsMax=100000/, (index) =>
      client.request(codes.createGroup, {}, Buffer.from(`{"groupName":"last-${index}"}`)),
    )
    await fill(/offsetsMax/, (index) => {
      const queue = { consumerGroup: largeGroup(0), topic: largeTopic(1000 + index), queueId: 0 }
      return client.request(codes.updateConsumerOffset, { ...queue, commitOffset: 0 })
    })
  } finally {
    client.close()
  }
}

export async function reachConnectionLimit(address: string): Promise<void> {
  const clients: RawClient[] = []
  try {
    await fill(/connectionsMax=16000/, async () => {
      const client = await RawClient.connect(address)
      clients.push(client)
      return await client.request(codes.maxOffset, { topic: largeTopic(0), queueId: 0 })
    })
  } finally {
    for (const client of clients) client.close()
  }
}

/** Needs the topic that `reachTableLimits` creates. */
export async function reachLiteTopicLimit(address: string): Promise<void> {
  const client = await RawClient.connect(address)
  const send = (index: number): Promise<Frame> => {
    const fields = { a: 'lite', b: LITE_PARENT, c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0 }
    const properties = `__LITE_TOPIC\u0001lite-${index}\u0002`
    return client.request(codes.sendMessageV2, { ...fields, i: properties }, Buffer.from('m'))
  }
  try {
    for (let index = 0; index <= LITE_TOPICS_MAX; index++) {
      const { code, remark } = await send(index)
      const isExpected =
        index < LITE_TOPICS_MAX ? code === 0 : /maxLmqConsumeQueueNum/.test(remark ?? '')
      if (!isExpected) throw new Error(`lite topic ${index + 1}: ${code} ${remark}`)
    }
  } finally {
    client.close()
  }
}
