// A client program that sends messages all the time, and consumes its own messages.

import { deepEqual, ok } from 'node:assert/strict'
import { basename } from 'node:path'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertBound, isTimingRun } from '@apogee/base/testing'
import { judgeDeliveries } from '../client/group-judge.ts'
import { Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'
import {
  type ClientDriver,
  type ClientKind,
  type Received,
  startDefaultClient,
} from './client-drivers.ts'

/** Pause between two sends of a client. */
const PAUSE_MS = 20
/** The Go client asks for routes every 30 s, and has no option for it. */
const NEXT_MASTER_MS = 60_000
/** A message whose delivery to a gRPC consumer was lost is redelivered after a minute. */
const DRAIN_MS = 90_000
/** Time to wait for repeated deliveries, which can still be on their way. */
const SETTLE_MS = 2000

/** Enough consecutive sends to reach every queue of a topic. */
const CATCH_UP_SENDS = 40

/** The interruption that an application has seen. */
export interface Outage {
  /** The longest time between two acknowledgements. */
  sendGapMs: number
  /** The longest time between two new messages of one queue. */
  consumeGapMs: number
  failedSends: number
}

/**
 * The limit on failed sends holds in every run in which the pause was within its limit. A longer pause, as after a second
 * election on an overloaded machine, outlasts the client's timeout, so its failures count as a time bound.
 */
export function assertOutage(name: string, outage: Outage, limits: Outage): void {
  const { consumeGapMs, failedSends, sendGapMs } = outage
  const wasInTime = sendGapMs <= limits.sendGapMs
  assertBound(wasInTime, `${name} sent nothing for ${sendGapMs} ms`)
  if (wasInTime) ok(failedSends <= limits.failedSends, `${failedSends} sends of ${name} failed`)
  assertBound(
    consumeGapMs <= limits.consumeGapMs,
    `${name} consumed nothing for ${consumeGapMs} ms`,
  )
}

export class ClientUser {
  readonly name: string
  /** Messages whose send failed. They may have been stored or not. */
  readonly unsure: Set<string> = new Set()
  private readonly driver: ClientDriver
  private readonly traffic = new Traffic<{ body: string; at: number }>()

  constructor(name: string, driver: ClientDriver) {
    this.name = name
    this.driver = driver
  }

  get topic(): string {
    return `Of_${this.name}`
  }

  /** The number of acknowledged sends, and the reasons for failed ones. */
  get summary(): string {
    return this.traffic.summary()
  }

  async start(): Promise<void> {
    await this.driver.consume(this.topic, `group_${this.name}`)
    this.addSender()
  }

  /** Adds a loop of synchronous sends, like another application thread that shares the producer. */
  addSender(): void {
    this.traffic.start((id) => this.send(`${this.name}-${id}`), { pauseMs: PAUSE_MS })
  }

  /** Waits until `count` messages are acknowledged that were sent after this call. Returns the time that it took. */
  async waitForSend(count = 1): Promise<number> {
    return await this.traffic.waitForAcknowledged(
      count + 1,
      NEXT_MASTER_MS,
      `sends of ${this.name}`,
    )
  }

  /** Waits until a message that was acknowledged after this call is received. Other messages may still be missing. */
  async waitForDelivery(): Promise<void> {
    const earlier = this.traffic.acknowledged.length
    const isDelivered = async (): Promise<boolean> => {
      const received = new Set((await this.driver.received(0)).map(({ body }) => body))
      return this.traffic.acknowledged.slice(earlier + 1).some(({ body }) => received.has(body))
    }
    const options = { pollMs: 500, state: () => this.summary }
    await until(`${this.name} receives a new message`, DRAIN_MS, isDelivered, options)
  }

  /** Waits until new messages are acknowledged, and until the consumer has received them and all earlier ones. */
  async catchUp(): Promise<void> {
    await this.traffic.waitForAcknowledged(CATCH_UP_SENDS, DRAIN_MS, `sends of ${this.name}`)
    await this.drain()
  }

  /** Stops sending, and measures the outage since a wall-clock time. Call `catchUp` first, so that every gap has ended. */
  async outageSince(sinceMs: number): Promise<Outage> {
    await this.traffic.stop()
    return await this.outageSoFar(sinceMs)
  }

  /** Like `outageSince`, but the sends continue. */
  async outageSoFar(sinceMs: number): Promise<Outage> {
    const { acknowledged, failures } = this.traffic
    const byBody = Map.groupBy(await this.driver.received(0), ({ body }) => body)
    const firsts = [...byBody.values()].map((copies) => copies[0]!)
    const queues = [...Map.groupBy(firsts, ({ queueId }) => queueId).values()]
    const gapOf = (queue: Received[]): number =>
      longestGapMs(
        queue.map(({ receivedAt }) => receivedAt),
        sinceMs,
      )
    return {
      sendGapMs: longestGapMs(
        acknowledged.map(({ at }) => at),
        sinceMs,
      ),
      consumeGapMs: Math.max(...queues.map(gapOf)),
      failedSends: failures.filter(({ at }) => at.getTime() >= sinceMs).length,
    }
  }

  /** Stops sending, and checks that everything acknowledged was received, and nothing else. `about` is for the report. */
  async judge(t: TestContext, about: string): Promise<void> {
    await this.traffic.stop()
    await this.drain()
    await sleep(SETTLE_MS)
    const { name, unsure } = this
    const { acknowledged: sent, failures } = this.traffic
    const { lost, made, repeated } = judgeDeliveries(sent, unsure, await this.driver.received(0))
    const counts = `${sent.length} acknowledged, ${unsure.size} failed, ${repeated} came twice`
    t.diagnostic(`${name}: ${counts}; ${about}`)
    if (unsure.size > 0) t.diagnostic(`${name}: last failure: ${failures.at(-1)?.reason}`)
    deepEqual({ lost, made }, { lost: [], made: [] }, name)
  }

  async kill(): Promise<void> {
    await Promise.all([this.traffic.stop(), this.driver.kill()])
  }

  /** Waits until the consumer has received every message that is acknowledged so far. */
  async drain(): Promise<void> {
    const sent = [...this.traffic.acknowledged]
    let expected = sent.length
    let missing: string[] = []
    const isDrained = async (): Promise<boolean> => {
      const received = await this.driver.received(expected)
      missing = judgeDeliveries(sent, this.unsure, received).lost
      expected = received.length + missing.length
      return missing.length === 0
    }
    const options = { pollMs: 200, failFast: true, state: () => `missing: ${missing.join()}` }
    await until(`${this.name} receives its messages`, DRAIN_MS, isDrained, options)
  }

  private async send(prefix: string): Promise<{ body: string; at: number }> {
    const body = `${prefix}-0`
    await this.driver.send(this.topic, prefix).catch((error: unknown) => {
      this.unsure.add(body)
      throw error
    })
    return { body, at: Date.now() }
  }
}

/**
 * Starts the process of a client on its default settings, until the test ends. The user is named after `dir`. Only the
 * timing run keeps the default timeouts, so that elsewhere the number of failed sends does not depend on the machine.
 */
export async function startDefaultUser(
  t: TestContext,
  kind: ClientKind,
  address: string,
  dir: string,
): Promise<ClientUser> {
  const driver = await startDefaultClient(kind, address, dir, isTimingRun() ? 'default' : 'long')
  const user = new ClientUser(basename(dir), driver)
  t.after(() => user.kill())
  return user
}

function longestGapMs(times: readonly number[], sinceMs: number): number {
  const later = times.filter((at) => at >= sinceMs).toSorted((a, b) => a - b)
  if (later.length === 0) return Number.POSITIVE_INFINITY
  return Math.max(...later.map((at, i) => at - (later[i - 1] ?? sinceMs)))
}
