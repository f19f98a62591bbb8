// Producers and a consumer that work without a pause while a test changes the cluster, and a record of what they saw.
import { deepEqual } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { RocketMQ } from 'apogee'
import { until } from '../harness/until.ts'
import type { Credentials } from './release.ts'

export const TOPIC = 'orders'
export const GROUP = 'billing'
const SENDERS = 4
const PAUSE_MS = 40
/** A busy machine can stall a send for longer than the default of three seconds. */
const SEND_MS = 15_000
const WAIT_MS = 120_000

export interface SendReport {
  readonly acknowledged: number
  readonly failures: readonly string[]
  readonly longestMs: number
}

export class Traffic {
  readonly acknowledged: string[] = []
  private readonly mq: RocketMQ
  private readonly received = new Set<string>()
  private readonly senders: Promise<void>[] = []
  private failures: string[] = []
  private longestMs = 0
  private sent = 0
  private isOver = false

  constructor(nameservers: string, credentials: Credentials) {
    this.mq = new RocketMQ({ nameservers, credentials })
  }

  async start(): Promise<void> {
    await consume(this.mq, GROUP, this.received)
    const producer = await this.mq.producer({ topics: [TOPIC], timeoutMs: SEND_MS })
    const send = async (): Promise<void> => {
      while (!this.isOver) {
        const [body, startedMs] = [`order ${this.sent++}`, performance.now()]
        const outcome = await producer
          .send({ topic: TOPIC, body })
          .then(({ status }) => status, String)
        if (outcome === 'SEND_OK') this.acknowledged.push(body)
        else this.failures.push(`${new Date().toISOString()} ${outcome}`)
        this.longestMs = Math.max(this.longestMs, performance.now() - startedMs)
        await sleep(PAUSE_MS)
      }
    }
    for (let count = 0; count < SENDERS; count++) this.senders.push(send())
  }

  /** Runs `change`, and then waits until further messages have been sent and consumed. Returns how the sends went. */
  async during(change: () => Promise<void>): Promise<SendReport> {
    const before = this.acknowledged.length
    this.failures = []
    this.longestMs = 0
    await change()
    const wanted = this.acknowledged.length + 5 * SENDERS
    await until('further sends', WAIT_MS, () => this.acknowledged.length >= wanted)
    await untilReceived(this.acknowledged.slice(), this.received)
    const { failures, longestMs } = this
    return { acknowledged: this.acknowledged.length - before, failures, longestMs }
  }

  async stop(): Promise<void> {
    this.isOver = true
    await Promise.all(this.senders)
    await this.mq.close()
  }
}

/** Checks that a new consumer group gets all these messages. */
export async function assertStored(
  nameservers: string,
  credentials: Credentials,
  bodies: readonly string[],
): Promise<void> {
  await using mq = new RocketMQ({ nameservers, credentials })
  const received = new Set<string>()
  await consume(mq, 'audit', received)
  await untilReceived(bodies, received)
}

async function consume(mq: RocketMQ, group: string, received: Set<string>): Promise<void> {
  const consumer = await mq.consumer({ group, subscriptions: { [TOPIC]: '*' }, from: 'first' })
  await consumer.run(({ body }) => void received.add(body.toString()))
}

async function untilReceived(bodies: readonly string[], received: Set<string>): Promise<void> {
  await until('all acknowledged messages', WAIT_MS, () => {
    deepEqual(bodies.filter((body) => !received.has(body)).slice(0, 10), [])
    return true
  })
}
