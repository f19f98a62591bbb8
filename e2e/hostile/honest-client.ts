// A normal client, which must be served during an attack: it sends, consumes, asks for routes, sends heartbeats, and
// opens new connections now and then.
import { percentile, SteadySender } from '../faults/steady-sender.ts'
import { codes, RawClient } from '../harness/raw-client.ts'
import { parseRecords } from '../harness/records.ts'
import { Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'
import type { History } from '../kill/history.ts'
import { queues, topic } from '../kill/load.ts'

const HEARTBEAT = 34
const PAUSE_MS = 10
const PROGRESS_MS = 60_000
const SUSPEND_AND_SUBSCRIPTION = 6

export interface HonestReport {
  acknowledged: number
  refused: number
  consumed: number
  newcomers: number
  sendP50Ms: number
  sendP99Ms: number
  otherP99Ms: number
  slowestMs: number
  /** All errors except refused sends. */
  errors: string[]
}

export class HonestClient {
  private readonly broker: string
  private readonly namesrv: string
  private readonly sender: SteadySender
  private readonly latenciesMs: number[] = []
  private readonly requests = new Traffic()
  private readonly clients: RawClient[] = []
  private running = true
  private consumed = 0
  private newcomers = 0

  constructor(broker: string, namesrv: string, history: History) {
    this.broker = broker
    this.namesrv = namesrv
    const shape = { connections: 2, inFlightPerConnection: 2, bodySize: 1000 }
    const pauses = { pauseMs: PAUSE_MS, refusedPauseMs: PAUSE_MS }
    this.sender = new SteadySender({ history, firstId: 0, ...shape, ...pauses })
  }

  async start(): Promise<void> {
    await this.sender.start(this.broker)
    const broker = await RawClient.connect(this.broker)
    const consumer = await RawClient.connect(this.broker)
    const namesrv = await RawClient.connect(this.namesrv)
    this.clients.push(broker, consumer, namesrv)
    this.requests.start(() => this.timed(namesrv, codes.routeByTopic, { topic }), {
      pauseMs: PAUSE_MS,
    })
    this.requests.start(() => this.beat(broker), { pauseMs: 200 })
    for (let queueId = 0; queueId < queues; queueId++) this.consume(consumer, queueId)
    this.requests.start(() => this.comeAnew(), { pauseMs: 100 })
  }

  /** Waits until over 20 more messages are acknowledged and consumed, and over 4 more new connections are served. */
  async waitForProgress(): Promise<void> {
    const { traffic } = this.sender
    const { consumed, newcomers } = this
    const acknowledged = traffic.acknowledged.length
    const hasProgressed = (): boolean =>
      traffic.acknowledged.length > acknowledged + 20 &&
      this.consumed > consumed + 20 &&
      this.newcomers > newcomers + 4
    const state = (): string =>
      `sends: ${traffic.summary()}; ${this.consumed} consumed; others: ${this.requests.summary()}`
    await until('the normal client is served', PROGRESS_MS, hasProgressed, { pollMs: 20, state })
  }

  async stop(): Promise<HonestReport> {
    this.running = false
    const errors = this.requests.failures.map(({ reason }) => reason)
    await Promise.all([this.sender.stop(), this.requests.stop()])
    for (const client of this.clients) client.close()
    const sends = this.sender.traffic.latenciesMs
    if (this.sender.unanswered > 0) errors.push(`${this.sender.unanswered} unanswered`)
    return {
      acknowledged: this.sender.traffic.acknowledged.length,
      refused: this.sender.refused.size,
      consumed: this.consumed,
      newcomers: this.newcomers,
      sendP50Ms: Math.round(percentile(sends, 0.5)),
      sendP99Ms: Math.round(percentile(sends, 0.99)),
      otherP99Ms: Math.round(percentile(this.latenciesMs, 0.99)),
      slowestMs: Math.round(Math.max(...sends, ...this.latenciesMs)),
      errors: errors.slice(0, 5),
    }
  }

  private async timed(
    client: RawClient,
    code: number,
    fields: Record<string, string>,
    body?: Buffer,
  ): Promise<void> {
    const began = performance.now()
    const answer = await client.request(code, fields, body)
    this.latenciesMs.push(performance.now() - began)
    if (answer.code !== 0) throw new Error(`code ${code}: ${answer.code} ${answer.remark}`)
  }

  private async beat(client: RawClient): Promise<void> {
    const heartbeat = {
      clientID: 'honest',
      producerDataSet: [{ groupName: 'steady_producer' }],
      consumerDataSet: [],
    }
    await this.timed(client, HEARTBEAT, {}, Buffer.from(JSON.stringify(heartbeat)))
  }

  private async comeAnew(): Promise<void> {
    for (const [address, code, fields] of [
      [this.namesrv, codes.routeByTopic, { topic }],
      [this.broker, codes.maxOffset, { topic, queueId: '0' }],
    ] as const) {
      const client = await RawClient.connect(address)
      try {
        await this.timed(client, code, fields)
        this.newcomers++
      } finally {
        client.close()
      }
    }
  }

  /** Polls for new messages. When the client stops, its last polls stay unanswered. */
  private consume(client: RawClient, queueId: number): void {
    let queueOffset = -1
    const pullNext = (): void => {
      if (!this.running || client.isClosed) return
      const names = { consumerGroup: 'honest_group', topic, queueId, queueOffset, maxMsgNums: 32 }
      const flags = { sysFlag: SUSPEND_AND_SUBSCRIPTION, commitOffset: 0 }
      const rest = { suspendTimeoutMillis: 1000, subscription: '*', subVersion: 0 }
      const fields = { ...names, ...flags, ...rest, expressionType: 'TAG' }
      client.send(codes.pullMessage, fields, Buffer.alloc(0), (frame) => {
        if (frame === null) return
        if (frame.code === 0) this.consumed += parseRecords(frame.body).length
        queueOffset = Number(frame.fields['nextBeginOffset'] ?? queueOffset)
        if (frame.code === 2) setTimeout(pullNext, PAUSE_MS)
        else pullNext()
      })
    }
    client.send(codes.maxOffset, { topic, queueId }, Buffer.alloc(0), (frame) => {
      queueOffset = Number(frame?.fields['offset'] ?? 0)
      pullNext()
    })
  }
}
