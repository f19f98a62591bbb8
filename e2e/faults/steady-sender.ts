// Sends unique messages one after another over a few connections. Records the result and the latency of each one. The
// bodies are those of ../kill/load.ts, so `readAll` and a History can check them.
import { createHash } from 'node:crypto'
import type { Frame } from '../harness/frames.ts'
import { codes, type Fields, RawClient } from '../harness/raw-client.ts'
import { Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'
import type { History } from '../kill/history.ts'
import { queues, topic } from '../kill/load.ts'

interface SteadySenderOptions {
  history: History
  firstId: number
  connections: number
  inFlightPerConnection: number
  bodySize: number
  /** Pause between two sends of one slot. */
  pauseMs: number
  /** Pause of a slot after a refused message. */
  refusedPauseMs: number
}

export class SteadySender {
  readonly traffic: Traffic = new Traffic()
  unanswered = 0
  /** The answer of the broker for each refused message, by number. */
  readonly refused: Map<number, string> = new Map()
  private readonly options: SteadySenderOptions
  private readonly clients: RawClient[] = []

  constructor(options: SteadySenderOptions) {
    this.options = options
  }

  get nextId(): number {
    return this.options.firstId + this.traffic.attempts
  }

  async start(brokerAddr: string): Promise<void> {
    const { connections, firstId, inFlightPerConnection, pauseMs, refusedPauseMs } = this.options
    const pace = { inFlight: inFlightPerConnection, pauseMs, failurePauseMs: refusedPauseMs }
    for (let number = 0; number < connections; number++) {
      const client = await RawClient.connect(brokerAddr)
      this.clients.push(client)
      const isClosed = (): boolean => client.isClosed
      this.traffic.start((id) => this.sendOne(client, firstId + id), { ...pace, isClosed })
    }
  }

  /** Stops sending. Waits until all sends are answered or their connections have ended. */
  async stop(): Promise<void> {
    await this.traffic.stop()
    for (const client of this.clients) client.close()
  }

  /** Waits until `count` more messages are acknowledged, and returns the time that it took in ms. */
  async waitForAcknowledged(count: number, timeoutMs: number): Promise<number> {
    return await this.traffic.waitForAcknowledged(count, timeoutMs)
  }

  /** Waits until `count` more messages are refused. Rejects when the time is up. */
  async waitForRefused(count: number, timeoutMs: number): Promise<void> {
    const wanted = this.refused.size + count
    const options = { pollMs: 10, state: () => this.traffic.summary() }
    await until(`${count} refusals`, timeoutMs, () => this.refused.size >= wanted, options)
  }

  /** Returns how many messages were refused with each answer. */
  refusals(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const reason of this.refused.values()) counts.set(reason, (counts.get(reason) ?? 0) + 1)
    return counts
  }

  private async sendOne(client: RawClient, id: number): Promise<void> {
    const { history, bodySize } = this.options
    const body = Buffer.alloc(bodySize, `${id}:`, 'latin1')
    history.recordSend(id, createHash('sha1').update(body).digest('base64url'))
    const frame = await new Promise<Frame | null>((resolve) => {
      client.send(codes.sendMessageV2, sendFields(id), body, resolve)
    })
    if (frame === null) {
      this.unanswered++
      throw new Error('no response')
    }
    if (frame.code !== 0) {
      this.refused.set(id, `${frame.code} ${frame.remark ?? ''}`)
      throw new Error(this.refused.get(id))
    }
    const queueId = Number(frame.fields['queueId'])
    history.recordAcknowledgement({ id, queueId, queueOffset: Number(frame.fields['queueOffset']) })
  }
}

function sendFields(id: number): Fields {
  const properties = `KEYS\u0001${id}\u0002WAIT\u0001true\u0002`
  const names = { a: 'steady_producer', b: topic, c: 'TBW102', d: 4, e: id % queues, f: 0 }
  return { ...names, g: Date.now(), h: 0, i: properties, j: 0, k: false, l: 0, m: false }
}

/** Returns the latency that the given share of the answers does not exceed. */
export function percentile(latenciesMs: readonly number[], share: number): number {
  const sorted = latenciesMs.toSorted((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? 0
}
