// A producer and a consumer that run on while operators do their work. They know only the address of the NameServer.

import { deepEqual } from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { silentLogger } from '@apogee/base'
import { RocketMQ } from '@apogee/client'
import { until } from '../../harness/until.ts'

const PAUSE_MS = 5
const WAIT_MS = 90_000

export class MainJob {
  /** The bodies of the messages that were answered with SEND_OK. */
  private readonly acknowledged: string[] = []
  private readonly mq: RocketMQ
  private readonly topic: string
  private readonly received: Promise<Set<string>>
  private readonly sending: Promise<void>
  private attempts = 0
  private isOver = false

  constructor(namesrvAddr: string, topic: string) {
    this.mq = new RocketMQ({ nameservers: namesrvAddr, logger: silentLogger })
    this.topic = topic
    this.received = this.consume('running', topic)
    this.sending = this.send()
  }

  /** Waits until `count` more messages are acknowledged. */
  async acknowledges(count: number): Promise<void> {
    const wanted = this.acknowledged.length + count
    await until(`${count} more SEND_OK`, WAIT_MS, async () => this.acknowledged.length >= wanted)
  }

  /** Reads a topic from its first message on, as a new group. The set grows while messages arrive. */
  async consume(group: string, topic: string): Promise<Set<string>> {
    const bodies = new Set<string>()
    const consumer = await this.mq.consumer({
      group,
      subscriptions: { [topic]: '*' },
      from: 'first',
    })
    await consumer.run(({ body }) => void bodies.add(body.toString()))
    return bodies
  }

  /** Stops the producer. Checks that the running group has got every acknowledged message, and that a new group does. */
  async judge(t: TestContext): Promise<void> {
    this.isOver = true
    await this.sending
    const groups = { running: await this.received, late: await this.consume('late', this.topic) }
    for (const [group, bodies] of Object.entries(groups)) {
      const lost = (): string[] => this.acknowledged.filter((body) => !bodies.has(body))
      const endMs = Date.now() + WAIT_MS
      while (lost().length > 0 && Date.now() < endMs) await sleep(PAUSE_MS)
      deepEqual(lost().slice(0, 10), [], `the ${group} group lacks ${lost().length} messages`)
    }
    t.diagnostic(`${this.acknowledged.length} of ${this.attempts} acknowledged, 0 lost`)
  }

  async end(): Promise<void> {
    this.isOver = true
    await this.sending
    await this.mq.close()
  }

  private async send(): Promise<void> {
    const producer = await this.mq.producer({ createTopics: false })
    while (!this.isOver) {
      const body = `m-${this.attempts++}`
      // A send that fails promises nothing.
      const result = await producer.send({ topic: this.topic, body }).catch(() => null)
      if (result?.status === 'SEND_OK') this.acknowledged.push(body)
      await sleep(PAUSE_MS)
    }
  }
}
