// A Java producer and push consumer with their default settings, which keep running while a test changes the release.
import { deepEqual } from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram, CommandArguments } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { requireSendOk, Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'
import type { Release } from './release.ts'
import { TOPIC } from './traffic.ts'

const GROUP = 'shipping'
const PAUSE_MS = 100
const WAIT_MS = 300_000
/** Enough to reach each of the eight queues of a broker. */
const FURTHER_SENDS = 16

export class JavaTraffic {
  /** The brokers that have acknowledged a send. */
  readonly brokerNames: Set<string> = new Set()
  private readonly program: ClientProgram
  private readonly traffic = new Traffic<string>()
  private readonly deliveries = new Map<string, number>()
  /** The numbers of acknowledged and failed sends that have been reported. */
  private reported = { acknowledged: 0, failed: 0 }
  private lastDeliveryMs = Number.POSITIVE_INFINITY
  private longestPauseMs = 0

  private constructor(program: ClientProgram) {
    this.program = program
    program.onLine((line) => {
      if (!line.startsWith('{"got"')) return
      const { body, at } = JSON.parse(line) as { body: string; at: number }
      this.deliveries.set(body, (this.deliveries.get(body) ?? 0) + 1)
      this.longestPauseMs = Math.max(this.longestPauseMs, at - this.lastDeliveryMs)
      this.lastDeliveryMs = at
    })
  }

  /** Creates a user from the broker's `pod`, and resolves when messages flow. The topic must exist. */
  static async start(release: Release, pod: string): Promise<JavaTraffic> {
    const [credentials, program] = await Promise.all([
      release.grant(pod, 'java', TOPIC, GROUP),
      startJavaClient({
        version: rocketmqVersions.current,
        namesrvAddr: release.nameservers,
        dir: temporaryFolder('java'),
      }),
    ])
    const java = new JavaTraffic(program)
    await java.run({ ...credentials, topic: TOPIC, defaults: true })
    return java
  }

  /** Waits for further sends, and until all messages acknowledged since the last report are consumed. Reports counts. */
  async assertConsumed(t: TestContext, what = 'throughout'): Promise<void> {
    await this.traffic.waitForAcknowledged(FURTHER_SENDS, WAIT_MS, 'Java sends')
    const bodies = this.traffic.acknowledged.slice(this.reported.acknowledged)
    await until('the consumption of all acknowledged Java messages', WAIT_MS, () => {
      deepEqual(bodies.filter((body) => !this.deliveries.has(body)).slice(0, 10), [])
      return true
    })
    this.report(t, what, bodies)
  }

  /** Call this after the deletion of all stores, because the consumer can no longer get their last messages. */
  skipDiscarded(t: TestContext): void {
    const bodies = this.traffic.acknowledged.slice(this.reported.acknowledged)
    this.report(t, 'until the stores were deleted', bodies)
  }

  async stop(): Promise<void> {
    await Promise.all([this.traffic.stop(), this.program.kill()])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  private async run(client: CommandArguments): Promise<void> {
    const consumer = { name: GROUP, group: GROUP, instance: 'consumer', from: 'LAST', stream: true }
    // On a busy machine, a new JVM can exceed the default request timeout. The consumer then shuts down.
    const start = async (): Promise<boolean> => {
      await this.program.run('start-consumer', { ...client, ...consumer })
      return true
    }
    await until('the start of the Java consumer', WAIT_MS, start, { pollMs: 1000 })
    await until('the queues of the Java consumer', WAIT_MS, async () => {
      const { owned } = await this.program.run('owned', { name: GROUP })
      return owned.some(({ topic }) => topic === TOPIC)
    })
    const send = async (id: number): Promise<string> => {
      const message = { instance: 'producer', prefix: `java-${id}` }
      const { sent } = await this.program.run('send', { ...client, ...message })
      const { body, brokerName } = requireSendOk(sent[0])
      this.brokerNames.add(brokerName)
      return body
    }
    this.traffic.start(send, { pauseMs: PAUSE_MS })
    await this.traffic.waitForAcknowledged(1, WAIT_MS, 'Java send')
  }

  private report(t: TestContext, what: string, bodies: readonly string[]): void {
    const counts = bodies.map((body) => this.deliveries.get(body) ?? 0)
    const failed = this.traffic.failures.length
    const figures = [
      `${bodies.length} acknowledged`,
      `${counts.filter((count) => count > 0).length} consumed`,
      `${counts.filter((count) => count > 1).length} duplicated`,
      `${failed - this.reported.failed} failed`,
      `longest pause in consumption ${this.longestPauseMs} ms`,
    ]
    t.diagnostic(`Java, ${what}: ${figures.join(', ')}`)
    this.reported = { acknowledged: this.reported.acknowledged + bodies.length, failed }
    this.longestPauseMs = 0
  }
}
