// Fills the last few places of a broker that is close to its default limits, and checks the refusal of one more.
import { largeGroup, largeTopic } from '@apogee/broker/testing'
import type { Frame } from '../../e2e/harness/frames.ts'
import { codes, RawClient, waitForRoute } from '../../e2e/harness/raw-client.ts'

/** The number of free places that the prepared tables and the consumers leave. */
export const ROOM = 50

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
