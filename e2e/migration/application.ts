// A Java application on default settings that sends and consumes every kind of message until it is stopped.
import { setTimeout as sleep } from 'node:timers/promises'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram, CommandArguments } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { createGroup, createTopics, waitForRoute } from '../harness/raw-client.ts'
import type { BrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { type Site, STEP_MS } from './site.ts'

export const TOPICS = ['Events', 'Steps'] as const
export const QUEUES = 4
const SEND_INTERVAL_MS = 400
const DELAY_SECONDS = 10
/** Apache counts a client with two connections as two members, and serves half of its queues until one expires. */
const DUPLICATE_MEMBER_MS = 130_000

/** Level 1 delays messages, level 2 outlasts the test, and the others delay retries. */
export const APPLICATION_CONF: BrokerConf = {
  autoCreateTopicEnable: false,
  messageDelayLevel: `${DELAY_SECONDS}s 2h${' 5s'.repeat(16)}`,
  transactionCheckInterval: 3000,
  // Checks also count while the producer has not yet reconnected, and they are ten or more times as frequent as usual.
  transactionCheckMax: 300,
}

/** Each stream sends one message at a time, with the ID `STREAM:SEQUENCE` as its key and body. */
const STREAMS: Readonly<Record<string, CommandArguments>> = {
  plain: {},
  'ordered-a': { topic: 'Steps', shardingKey: 'a' },
  'ordered-b': { topic: 'Steps', shardingKey: 'b' },
  'ordered-c': { topic: 'Steps', shardingKey: 'c' },
  level: { delayLevel: 1 },
  timer: { delaySeconds: DELAY_SECONDS },
  retried: {},
  commit: { decisions: 'commit', '0.property.outcome': 'commit' },
  'checked-commit': { decisions: 'unknown', '0.property.outcome': 'commit' },
  rollback: { decisions: 'rollback', '0.property.outcome': 'rollback' },
  'checked-rollback': { decisions: 'unknown', '0.property.outcome': 'rollback' },
}

export interface MessageEvent {
  readonly id: string
  readonly atMs: number
}

export const streamOf = (id: string): string => id.split(':')[0]!
export const isDeliverable = (id: string): boolean => !/rollback|distant/.test(id)

export class Application {
  readonly acknowledged: MessageEvent[] = []
  /** Successful deliveries, including duplicates. */
  readonly consumed: MessageEvent[] = []
  readonly streams: readonly string[]
  private readonly java: ClientProgram
  private senders: Promise<void>[] = []
  private isStopped = false
  private lastError = 'none'

  private constructor(java: ClientProgram, hasTimers: boolean) {
    this.java = java
    this.streams = Object.keys(STREAMS).filter((stream) => hasTimers || stream !== 'timer')
    java.onLine((line) => this.onDelivery(line))
  }

  static async start(site: Site): Promise<Application> {
    const { address } = await site.master()
    const retryTopics = TOPICS.map((topic) => `%RETRY%${topic}Group`)
    for (const topic of TOPICS) await createGroup(address, `${topic}Group`)
    await createTopics(address, TOPICS, QUEUES)
    await createTopics(address, retryTopics, 1)
    for (const topic of [...TOPICS, ...retryTopics]) await waitForRoute(site.namesrvAddr, topic)
    const is5 = site.version === '5.5'
    const java = await startJavaClient({
      version: is5 ? rocketmqVersions.current : rocketmqVersions.last4,
      namesrvAddr: site.namesrvAddr,
      dir: site.dir,
      args: { defaults: true },
    })
    const application = new Application(java, is5)
    // These keep waiting in the first log file, behind the progress of all later messages.
    await until('the client has a route', STEP_MS, () =>
      application.send('distant:0', { delayLevel: 2 }).then(() => true),
    )
    if (is5) await application.send('distant:1', { delaySeconds: 7200 })
    for (const topic of TOPICS) {
      const consumer = topic === 'Steps' ? 'ordered' : 'push'
      const filter = { type: 'TAG', expression: '*' }
      await java.run('subscribe', {
        topic,
        group: `${topic}Group`,
        consumer,
        from: 'last',
        ...filter,
      })
    }
    application.senders = application.streams.map((stream) => application.keepSending(stream))
    return application
  }

  /** Waits until a message of every stream has been sent from now on, and consumed. */
  async roundTrip(): Promise<void> {
    const from = this.acknowledged.length
    await this.untilNone('every kind of message arrives', (consumed) => {
      const arrived = this.acknowledged
        .slice(from)
        .filter(({ id }) => consumed.has(id) || !isDeliverable(id))
      return this.streams.filter((stream) => !arrived.some(({ id }) => streamOf(id) === stream))
    })
  }

  async stopSending(): Promise<void> {
    this.isStopped = true
    await Promise.all(this.senders)
  }

  async drained(): Promise<void> {
    await this.untilNone('every acknowledged message is consumed', (consumed) =>
      this.acknowledged.map(({ id }) => id).filter((id) => isDeliverable(id) && !consumed.has(id)),
    )
  }

  private async untilNone(
    what: string,
    missingFrom: (consumed: Set<string>) => string[],
  ): Promise<void> {
    const missing = (): string[] => missingFrom(new Set(this.consumed.map(({ id }) => id)))
    const state = (): string =>
      `missing: ${missing().join(' ')}; last client error: ${this.lastError}`
    await until(what, STEP_MS + DUPLICATE_MEMBER_MS, () => missing().length === 0, {
      pollMs: 250,
      state,
    })
  }

  private async send(id: string, options: CommandArguments): Promise<void> {
    await this.java.run('publish', {
      topic: 'Events',
      '0.tag': 't',
      '0.keys': id,
      '0.body': id,
      ...options,
    })
    this.acknowledged.push({ id, atMs: performance.now() })
  }

  /** Repeats a failed send, as an application must to keep the order. */
  private async keepSending(stream: string): Promise<void> {
    for (let sequence = 0; !this.isStopped; await sleep(SEND_INTERVAL_MS)) {
      try {
        await this.send(`${stream}:${sequence}`, STREAMS[stream]!)
        sequence++
      } catch (error) {
        this.lastError = (error as Error).message
        // A SYNC_MASTER without its slave has stored the message, but has not acknowledged it.
        if (this.lastError.includes('the send status is')) sequence++
      }
    }
  }

  private onDelivery(line: string): void {
    if (!line.startsWith('{"delivery"')) return
    const {
      delivery,
      keys: id,
      reconsumeTimes,
    } = JSON.parse(line) as { delivery: number; keys: string; reconsumeTimes: number }
    const fails = streamOf(id) === 'retried' && reconsumeTimes === 0
    if (!fails) this.consumed.push({ id, atMs: performance.now() })
    this.java
      .run('settle', { delivery, outcome: fails ? 'fail' : 'acknowledge' })
      .catch((error: Error) => {
        this.lastError = error.message
      })
  }
}
