// Producers and a consumer that work without a pause while a test changes the cluster, and a record of what they saw.
import { deepEqual } from 'node:assert/strict'
import { RocketMQ } from 'apogee'
import { type Failure, requireSendOk, Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'
import type { Credentials } from './release.ts'

export const TOPIC = 'orders'
export const GROUP = 'billing'
const SENDERS = 4
const PAUSE_MS = 100
/** A busy machine can stall a send for longer than the default of three seconds. */
const SEND_MS = 15_000
const WAIT_MS = 300_000

export interface SendReport {
  readonly acknowledged: number
  /** The number of those acknowledged messages that the consumer has received. */
  readonly consumed: number
  readonly failures: readonly Failure[]
  readonly longestMs: number
}

export class ReleaseTraffic {
  private readonly traffic = new Traffic<string>()
  readonly acknowledged: readonly string[] = this.traffic.acknowledged
  private readonly mq: RocketMQ
  private readonly received = new Set<string>()

  constructor(nameservers: string, credentials: Credentials) {
    this.mq = new RocketMQ({ nameservers, credentials })
  }

  async start(): Promise<void> {
    await consume(this.mq, GROUP, this.received)
    const producer = await this.mq.producer({ topics: [TOPIC], timeoutMs: SEND_MS })
    const send = async (id: number): Promise<string> => {
      const body = `order ${id}`
      requireSendOk(await producer.send({ topic: TOPIC, body }))
      return body
    }
    this.traffic.start(send, { inFlight: SENDERS, pauseMs: PAUSE_MS })
  }

  /** Runs `change`, and then waits until further messages have been sent and consumed. Returns how the sends went. */
  async during(change: () => Promise<void>): Promise<SendReport> {
    const { acknowledged, failures, latenciesMs } = this.traffic
    const [before, failedBefore] = [acknowledged.length, failures.length]
    await change()
    await this.traffic.waitForAcknowledged(5 * SENDERS, WAIT_MS)
    const bodies = acknowledged.slice()
    await untilReceived(bodies, this.received)
    return {
      acknowledged: bodies.length - before,
      consumed: bodies.slice(before).filter((body) => this.received.has(body)).length,
      failures: failures.slice(failedBefore),
      longestMs: latenciesMs.slice(before + failedBefore).reduce((a, b) => Math.max(a, b)),
    }
  }

  async stop(): Promise<void> {
    await this.traffic.stop()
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
