// The messages that a broker stores before the measurements. Of its 200 topics, BUSY has every second message, QUIET one in
// 250, and the others take turns.
import { createTopics } from '../../e2e/harness/raw-client.ts'
import { isStored, SendConnection } from '../load/send-connection.ts'
import { type SendTemplate, sendBody, sendTemplates, uniqueKey } from '../load/send-templates.ts'

export interface Topic {
  name: string
  queues: number
}

export const BODY_BYTES = 1024
/** The approximate size of a message in the log. */
export const RECORD_BYTES = 1200
export const QUIET: Topic = { name: 'Quiet', queues: 16 }
export const BUSY: Topic = { name: 'Busy', queues: 4 }
const OTHER_QUEUES = 4
export const OTHERS: readonly Topic[] = Array.from({ length: 198 }, (_, index) => ({
  name: `Other${index}`,
  queues: OTHER_QUEUES,
}))
const QUIET_EVERY = 250
const LARGE = { bytes: 1 << 20, inFlight: 4 }
const FILL_TIMEOUT_MS = 600_000

/** Returns the topic of each message, in the order of the log. */
export function interleavedTopics(count: number): Topic[] {
  let others = 0
  return Array.from({ length: count }, (_, index) => {
    if (index % QUIET_EVERY === 0) return QUIET
    return index % 2 === 1 ? BUSY : OTHERS[others++ % OTHERS.length]!
  })
}

export async function createStoredTopics(address: string): Promise<void> {
  for (const { name, queues } of [QUIET, BUSY]) await createTopics(address, [name], queues)
  await createTopics(
    address,
    OTHERS.map(({ name }) => name),
    OTHER_QUEUES,
  )
}

export function templatesOf({ name, queues }: Topic, bodySize: number): SendTemplate[] {
  return sendTemplates({ topicPrefix: name, topics: 1, queues, bodySize, form: 'binary' })
}

export class StoredLog {
  private readonly topics: readonly Topic[]

  constructor(bytes: number) {
    this.topics = interleavedTopics(Math.ceil(bytes / RECORD_BYTES))
  }

  get count(): number {
    return this.topics.length
  }

  /** Returns the topic and the unique key of a message. */
  keyOf(index: number): { topic: string; key: string } {
    return { topic: this.topics[index]!.name, key: uniqueKey(index) }
  }

  /** Sends the messages, and returns the number that the broker rejected. */
  fill(address: string, inFlight: number): Promise<number> {
    const turns = new Map(
      [QUIET, BUSY, ...OTHERS].map((topic) => [
        topic,
        { queues: templatesOf(topic, BODY_BYTES), sent: 0 },
      ]),
    )
    const templates = this.topics.map((topic) => {
      const turn = turns.get(topic)!
      return turn.queues[turn.sent++ % topic.queues]!
    })
    return sendAll(address, templates, this.count, BODY_BYTES, inFlight)
  }
}

/** Sends large messages, which fill the log quickly. Returns the number that the broker rejected. */
export function sendLarge(
  address: string,
  totalBytes: number,
  { bytes, inFlight }: { bytes: number; inFlight: number } = LARGE,
): Promise<number> {
  const templates = templatesOf(OTHERS.at(-1)!, bytes)
  return sendAll(address, templates, Math.ceil(totalBytes / bytes), bytes, inFlight)
}

/** Sends `count` messages from the templates in turn. Returns the number that the broker rejected. */
export async function sendAll(
  address: string,
  templates: readonly SendTemplate[],
  count: number,
  bodyBytes: number,
  inFlightMax: number,
): Promise<number> {
  const [host = '', port] = address.split(':')
  const done = Promise.withResolvers<void>()
  const frames = { templates, templateStart: 0, templateStep: 1, body: sendBody(bodyBytes) }
  let [unsent, rejected] = [count, 0]
  const connection = new SendConnection(
    { host, port: Number(port), form: 'binary', inFlightMax, ...frames },
    {
      answered: (_stampMs, _nowMs, code) => {
        if (!isStored(code)) rejected++
      },
      closed: () => done.reject(new Error(`${address} closed the connection`)),
    },
  )
  connection.onAnswers = (answers) => {
    const more = Math.min(answers, unsent)
    unsent -= more
    connection.send(more, 0)
    if (connection.inFlight === 0) done.resolve()
  }
  using cleanup = new DisposableStack()
  cleanup.defer(() => connection.close())
  const timeOut = (): void => done.reject(new Error(`${unsent} messages were not sent in time`))
  cleanup.use(setTimeout(timeOut, FILL_TIMEOUT_MS))
  await Promise.all([connection.open().then(() => connection.onAnswers(inFlightMax)), done.promise])
  return rejected
}
