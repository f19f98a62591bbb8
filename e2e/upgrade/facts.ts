// Reads the content of a cluster as its users see it: all messages with their positions, and the offsets of a group.
import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

/** The parts of the client that these functions use. They are the same in every version. */
export interface Library {
  RocketMQ: new (options: object) => Client
}

interface Client {
  producer(options: object): Promise<Producer>
  pullConsumer(options: object): Promise<PullConsumer>
  consumer(options: object): Promise<Consumer>
  /** Only versions with POP have it. */
  simpleConsumer(options: object): Promise<SimpleConsumer>
  close(): Promise<void>
}

export interface Producer {
  send(message: object, options?: object): Promise<Sent>
}

interface Consumer {
  run(handler: (message: Received) => Promise<void> | void): Promise<void>
  runOrdered(handler: (message: Received) => Promise<void> | void): Promise<void>
  close(): Promise<void>
}

interface SimpleConsumer {
  receive(options: object): Promise<Popped[]>
}

interface Popped extends Received {
  ack(): Promise<void>
}

interface PullConsumer {
  seek(target: string): Promise<void>
  poll(options: object): Promise<Received[]>
  close(): Promise<void>
}

interface Place {
  queue: { topic: string; brokerName: string; queueId: number }
  queueOffset: number
  messageId: string
}
type Sent = Place

interface Received extends Place {
  keys: string | string[] | undefined
  tag: string | undefined
  rawBody: Uint8Array
}

/** A line for each message: its position, id, tag, keys, and the hash of its body. */
export type Fact = string

const TIMEOUT_MS = 60_000

export function factOf(
  { queue, queueOffset, messageId }: Place,
  { keys, rawBody, tag }: Pick<Received, 'keys' | 'rawBody' | 'tag'>,
): Fact {
  const place = `${queue.topic} ${queue.brokerName}/${queue.queueId}:${queueOffset}`
  const hash = createHash('sha256').update(rawBody).digest('hex').slice(0, 16)
  return `${place} ${messageId} ${tag ?? '-'} ${[keys ?? '-'].flat().join('+')} ${hash}`
}

/** Reads the messages of `topic` with a new group, until `isComplete` accepts them. */
export async function readTopic(
  { RocketMQ }: Library,
  nameservers: string,
  topic: string,
  isComplete: (found: ReadonlySet<Fact>) => boolean,
): Promise<Fact[]> {
  const mq = new RocketMQ({ nameservers, requestTimeoutMs: TIMEOUT_MS })
  const found = new Set<Fact>()
  try {
    const group = `upgrade_${topic}_${process.pid}`
    const consumer = await mq.pullConsumer({ group, assign: [topic], from: 'first' })
    await consumer.seek('first')
    const endMs = Date.now() + TIMEOUT_MS
    while (!isComplete(found) && Date.now() < endMs) {
      const messages = await consumer.poll({ max: 500, timeoutMs: 500 })
      for (const message of messages) found.add(factOf(message, message))
    }
    await consumer.close()
  } finally {
    await mq.close()
  }
  return [...found].toSorted()
}

/**
 * Reads the next messages of a group that has consumed before. Waits until there are at least `least`, and then
 * for `awaitExtra`.
 */
export async function readOn(
  { RocketMQ }: Library,
  nameservers: string,
  {
    group,
    isOrdered = false,
    least,
    topic,
  }: { group: string; isOrdered?: boolean; topic: string; least: number },
  awaitExtra: () => Promise<unknown> = () => sleep(300),
): Promise<string[]> {
  const mq = new RocketMQ({ nameservers, requestTimeoutMs: TIMEOUT_MS })
  const bodies: string[] = []
  try {
    const options = { group, subscriptions: { [topic]: '*' }, from: 'first' }
    const consumer = await mq.consumer({ ...options, persistOffsetsIntervalMs: 500 })
    const handle = ({ rawBody }: { rawBody: Uint8Array }): void => {
      bodies.push(Buffer.from(rawBody).toString())
    }
    await (isOrdered ? consumer.runOrdered(handle) : consumer.run(handle))
    const endMs = Date.now() + TIMEOUT_MS
    while (bodies.length < least && Date.now() < endMs) await sleep(50)
    await awaitExtra()
  } finally {
    await mq.close()
  }
  return bodies.toSorted()
}

/**
 * Receives messages of a topic by POP until there are `least` of them. Acknowledges those whose body `isDone` accepts, and
 * returns the bodies of all.
 */
export async function popTopic(
  { RocketMQ }: Library,
  nameservers: string,
  { group, least, topic }: { group: string; topic: string; least: number },
  isDone: (body: string) => boolean,
  invisibleMs = 60_000,
): Promise<string[]> {
  const mq = new RocketMQ({ nameservers, requestTimeoutMs: TIMEOUT_MS })
  const bodies: string[] = []
  try {
    const options = { group, subscriptions: { [topic]: '*' }, from: 'first' }
    const consumer = await mq.simpleConsumer(options)
    const endMs = Date.now() + TIMEOUT_MS
    while (bodies.length < least && Date.now() < endMs) {
      for (const message of await consumer.receive({
        max: 16,
        waitMs: 1000,
        invisibleMs,
      })) {
        const body = Buffer.from(message.rawBody).toString()
        bodies.push(body)
        if (isDone(body)) await message.ack()
      }
    }
  } finally {
    await mq.close()
  }
  return bodies.toSorted()
}
