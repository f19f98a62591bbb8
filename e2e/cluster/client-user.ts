// A client program that sends messages all the time, and consumes its own messages.
import { deepEqual } from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { judgeDeliveries } from '../client/group-judge.ts'
import type { ClientProgram, CommandArguments, SentMessage } from '../harness/client-program.ts'
import { requireSendOk, Traffic } from '../harness/traffic.ts'

/** Pause between two sends of a client. */
const PAUSE_MS = 20
/** The Go client asks for routes every 30 s, and has no option for it. */
const NEXT_MASTER_MS = 60_000
const DRAIN_MS = 60_000
/** Time to wait for repeated deliveries, which can still be on their way. */
const SETTLE_MS = 2000

export class ClientUser {
  readonly name: string
  /** Messages whose send failed. They may have been stored or not. */
  readonly unsure: Set<string> = new Set()
  private readonly program: ClientProgram
  private readonly options: CommandArguments
  private readonly traffic = new Traffic<SentMessage>()

  /** `options` are those of each command. */
  constructor(name: string, program: ClientProgram, options: CommandArguments = {}) {
    this.name = name
    this.program = program
    this.options = options
  }

  get topic(): string {
    return `Of_${this.name}`
  }

  async start(): Promise<void> {
    const { name, topic } = this
    const consumer = { name: 'c', instance: `${name}_c`, group: `group_${name}`, topic }
    await this.program.run('start-consumer', { ...this.options, ...consumer, from: 'FIRST' })
    this.traffic.start((id) => this.send(`${name}-${id}`), { pauseMs: PAUSE_MS })
  }

  /** Waits until a message is acknowledged that was sent after this call. Returns the time that it took. */
  async waitForSend(): Promise<number> {
    return await this.traffic.waitForAcknowledged(2, NEXT_MASTER_MS, `sends of ${this.name}`)
  }

  /** Stops sending, and checks that everything acknowledged was received, and nothing else. `about` is for the report. */
  async judge(t: TestContext, about: string): Promise<void> {
    await this.traffic.stop()
    const { name, unsure } = this
    const sent = this.traffic.acknowledged
    const wanted = { name: 'c', expected: sent.length, timeoutMs: DRAIN_MS, settleMs: SETTLE_MS }
    const { received } = await this.program.run('await-consumer', wanted)
    const deliveries = received.map(({ body, queueId, queueOffset, receivedAt }) => {
      return { member: name, queue: `${queueId}`, queueOffset, body, at: receivedAt }
    })
    const { lost, made, repeated } = judgeDeliveries(sent, unsure, deliveries)
    const counts = `${sent.length} acknowledged, ${unsure.size} failed, ${repeated} came twice`
    t.diagnostic(`${name}: ${counts}; ${about}`)
    deepEqual({ lost, made }, { lost: [], made: [] }, name)
  }

  async kill(): Promise<void> {
    await Promise.all([this.traffic.stop(), this.program.kill()])
  }

  private async send(prefix: string): Promise<SentMessage> {
    const message = { ...this.options, topic: this.topic, count: 1, prefix }
    const { sent } = await this.program.run('send', message).catch((error: unknown) => {
      this.unsure.add(`${prefix}-0`)
      throw error
    })
    return requireSendOk(sent[0])
  }
}
