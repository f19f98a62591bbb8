// Clients that send messages of every type and consume them without a pause while servers die and come back.
import { deepEqual } from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { judgeWhenDelivered } from '../client/group-judge.ts'
import type { CommandArguments } from '../harness/client-program.ts'
import { bodiesOf } from '../harness/expect.ts'
import { Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'
import type { Sdk, SdkMessage, SdkReceipt } from './sdks.ts'

/** Pause between two sends of a client. */
const PAUSE_MS = 50
const SENDS_AGAIN_MS = 60_000
/** A lost message for a push consumer comes again after a minute, and somewhat later on a busy machine. */
const DRAIN_MS = 120_000
const POLL_MS = 20
/** Time after which the simple consumer gets a message again whose delivery or acknowledgement was lost. */
const INVISIBLE_MS = 10_000
const RECALLED_MS = 4000
/** More than RECALLED_MS: when the delayed message has come, the recalled one would have come too. */
const DELAY_MS = 6000
const TRIES = 5
/** Two of three messages belong to a message group, in which the order holds. */
const TURNS: readonly CommandArguments[] = [{}, { groups: 'a' }, { groups: 'b' }]

interface TrafficOptions {
  sdk: Sdk
  /** A topic for messages of all types. */
  topic: string
  /** The group of the push consumer. */
  pushed: string
  /** The group of the simple consumer, which gets the messages in their order. */
  ordered: string
  /** Whether the client answers soon when the new server asks about a transaction. */
  isAsked: boolean
}

/** One client that sends messages, and consumes them with a push consumer and with a simple consumer. */
export class SdkTraffic {
  private readonly options: TrafficOptions
  private readonly sdk: Sdk
  private readonly traffic = new Traffic<SdkReceipt[]>()
  /** The messages of `leaveOpen` that must be delivered. */
  private readonly open: SdkReceipt[] = []
  /** Bodies that may come or not: of failed sends, and of transactions about which the client is not asked. */
  private readonly unsure = new Set<string>()
  /** The messages of the simple consumer. */
  private readonly received: SdkMessage[] = []

  constructor(options: TrafficOptions) {
    this.options = options
    this.sdk = options.sdk
  }

  async start(): Promise<void> {
    const { ordered, pushed, topic } = this.options
    await Promise.all([
      this.sdk.consume('push', topic, pushed),
      this.sdk.consume('simple', topic, ordered),
    ])
    const pace = { pauseMs: PAUSE_MS, isClosed: () => this.sdk.isEnded }
    this.traffic.start((id) => this.sdk.send(topic, messageOf(id)), pace)
    void this.receive()
  }

  /** Waits until a message is delivered that is sent from now on. Returns how long that took, ms. */
  async flows(): Promise<number> {
    const { acknowledged } = this.traffic
    const before = acknowledged.length + 1
    const deliveries = this.sdk.deliveries(this.options.pushed)
    const isDelivered = (): boolean => {
      const later = new Set(bodiesOf(acknowledged.slice(before).flat()))
      return deliveries.some(({ body }) => later.has(body))
    }
    return await until(`${this.sdk.language}: a message flows`, SENDS_AGAIN_MS, isDelivered, {
      pollMs: POLL_MS,
      state: () =>
        `${acknowledged.slice(before).length} sent since, ${deliveries.length} deliveries in all`,
    })
  }

  /**
   * Sends messages that are still open when the servers die: one is recalled, one is due later, and the server has to ask
   * about two transactions.
   */
  async leaveOpen(): Promise<void> {
    await this.insist('recalled', { delayMs: RECALLED_MS }, async ([receipt]) => {
      await this.sdk.recall(this.options.topic, receipt!.recallHandle!)
    })
    await this.insist('delayed', { delayMs: DELAY_MS }, ([receipt]) => this.open.push(receipt!))
    const outcomes = 'commit-later,rollback-later'
    await this.insist('transaction', { count: 2, outcomes }, ([committed]) => {
      if (this.options.isAsked) this.open.push(committed!)
      else this.unsure.add(committed!.body)
    })
  }

  /**
   * Checks that both consumers have got every message that had to come, and no other. The messages of a message group must
   * have come in their order.
   */
  async judge(t: TestContext): Promise<void> {
    const { sdk, traffic, unsure } = this
    await traffic.stop()
    const sent = [...traffic.acknowledged.flat(), ...this.open]
    for (const { id } of traffic.failures) unsure.add(`${messageOf(id)['prefix']}-0`)
    const all = { push: sdk.deliveries(this.options.pushed), simple: this.received }
    for (const [kind, deliveries] of Object.entries(all)) {
      const name = `${sdk.language}, ${kind} consumer`
      const verdict = await judgeWhenDelivered(sent, unsure, deliveries, DRAIN_MS)
      const { lost, made, repeated } = verdict
      const counts = `${sent.length} acknowledged, ${unsure.size} failed`
      t.diagnostic(`${name}: ${counts}, ${repeated} came twice`)
      deepEqual({ lost, made }, { lost: [], made: [] }, name)
    }
    for (const name of ['a', 'b']) {
      const wanted = bodiesOf(sent).filter((body) => body.startsWith(name))
      const came = new Set(bodiesOf(this.received).filter((body) => wanted.includes(body)))
      deepEqual([...came], wanted, `${sdk.language}: the order of message group ${name}`)
    }
  }

  /** Sends messages, and again others when something fails. */
  private async insist(
    name: string,
    args: CommandArguments,
    done: (sent: SdkReceipt[]) => unknown,
  ): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const prefix = `${name}${attempt}`
      try {
        await done(await this.sdk.send(this.options.topic, { prefix, ...args }))
        return
      } catch (error) {
        if (attempt === TRIES) throw error
        this.unsure.add(`${prefix}-0`)
      }
    }
  }

  /** Receives and acknowledges until the client ends. A message whose acknowledgement fails comes again. */
  private async receive(): Promise<void> {
    const { ordered } = this.options
    let max: number | undefined
    while (!this.sdk.isEnded) {
      try {
        const messages = await this.sdk.receive(ordered, INVISIBLE_MS, max)
        // A repeated send stores one id twice. The programs hold one message for each id, so that the other copy of a batch
        // could never be acknowledged, and would block its queue.
        if (new Set(messages.map(({ messageId }) => messageId)).size < messages.length) max = 1
        this.received.push(...messages)
        for (const { messageId } of messages) await this.sdk.acknowledge(ordered, messageId)
      } catch {
        await sleep(PAUSE_MS)
      }
    }
  }
}

function messageOf(id: number): CommandArguments {
  const turn = TURNS[id % TURNS.length]!
  return { prefix: `${turn['groups'] ?? 'plain'}${id}`, ...turn }
}
