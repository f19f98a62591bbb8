// A minimal client that sends messages and reads them over a plain socket. It shares no code with Apogee, which it
// tests. The benchmarks use it to create topics and to ask for offsets, but not for the measured load.
import { createHmac } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Frame, FrameSplitter, flagResponse } from './frames.ts'
import { until } from './until.ts'

export type Fields = Readonly<Record<string, string | number | boolean>>

/** The name and the password of a user. */
export type Keys = Readonly<{ accessKey: string; secretKey: string }>

export const codes = {
  sendMessageV2: 310,
  pullMessage: 11,
  queryConsumerOffset: 14,
  updateConsumerOffset: 15,
  createTopic: 17,
  maxOffset: 30,
  minOffset: 31,
  routeByTopic: 105,
  createGroup: 200,
  setMessageRequestMode: 401,
} as const

const REQUEST_TIMEOUT_MS = 30_000
const POLL_MS = 10
/** Number of topics that `createTopics` asks for at the same time. */
const TOPICS_AT_ONCE = 50

export class RawClient {
  /** Requests are signed with these keys, which may change between requests. */
  keys: Keys | null = null
  private readonly socket: Socket
  private readonly waiting = new Map<number, (frame: Frame | null) => void>()
  private opaque = 1
  private closed = false

  constructor(socket: Socket) {
    this.socket = socket
    const splitter = new FrameSplitter()
    socket.on('data', (chunk: Buffer) => {
      for (const frame of splitter.push(chunk)) {
        if ((frame.flag & flagResponse) === 0) continue
        const done = this.waiting.get(frame.opaque)
        this.waiting.delete(frame.opaque)
        done?.(frame)
      }
    })
    socket.on('error', () => {}) // The close event follows and ends every request.
    socket.on('close', () => {
      this.closed = true
      for (const done of this.waiting.values()) done(null)
      this.waiting.clear()
    })
  }

  static async connect(address: string, localAddress?: string): Promise<RawClient> {
    const [host = '', port] = address.split(':')
    return await new Promise((resolve, reject) => {
      const socket = connect({ host, port: Number(port), localAddress, noDelay: true })
      socket.once('error', reject)
      socket.once('connect', () => {
        socket.off('error', reject)
        resolve(new RawClient(socket))
      })
    })
  }

  get isClosed(): boolean {
    return this.closed
  }

  /** Sends a request without waiting. `done` gets the answer, or null when the connection has ended before. */
  send(code: number, fields: Fields, body: Buffer, done: (frame: Frame | null) => void): void {
    if (this.closed) {
      done(null)
      return
    }
    const opaque = this.opaque++
    this.waiting.set(opaque, done)
    const sent = this.keys === null ? fields : signed(this.keys, fields, body)
    this.socket.write(encodeRequest(code, opaque, sent, body))
  }

  async request(code: number, fields: Fields, body: Buffer = Buffer.alloc(0)): Promise<Frame> {
    return await new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.close()
        reject(new Error(`request ${code} was not answered`))
      }, REQUEST_TIMEOUT_MS)
      this.send(code, fields, body, (frame) => {
        clearTimeout(timer)
        if (frame === null)
          reject(new Error(`connection ended before request ${code} was answered`))
        else resolve(frame)
      })
    })
  }

  async createTopic(topic: string, queues: number, more: Fields = {}): Promise<void> {
    const fields = { topic, defaultTopic: 'TBW102', readQueueNums: queues, writeQueueNums: queues }
    const rest = { perm: 6, topicFilterType: 'SINGLE_TAG', topicSysFlag: 0, order: false }
    const answer = await this.request(codes.createTopic, { ...fields, ...rest, ...more })
    if (answer.code !== 0) throw new Error(`createTopic: ${answer.code} ${answer.remark}`)
  }

  /** Returns the offset that the next message of the queue will get, or −1 when the broker does not tell it. */
  async maxOffset(topic: string, queueId: number): Promise<number> {
    const answer = await this.request(codes.maxOffset, { topic, queueId })
    return Number(answer.fields['offset'] ?? -1)
  }

  /**
   * Waits until every request is answered, but not longer than `timeoutMs`, and closes the connection. When the peer has
   * closed it, all data is read before this returns.
   */
  async finish(timeoutMs: number): Promise<void> {
    const untilMs = performance.now() + timeoutMs
    while (!this.closed && this.waiting.size > 0 && performance.now() < untilMs)
      await sleep(POLL_MS)
    if (this.closed) return
    const closed = new Promise((resolve) => this.socket.once('close', resolve))
    this.socket.destroy()
    await closed
  }

  close(): void {
    this.socket.destroy()
  }
}

