import type { Prng } from '@apogee/base'
import { AckMessageRequestHeader, encodeHeader, RequestCode, ResponseCode } from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import { ackHeader, PopConsumer, type Popped, popFields, poppedFrom } from '../../testing/pop.ts'
import { sendRequest } from '../../testing/requests.ts'

const TOPIC = 'orders'
const SEND_MS = 1000
const INVISIBLE_MS = 2000
/** An acknowledgement is in the log after this time at the latest. A crash may undo younger ones. */
const LOGGED_MS = 500
/** A write and its sync take less than this on the simulated disk. */
const WRITE_MS = 10

/** Stands for an answer that never came. */
const UNKNOWN = { code: -1 } as Response

/** Brokers that go through faults, as the clients of the history see them. */
export interface HistoryWorld {
  /** The address of the broker that takes requests at the moment, as far as clients know. */
  address: () => string
  client: () => RemotingClient
  wallMs: () => number
  after: (ms: number, task: () => void) => void
  below: Prng['below']
}

interface Delivery {
  readonly atMs: number
  readonly storedMs: number
  readonly times: number
  /** The earliest time at which another consumer may get the message. */
  untilMs: number
  /** Its acknowledgement was sent but not answered, so the broker may have stored it. */
  mayBeAcked?: boolean
}

interface Sent {
  readonly text: string
  readonly deliveries: Delivery[]
  /** When its acknowledgement was answered; −1: never. */
  ackedMs: number
  /** Whether the log has two independent copies of one retry. */
  isDuplicated?: boolean
}

/**
 * A producer and some consumers of one group that receive by POP. They acknowledge most messages, forget some and
 * postpone others. `judge` returns what has gone wrong: a lost message, one that two consumers had at the same time, or
 * one that came again after its acknowledgement although no crash was near.
 */
export class PopHistory {
  readonly problems: string[] = []
  deliveries = 0
  private readonly world: HistoryWorld
  private readonly sent = new Map<string, Sent>()
  private readonly crashes: number[] = []
  private count = 0
  private isOver = false
  private isCalm = false

  constructor(world: HistoryWorld) {
    this.world = world
  }

  /** Sends, and lets `consumers` consumers receive, until `stop`. */
  start(consumers: number): Promise<unknown> {
    const work = [this.sendOn()]
    for (let i = 0; i < consumers; i++) work.push(this.receiveOn())
    return Promise.all(work)
  }

  crashed(): void {
    this.crashes.push(this.world.wallMs())
  }

  /** No more messages are sent, and the consumers acknowledge everything that they get. */
  calm(): void {
    this.isCalm = true
  }

  stop(): void {
    this.isOver = true
  }

  /** Messages that nobody has acknowledged yet. */
  get left(): string[] {
    return [...this.sent.values()]
      .filter(({ ackedMs, deliveries }) => ackedMs < 0 && !deliveries.at(-1)?.mayBeAcked)
      .map(({ text }) => text)
  }

  get size(): number {
    return this.sent.size
  }

  private async sendOn(): Promise<void> {
    const client = this.world.client()
    while (!this.isOver && !this.isCalm) {
      const text = `m${this.count++}`
      const request = sendRequest({ topic: TOPIC, queueId: this.world.below(4) }, text)
      // The message may be there although nobody has answered, so it may be received before it counts as sent.
      const answer = await this.ask(client, request)
      const known = this.sent.get(text)
      if (answer?.code === ResponseCode.SUCCESS && known === undefined) {
        this.sent.set(text, { text, deliveries: [], ackedMs: -1 })
      }
      await this.pause(this.world.below(40))
    }
  }

