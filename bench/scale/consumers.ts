// Runs thousands of minimal consumers in a child process. Consumer n has its own connection and group, and long-polls
// queue 0 of topic n. Any message from the parent closes all connections. The parent gets a message whenever all
// consumers have pulled successfully again.
import { setTimeout as sleep } from 'node:timers/promises'
import { largeGroup, largeTopic } from '@apogee/broker/testing'
import { codes, type Fields, RawClient } from '../../e2e/harness/raw-client.ts'

const HEARTBEAT = 34
const QUERY_OFFSET = 14
const CONSUMER_LIST = 38
/** Found, not found, retry immediately, offset moved. */
const PULL_RESULTS = [0, 19, 20, 21]
const COMMIT_FLAG = 1
const SUSPEND_FLAG = 2
/** The defaults of Java's push consumer. */
const HEARTBEAT_MS = 30_000
const SUSPEND_MS = 15_000
const RETRY_MS = 3000
/** Keeps each source address below connectionsPerAddressMax, and its search for a free port short. */
const SOURCES = 200

const count = Number(process.argv[2])
const addresses = process.argv.slice(3)
const clients = new Set<RawClient>()
const consuming = new Set<number>()

function heartbeatOf(index: number): Buffer {
  const groupName = largeGroup(index)
  const subscribe = (topic: string): object => ({ topic, subString: '*', subVersion: 1 })
  const consumer = {
    groupName,
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet: [subscribe(largeTopic(index)), subscribe(`%RETRY%${groupName}`)],
  }
  return Buffer.from(JSON.stringify({ clientID: `client-${index}`, consumerDataSet: [consumer] }))
}

async function consume(client: RawClient, index: number): Promise<never> {
  const ask = async (code: number, fields: Fields, body?: Buffer): Promise<Fields> => {
    const response = await client.request(code, fields, body)
    if (PULL_RESULTS.includes(response.code)) return response.fields
    throw new Error(`request ${code}: ${response.code} ${response.remark}`)
  }
  const queue = { consumerGroup: largeGroup(index), topic: largeTopic(index), queueId: 0 }
  const pull = { ...queue, maxMsgNums: 32, subVersion: 1, suspendTimeoutMillis: SUSPEND_MS }
  await ask(HEARTBEAT, {}, heartbeatOf(index))
  await ask(CONSUMER_LIST, { consumerGroup: queue.consumerGroup })
  let offset = (await ask(QUERY_OFFSET, queue))['offset']!
  // The first pull returns at once, which shows that the consumer is served.
  for (let sysFlag = 0; ; sysFlag = COMMIT_FLAG | SUSPEND_FLAG) {
    const fields = { ...pull, sysFlag, queueOffset: offset, commitOffset: offset }
    offset = (await ask(codes.pullMessage, fields))['nextBeginOffset']!
    if (sysFlag === 0 && consuming.add(index).size === count) process.send!('consuming')
  }
}

async function runConsumer(index: number): Promise<never> {
  let client: RawClient | null = null
  const beat = (): void => client?.send(HEARTBEAT, {}, heartbeatOf(index), () => {})
  setTimeout(() => setInterval(beat, HEARTBEAT_MS), (index / count) * HEARTBEAT_MS)
  for (let attempt = index; ; attempt++) {
    try {
      const source = `127.0.0.${2 + (index % SOURCES)}`
      client = await RawClient.connect(addresses[attempt % addresses.length]!, source)
      clients.add(client)
      await consume(client, index)
    } catch {
      const isClosedByParent = client !== null && !clients.delete(client)
      consuming.delete(index)
      client?.close()
      client = null
      if (!isClosedByParent) await sleep(RETRY_MS)
    }
  }
}

process.on('disconnect', () => process.exit())
process.on('message', () => {
  for (const client of clients) client.close()
  clients.clear()
  consuming.clear()
})
for (let index = 0; index < count; index++) void runConsumer(index)