/** Returns the fields of a request together with those of its signature. */
export function signed({ accessKey, secretKey }: Keys, fields: Fields, body: Buffer): Fields {
  const all: Fields = { ...fields, AccessKey: accessKey }
  const mac = createHmac('sha1', secretKey)
  for (const name of Object.keys(all).toSorted()) mac.update(String(all[name]))
  return { ...all, Signature: mac.update(body).digest('base64') }
}

/** Returns a request with a JSON header, which every server understands. */
export function encodeRequest(code: number, opaque: number, fields: Fields, body: Buffer): Buffer {
  const extFields = Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [key, String(value)]),
  )
  const serializeTypeCurrentRPC = 'JSON'
  const header = Buffer.from(
    JSON.stringify({
      code,
      flag: 0,
      language: 'OTHER',
      opaque,
      serializeTypeCurrentRPC,
      version: 401,
      extFields,
    }),
  )
  const frame = Buffer.allocUnsafe(8 + header.length + body.length)
  frame.writeInt32BE(4 + header.length + body.length, 0)
  frame.writeInt32BE(header.length, 4)
  header.copy(frame, 8)
  body.copy(frame, 8 + header.length)
  return frame
}

export async function createTopic(
  brokerAddr: string,
  topic: string,
  queues: number,
  more?: Fields,
): Promise<void> {
  await createTopics(brokerAddr, [topic], queues, more)
}

export async function createTopics(
  brokerAddr: string,
  topics: readonly string[],
  queues: number,
  more?: Fields,
): Promise<void> {
  const client = await RawClient.connect(brokerAddr)
  try {
    for (let from = 0; from < topics.length; from += TOPICS_AT_ONCE) {
      const some = topics.slice(from, from + TOPICS_AT_ONCE)
      await Promise.all(some.map((topic) => client.createTopic(topic, queues, more)))
    }
  } finally {
    client.close()
  }
}

/** Creates a group. `settings` has fields of a SubscriptionGroupConfig. */
export async function createGroup(
  brokerAddr: string,
  groupName: string,
  settings: Readonly<Record<string, unknown>> = {},
): Promise<void> {
  const client = await RawClient.connect(brokerAddr)
  try {
    const config = { groupName, consumeEnable: true, retryQueueNums: 1, ...settings }
    const body = Buffer.from(JSON.stringify(config))
    const answer = await client.request(codes.createGroup, {}, body)
    if (answer.code !== 0) throw new Error(`createGroup: ${answer.code} ${answer.remark}`)
  } finally {
    client.close()
  }
}

/** Waits until the NameServer has the route of a topic. This is needed because ali-ons asks for a route only once. */
export async function waitForRoute(
  namesrvAddr: string,
  topic: string,
  timeoutMs = 60_000,
): Promise<void> {
  const client = await RawClient.connect(namesrvAddr)
  const hasRoute = async (): Promise<boolean> =>
    (await client.request(codes.routeByTopic, { topic })).code === 0
  try {
    await until(`a route for ${topic}`, timeoutMs, hasRoute, { pollMs: 50, failFast: true })
  } finally {
    client.close()
  }
}
