import { setTimeout as sleep } from 'node:timers/promises'
import { awaitDrained } from '../harness/drained.ts'
import { RawClient } from '../harness/raw-client.ts'
import {
  createRetryGroup,
  createTypedTopic,
  type GroupOptions,
  type TopicOptions,
} from './admin.ts'
import type { Sdk, SdkMessage, SdkReceipt } from './sdks.ts'
import type { GrpcServers } from './servers.ts'

const STORED_MS = 30_000
const POLL_MS = 50
const WARM_UP_MS = 45_000

export interface Scenario {
  readonly name: string
  readonly run: (context: ScenarioContext) => Promise<void>
}

/** The servers on which topics and groups are created. */
export type Place = Pick<GrpcServers, 'awaitRoute' | 'brokerAddr'>

/** The SDK and the servers of one scenario. Every topic and group that it creates has a name of its own. */
export class ScenarioContext {
  readonly sdk: Sdk
  readonly servers: Place
  private readonly prefix: string
  private made = 0

  constructor(sdk: Sdk, servers: Place, prefix: string) {
    this.sdk = sdk
    this.servers = servers
    this.prefix = prefix
  }

  /** Creates a topic, and waits until clients can find it. */
  async topic(options: TopicOptions = {}): Promise<string> {
    const topic = `${this.prefix}_topic${++this.made}`
    await createTypedTopic(this.servers.brokerAddr, topic, options)
    await this.servers.awaitRoute(topic)
    return topic
  }

  /** Creates a group whose messages come again after a second. */
  async group(options: GroupOptions = {}): Promise<string> {
    const group = `${this.prefix}_group${++this.made}`
    const policy = this.sdk.language === 'nodejs' ? 'EXPONENTIAL' : 'CUSTOMIZED'
    await createRetryGroup(this.servers.brokerAddr, group, { policy, ...options })
    return group
  }

  /** Waits for these messages, or for this number of deliveries, and for any extra ones. Returns all deliveries. */
  async drain(group: string, expected: readonly SdkReceipt[] | number): Promise<SdkMessage[]> {
    if (typeof expected === 'number') await this.sdk.awaitDeliveries(group, expected)
    else await this.sdk.awaitMessages(group, expected)
    await awaitDrained(this.servers.brokerAddr, group)
    return this.sdk.deliveries(group)
  }

  /** Waits until that many messages of a group are in its dead letter queue. */
  async awaitDeadLetters(group: string, count: number): Promise<void> {
    await awaitStored(this.servers.brokerAddr, `%DLQ%${group}`, count)
  }
}

/**
 * Lets a client send its first message. A JVM that has just started may not answer within the three seconds that clients
 * wait, and a Raft group on a busy machine may elect another master: some clients ask for a new route only after 30 s.
 */
export async function warmUp(sdk: Sdk, place: Place): Promise<void> {
  const topic = await new ScenarioContext(sdk, place, `${sdk.language}_warm`).topic()
  const deadline = Date.now() + WARM_UP_MS
  for (;;) {
    try {
      await sdk.send(topic)
      return
    } catch (error) {
      if (Date.now() > deadline) throw error
      await sleep(POLL_MS)
    }
  }
}

/** Waits until the first queue of a topic holds that many messages. */
export async function awaitStored(brokerAddr: string, topic: string, count: number): Promise<void> {
  const client = await RawClient.connect(brokerAddr)
  const deadline = Date.now() + STORED_MS
  try {
    for (;;) {
      const found = await client.maxOffset(topic, 0)
      if (found === count) return
      if (Date.now() > deadline) throw new Error(`${found} of ${count} messages are in ${topic}`)
      await sleep(POLL_MS)
    }
  } finally {
    client.close()
  }
}