  private async receiveOn(): Promise<void> {
    const client = this.world.client()
    while (!this.isOver) {
      const maxMsgNums = 1 + this.world.below(8)
      const pollTime = this.world.below(2) * 700
      const changes = { maxMsgNums, pollTime, invisibleTime: INVISIBLE_MS }
      const request = { code: RequestCode.POP_MESSAGE, fields: popFields(changes) }
      const answer = await this.ask(client, request)
      if (answer === null) {
        await this.pause(20)
        continue
      }
      const popTime = Number(answer.fields.get('popTime'))
      for (const popped of poppedFrom(answer)) {
        this.received(popped, popTime)
        void this.treat(client, popped)
      }
      await this.pause(this.world.below(30))
    }
  }

  private received({ message, text, times }: Popped, popTime: number): void {
    const sent = this.sent.get(text) ?? { text, deliveries: [], ackedMs: -1 }
    this.sent.set(text, sent)
    this.deliveries++
    const last = sent.deliveries.at(-1)
    const delivery = {
      atMs: popTime,
      untilMs: popTime + INVISIBLE_MS,
      storedMs: message.storeTimestamp,
      times,
    }
    sent.isDuplicated ||= sent.deliveries.some((other) => this.areTornCopies(other, delivery))
    sent.deliveries.push(delivery)
    if (sent.isDuplicated) return
    if (last !== undefined && popTime < last.untilMs) {
      const earlyMs = last.untilMs - popTime
      this.problems.push(`${text} came again ${earlyMs} ms too early, received ${times} times`)
    }
    if (sent.ackedMs >= 0 && !this.wasCrashNear(sent.ackedMs)) {
      this.problems.push(`${text} came again after its acknowledgement`)
    }
  }

  /** A torn write can keep a retry but lose the record that finishes its original, so the retry is stored again. */
  private areTornCopies(a: Delivery, b: Delivery): boolean {
    if (a.times !== b.times) return false
    const firstMs = Math.min(a.storedMs, b.storedMs)
    const limitMs = Math.min(Math.max(a.storedMs, b.storedMs), firstMs + WRITE_MS)
    return this.crashes.some((crashMs) => firstMs <= crashMs && crashMs < limitMs)
  }

  private async treat(client: RemotingClient, popped: Popped): Promise<void> {
    const kind = this.isCalm ? 9 : this.world.below(10)
    await this.pause(this.world.below(this.isCalm ? 10 : 600))
    if (kind === 0) return
    const sent = this.sent.get(popped.text)!
    const delivery = sent.deliveries.at(-1)!
    if (kind === 1) return await this.postpone(client, popped, delivery)
    const fields = encodeHeader(AckMessageRequestHeader, ackHeader(popped))
    const isConnected = client.peek(this.world.address())?.established === true
    const answer = await this.ask(client, { code: RequestCode.ACK_MESSAGE, fields })
    delivery.mayBeAcked = isConnected && answer === null
    const isInTime = this.world.wallMs() < delivery.untilMs && sent.deliveries.at(-1) === delivery
    if (answer?.code === ResponseCode.SUCCESS && isInTime) sent.ackedMs = this.world.wallMs()
  }

  private async postpone(
    client: RemotingClient,
    popped: Popped,
    delivery: Delivery,
  ): Promise<void> {
    const consumer = new PopConsumer(
      { ask: async (_, request) => (await this.ask(client, request)) ?? UNKNOWN },
      client,
    )
    const beforeMs = this.world.wallMs()
    const result = await consumer.change(popped, 2 * INVISIBLE_MS)
    if ('extraInfo' in result) delivery.untilMs = beforeMs + 2 * INVISIBLE_MS
    // Nobody knows whether the broker has done it.
    else if (result === UNKNOWN) delivery.untilMs = Math.min(delivery.untilMs, beforeMs)
  }

  private wasCrashNear(atMs: number): boolean {
    return this.crashes.some((crashMs) => crashMs >= atMs - 10 && crashMs < atMs + LOGGED_MS)
  }

  private ask(
    client: RemotingClient,
    request: Parameters<RemotingClient['invoke']>[1],
  ): Promise<Response | null> {
    return client.invoke(this.world.address(), request, SEND_MS).catch(() => null)
  }

  private pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.world.after(ms, resolve))
  }
}
