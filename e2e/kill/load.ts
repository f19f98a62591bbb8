// Puts full load on a broker: producers send unique messages, and consumers read them at once.

import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Prng } from '@apogee/base'
import { codes, type Fields, RawClient } from '../harness/raw-client.ts'
import { FOUND, pullFields, readQueue } from '../harness/read-queue.ts'
import { parseRecords, type StoredRecord } from '../harness/records.ts'
import { until } from '../harness/until.ts'
import type { History, Sighting } from './history.ts'

export const topic = 'KillTopic'
export const queues = 8

const STOP_TIMEOUT_MS = 2000
const POLL_MS = 20
const PROGRESS_TIMEOUT_MS = 120_000
const PULL_SUSPEND_MS = 1000
const GROUP = 'kill_group'

interface LoadSize {
  connections: number
  /** Number of sends in flight on each connection. */
  inFlight: number
  bodyBytesMax: number
}

const FULL: LoadSize = { connections: 4, inFlight: 24, bodyBytesMax: 4000 }
/** Pause after a refused message. Without it, a broker that refuses at once would get the next message at once. */
const REFUSED_PAUSE_MS = 5

export interface LoadCounts {
  acknowledged: number
  refused: number
  unanswered: number
  consumed: number
}

/**
 * The load on one broker until it is stopped or killed. Each body is `number:filler`, and the history compares its
 * hash.
 */
export class Load {
  readonly counts: LoadCounts = { acknowledged: 0, refused: 0, unanswered: 0, consumed: 0 }
  readonly refusals: Map<string, number> = new Map()
  private readonly history: History
  private readonly random: Prng
  private readonly positions: Map<number, number>
  private readonly size: LoadSize
  private unusedId: number
  private running = true
  private clients: RawClient[] = []

  /** `positions` are the offsets of the consumers. The caller keeps them over restarts of the broker. */
  constructor(
    history: History,
    random: Prng,
    nextId: number,
    positions: Map<number, number>,
    size: LoadSize = FULL,
  ) {
    this.size = size
    this.history = history
    this.random = random
    this.unusedId = nextId
    this.positions = positions
  }

  get nextId(): number {
    return this.unusedId
  }

  async start(brokerAddr: string): Promise<void> {
    for (let number = 0; number < this.size.connections; number++) {
      const client = await RawClient.connect(brokerAddr)
      this.clients.push(client)
      for (let slot = 0; slot < this.size.inFlight; slot++) this.sendNext(client)
    }
    const reader = await RawClient.connect(brokerAddr)
    this.clients.push(reader)
    for (let queueId = 0; queueId < queues; queueId++) this.pullNext(reader, queueId)
  }

  /** Waits until `count` messages have got SEND_OK, but not longer than `limitMs`. `counts` then has the real number. */
  async waitForAcknowledged(count: number, limitMs: number): Promise<void> {
    const untilMs = performance.now() + limitMs
    while (this.counts.acknowledged < count && performance.now() < untilMs) await sleep(POLL_MS)
  }

  /** Waits until `count` more messages have got SEND_OK. */
  async waitForMore(count: number): Promise<void> {
    const wanted = this.counts.acknowledged + count
    const isReached = (): boolean => this.counts.acknowledged >= wanted
    const state = (): string => JSON.stringify([this.counts, ...this.refusals])
    await until(`${count} more acknowledgements`, PROGRESS_TIMEOUT_MS, isReached, {
      pollMs: POLL_MS,
      state,
    })
  }

  /**
   * Stops sending. After a kill, answers that the broker had already written still arrive, and they count. So this
   * waits until all requests are answered or the connections have ended.
   */
  async stop(): Promise<void> {
    this.running = false
    await Promise.all(this.clients.map((client) => client.finish(STOP_TIMEOUT_MS)))
    this.clients = []
  }

  private sendNext(client: RawClient): void {
    if (!this.running || client.isClosed) return
    const id = this.unusedId++
    const length = 10 + this.random.below(this.size.bodyBytesMax)
    const body = Buffer.alloc(length, `${id}:`, 'latin1')
    body.write(`${id}:`, 0, 'latin1')
    this.history.recordSend(id, digestOf(body))
    client.send(codes.sendMessageV2, sendFields(id), body, (frame) => {
      if (frame === null) {
        this.counts.unanswered++
        return
      }
      if (frame.code === 0) {
        this.counts.acknowledged++
        const queueId = Number(frame.fields['queueId'])
        const queueOffset = Number(frame.fields['queueOffset'])
        this.history.recordAcknowledgement({ id, queueId, queueOffset })
        this.sendNext(client)
        return
      }
      this.counts.refused++
      const reason = `${frame.code} ${frame.remark ?? ''}`.slice(0, 80)
      this.refusals.set(reason, (this.refusals.get(reason) ?? 0) + 1)
      setTimeout(() => this.sendNext(client), REFUSED_PAUSE_MS)
    })
  }

  private pullNext(client: RawClient, queueId: number): void {
    if (!this.running || client.isClosed) return
    const offset = this.positions.get(queueId) ?? 0
    const fields = pullFields({ group: GROUP, topic, queueId }, offset, PULL_SUSPEND_MS)
    client.send(codes.pullMessage, fields, Buffer.alloc(0), (frame) => {
      if (frame === null) return
      if (frame.code === FOUND) {
        for (const record of parseRecords(frame.body)) {
          this.history.recordSighting(sightingOf(record))
          this.counts.consumed++
        }
        this.positions.set(queueId, Number(frame.fields['nextBeginOffset']))
      }
      this.pullNext(client, queueId)
    })
  }
}

function digestOf(body: Buffer): string {
  return createHash('sha1').update(body).digest('base64url')
}

function sightingOf(record: StoredRecord): Sighting {
  const text = record.body.toString('latin1', 0, 16)
  const id = /^\d+:/.test(text) ? Number.parseInt(text, 10) : -1
  const { queueId, queueOffset } = record
  return { id, queueId, queueOffset, digest: digestOf(record.body) }
}

function sendFields(id: number): Fields {
  const properties = `KEYS\u0001${id}\u0002UNIQ_KEY\u0001${String(id).padStart(32, '0')}\u0002WAIT\u0001true\u0002`
  const names = { a: 'kill_producer', b: topic, c: 'TBW102', d: 4, e: id % queues, f: 0 }
  return { ...names, g: Date.now(), h: 0, i: properties, j: 0, k: false, l: 0, m: false }
}

/** Reads all messages of the topic, from the first offset of each queue to its last. */
export async function readAll(brokerAddr: string): Promise<Sighting[]> {
  const client = await RawClient.connect(brokerAddr)
  try {
    const perQueue = Array.from({ length: queues }, (_, queueId) => {
      return readQueue(client, { group: GROUP, topic, queueId })
    })
    return (await Promise.all(perQueue)).flat().map(sightingOf)
  } finally {
    client.close()
  }
}
