// Stands in for clients that the suite cannot install. A subclass writes the requests of one client, according to its
// source. Each topic has one queue, and each group one member.
import { match } from 'node:assert/strict'
import { RequestCode } from '@apogee/protocol'
import type { Frame } from '../../harness/frames.ts'
import type { Fields } from '../../harness/raw-client.ts'
import { decodeMessages, Link, type Message, type Properties, type Received } from './wire.ts'

const WAIT_MS = 100_000
export const COMMIT = 8
export const ROLLBACK = 12

export interface Queue {
  readonly topic: string
  readonly brokerName: string
  readonly link: Link
}

export interface Reader extends Queue {
  readonly group: string
  readonly from: 'default' | 'first' | 'timestamp'
  readonly expression: string
  readonly expressionType: string
}

export abstract class App {
  respond: (result: string) => void = () => {}
  abstract readonly hasSql: boolean
  readonly id: string
  private readonly address: string
  private readonly links: Link[] = []

  constructor(id: string, address: string) {
    this.id = id
    this.address = address
  }

  /** Resolves to the response, and to the ID that the application sees. */
  abstract sendAll(queue: Queue, messages: readonly Message[]): Promise<Frame & { id: string }>
  abstract endTransaction(
    queue: Queue,
    sent: Frame & { id: string },
    outcome: number,
  ): Promise<Frame>
  abstract answerCheck(queue: Queue, check: Fields, outcome: number): Promise<Frame>
  /** Without a reader, this is the heartbeat of the producer. */
  abstract heartbeat(link: Link, reader?: Reader): Promise<Frame>
  protected abstract header(code: number, opaque: number, fields: Fields): string
  protected abstract startOffset(reader: Reader): Promise<number>
  protected abstract pull(reader: Reader, offset: number): Promise<Frame>

  name(name: string): string {
    return `${this.id}_${name}`
  }

  observe(name: string, value: boolean | readonly (string | undefined)[]): void {
    this.print('observe', name, typeof value === 'boolean' ? String(value) : value.join(', '))
  }

  operator(...words: string[]): Promise<string> {
    this.print('request', ...words)
    return new Promise((resolve) => {
      this.respond = resolve
    })
  }

  async topic(): Promise<Queue> {
    return await this.queueOf(await this.operator('topic', this.name('orders'), 'last'))
  }

  async queueOf(topic: string): Promise<Queue> {
    const route = String(
      (await this.connect(this.address).call(RequestCode.GET_ROUTEINFO_BY_TOPIC, { topic })).body,
    )
    const link = this.connect(/"?0"?:"([^"]+)"/.exec(route)![1]!)
    return { topic, link, brokerName: /"brokerName":"([^"]+)"/.exec(route)![1]! }
  }

  send(queue: Queue, body: string, properties: Properties = {}): Promise<Frame & { id: string }> {
    return this.sendAll(queue, [{ body, properties }])
  }

  /** Joins a group. The returned function pulls until it has at least `count` further messages. */
  async consume(
    queue: Queue,
    options: Partial<Reader> = {},
  ): Promise<(count: number) => Promise<Received[]>> {
    const defaults = { group: this.name('billing'), expression: '*', expressionType: 'TAG' }
    const reader: Reader = { ...queue, ...defaults, from: 'default', ...options }
    await this.heartbeat(reader.link, reader)
    const members = await reader.link.call(RequestCode.GET_CONSUMER_LIST_BY_GROUP, {
      consumerGroup: reader.group,
    })
    match(String(members.body), new RegExp(this.id))
    let offset = await this.startOffset(reader)
    return async (count) => {
      this.print('waiting')
      const deadline = Date.now() + WAIT_MS
      const received: Received[] = []
      while (received.length < count) {
        if (Date.now() > deadline) throw new Error(`got ${received.length} of ${count} messages`)
        const { body, fields } = await this.pull(reader, offset)
        received.push(...decodeMessages(body))
        offset = Number(fields['nextBeginOffset'])
      }
      return received
    }
  }

  async receive(queue: Queue, count: number, options: Partial<Reader> = {}): Promise<Received[]> {
    const take = await this.consume(queue, options)
    return await take(count)
  }

  async run(program: (app: App) => Promise<void>): Promise<void> {
    await program(this).catch((error: unknown) => this.fail(error))
    for (const link of this.links) link.close()
    this.print('done')
  }

  fail(error: unknown): void {
    this.print('observe', 'error', String(error).replaceAll('\n', ' '))
  }

  connect(address: string): Link {
    const link = new Link(address, (code, opaque, fields) => this.header(code, opaque, fields))
    this.links.push(link)
    return link
  }

  private print(kind: string, ...fields: string[]): void {
    console.log(`${kind}\t${this.id}\t${fields.join('\t')}`)
  }
}

export function bodies(messages: readonly Received[]): string[] {
  return messages.map(({ body }) => body)
}
