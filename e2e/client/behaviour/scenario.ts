import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Consumer,
  type Producer,
  type ProducerOptions,
  type ReceivedMessage,
  RocketMQ,
  type RocketMQOptions,
} from '@apogee/client'
import { requestTimeout } from '../../harness/client-program.ts'
import type { Frame } from '../../harness/frames.ts'
import { createTopic, type Fields, RawClient, waitForRoute } from '../../harness/raw-client.ts'
import type { Target } from '../../harness/target.ts'
import { type UntilOptions, until } from '../../harness/until.ts'

/** One behaviour of the client that users rely on, with either product. */
export interface Behaviour {
  readonly name: string
  /** Why Apache's servers can fail the scenario. It then gets a second try with them, but never with Apogee's. */
  readonly apacheFault?: string
  run(context: BehaviourContext): Promise<void>
}

export const WAIT_LIMIT_MS = 60_000
export const POLLING: UntilOptions = { pollMs: 20, failFast: true }

/** A client with the e2e suites' request timeout, which is the default of 3 s only in the timing run. */
class ScenarioClient extends RocketMQ {
  constructor(options: RocketMQOptions) {
    super({ ...requestTimeout, ...options })
  }

  override producer(options: ProducerOptions = {}): Promise<Producer> {
    const timeoutMs = requestTimeout['requestTimeoutMs']
    return super.producer(typeof timeoutMs === 'number' ? { timeoutMs, ...options } : options)
  }
}

/** The resources of one scenario: a topic, a group, and the clients that are closed at its end. */
export class BehaviourContext {
  readonly target: Target
  readonly topic: string
  readonly group: string
  /** The broker's address in routes. */
  readonly routedAddr: string
  private readonly opened: RocketMQ[] = []
  private sharedClient: RocketMQ | null = null

  constructor(target: Target, name: string, routedAddr: string = target.brokerAddr) {
    this.target = target
    this.routedAddr = routedAddr
    this.topic = name
    this.group = `${name}_group`
  }

  /** The client that most scenarios use. It is created at the first use. */
  get mq(): RocketMQ {
    this.sharedClient ??= this.client()
    return this.sharedClient
  }

  /** Creates another client, which shares nothing with the first one. */
  client(options: RocketMQOptions = {}): RocketMQ {
    const mq = new ScenarioClient({ nameservers: this.target.namesrvAddr, ...options })
    this.opened.push(mq)
    return mq
  }

  async createTopic(queues: number, topic: string = this.topic): Promise<void> {
    await createTopic(this.target.brokerAddr, topic, queues)
    await waitForRoute(this.target.namesrvAddr, topic)
  }

  /** Sends messages one after another, with a producer that is closed afterwards. */
  async send(...bodies: readonly string[]): Promise<void> {
    await using producer = await this.mq.producer({ group: `${this.topic}_sender` })
    for (const body of bodies) await producer.send({ topic: this.topic, body })
  }

  /**
   * Reads a topic from its beginning with a new client and group. Waits until `count` messages have come, and checks
   * that no more follow.
   */
  async readAll(count: number, topic: string = this.topic): Promise<ReceivedMessage[]> {
    const inbox = new Inbox()
    const group = `${this.topic}_reader_${this.opened.length}`
    const mq = this.client()
    const consumer = await mq.consumer({ group, subscriptions: { [topic]: '*' }, from: 'first' })
    await consumer.run(inbox.take)
    await inbox.exactly(count)
    await consumer.close()
    return inbox.messages
  }

  /** Sends a request for which the client has no method. */
  async admin(code: number, fields: Fields): Promise<Frame> {
    const raw = await RawClient.connect(this.target.brokerAddr)
    try {
      const answer = await raw.request(code, fields)
      if (answer.code !== 0) throw new Error(`code ${code}: ${answer.code} ${answer.remark}`)
      return answer
    } finally {
      raw.close()
    }
  }

  async end(): Promise<void> {
    for (const mq of this.opened) await mq.close()
  }
}

/** Collects the messages that handlers receive. */
export class Inbox {
  readonly messages: ReceivedMessage[] = []
  readonly take = (message: ReceivedMessage): void => {
    this.messages.push(message)
  }

  get bodies(): string[] {
    return this.messages.map((message) => message.body.toString())
  }

  /** Waits until `count` messages have come. Fails when the time is up. */
  async count(count: number, limitMs: number = WAIT_LIMIT_MS): Promise<void> {
    await until(`${count} messages`, limitMs, () => this.messages.length >= count, {
      ...POLLING,
      state: () => JSON.stringify(this.bodies),
    })
  }

  /** Waits until `count` messages have come, and checks that no more follow within `quietMs`. */
  async exactly(count: number, quietMs: number = 700): Promise<void> {
    await this.count(count)
    await sleep(quietMs)
    if (this.messages.length !== count) {
      throw new Error(`${this.messages.length} messages, not ${count}: ${this.bodies.join(', ')}`)
    }
  }
}

/** Waits until a consumer owns this many queues, not counting the one for retries. Its first rebalance is over then. */
export async function owning(consumer: Consumer, queues: number): Promise<void> {
  const owned = (): number =>
    consumer.queues().filter(({ topic }) => !topic.startsWith('%RETRY%')).length
  await until(`${queues} queues owned`, WAIT_LIMIT_MS, () => owned() === queues, {
    ...POLLING,
    state: () => `${owned()} are`,
  })
}

/** Returns a text that identifies a delivery: the body and the number of retries. */
export function deliveryOf(message: Pick<ReceivedMessage, 'body' | 'reconsumeTimes'>): string {
  return `${message.body.toString()} ${message.reconsumeTimes}`
}

/** Returns `prefix-0`, `prefix-1` and so on. */
export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`)
}
