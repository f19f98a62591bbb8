// A producer and a consumer that run on while operators do their work. They know only the address of the NameServer.

import type { TestContext } from 'node:test'
import { silentLogger } from '@apogee/base'
import { RocketMQ } from '@apogee/client'
import { requireSendOk, Traffic } from '../../harness/traffic.ts'
import { until } from '../../harness/until.ts'

const PAUSE_MS = 5
const WAIT_MS = 90_000

export class MainJob {
  private readonly traffic = new Traffic<string>()
  private readonly mq: RocketMQ
  private readonly topic: string
  private readonly received: Promise<Set<string>>

  constructor(namesrvAddr: string, topic: string) {
    this.mq = new RocketMQ({ nameservers: namesrvAddr, logger: silentLogger })
    this.topic = topic
    this.received = this.consume('running', topic)
    const producer = this.mq.producer({ createTopics: false })
    const send = async (id: number): Promise<string> => {
      const body = `m-${id}`
      requireSendOk(await (await producer).send({ topic, body }))
      return body
    }
    this.traffic.start(send, { pauseMs: PAUSE_MS })
  }

  /** Waits until `count` more messages are acknowledged. */
  async acknowledges(count: number): Promise<void> {
    await this.traffic.waitForAcknowledged(count, WAIT_MS)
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
    await this.traffic.stop()
    const { acknowledged, attempts } = this.traffic
    const groups = { running: await this.received, late: await this.consume('late', this.topic) }
    for (const [group, bodies] of Object.entries(groups)) {
      const lost = (): string[] => acknowledged.filter((body) => !bodies.has(body))
      const state = (): string => `it lacks ${lost().length}: ${lost().slice(0, 10).join()}`
      await until(`all messages in group ${group}`, WAIT_MS, () => lost().length === 0, { state })
    }
    t.diagnostic(`${acknowledged.length} of ${attempts} acknowledged, 0 lost`)
  }

  async end(): Promise<void> {
    await this.traffic.stop()
    await this.mq.close()
  }
}
