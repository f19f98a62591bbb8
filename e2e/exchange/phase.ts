// Checks a store that several brokers use one after another, and adds messages to it.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RawClient } from '../harness/raw-client.ts'
import { readQueue } from '../harness/read-queue.ts'
import { parseRecords, type StoredRecord } from '../harness/records.ts'

export const topic = 'ExchangeTopic'
export const delayedTopic = 'ExchangeDelayed'
export const group = 'exchange_group'
export const queues = 4

const CODES = {
  send: 310,
  query: 12,
  queryOffset: 14,
  updateOffset: 15,
  view: 33,
  heartBeat: 34,
} as const
const MESSAGES = 60
const WAIT_MS = 60_000

interface Written {
  body: Buffer
  queueId: number
  queueOffset: number
  offsetMsgId: string
  key: string
}

/** Everything that a broker must find in the store. Each broker adds to it. */
export class Estate {
  readonly written: Written[] = []
  delayedSent = 0
  committed: number | null = null
  phase = 0
}

/** Checks the store with one broker, then writes messages that fill several files of the commit log. */
export class Owner {
  private readonly client: RawClient
  private readonly estate: Estate

  constructor(client: RawClient, estate: Estate) {
    this.client = client
    this.estate = estate
  }

  async checkAll(): Promise<void> {
    const found = await this.readAll(topic)
    const place = (one: { queueId: number; queueOffset: number; body: Buffer }): string =>
      `${one.queueId}/${one.queueOffset} ${one.body.length} ${one.body.toString('latin1', 0, 40)}`
    deepEqual(found.map(place).toSorted(), this.estate.written.map(place).toSorted())
    for (const written of this.estate.written) {
      const same = found.find(
        (one) => one.queueId === written.queueId && one.queueOffset === written.queueOffset,
      )
      ok(same !== undefined, `nothing in the place of ${written.key}`)
      ok(same.body.equals(written.body), `body of ${written.key}`)
      const at = Number(Buffer.from(written.offsetMsgId, 'hex').readBigInt64BE(8))
      equal(same.physicalOffset, at, `physical offset of ${written.key}`)
    }
  }

  /** Looks up every ninth message by its key and by its offset, starting with the given one. */
  async checkLookups(from: number): Promise<void> {
    const asked = this.estate.written.filter((_, index) => index >= from && index % 9 === 0)
    for (const written of asked) {
      const byKey = await this.query(written.key)
      deepEqual(
        byKey.map((one) => `${one.queueId}/${one.queueOffset}`),
        [`${written.queueId}/${written.queueOffset}`],
        `lookup of ${written.key}`,
      )
      const offset = Number(Buffer.from(written.offsetMsgId, 'hex').readBigInt64BE(8))
      const viewed = await this.client.request(CODES.view, { topic, offset })
      equal(viewed.code, 0, `view of ${written.key}: ${viewed.remark}`)
      ok(parseRecords(viewed.body)[0]?.body.equals(written.body))
    }
  }

  /**
   * Finds messages by their key. Asks again for some time, because the broker builds the index after it has stored a
   * message.
   */
  private async query(key: string): Promise<StoredRecord[]> {
    const deadline = Date.now() + WAIT_MS
    const times = { beginTimestamp: 0, endTimestamp: Date.now() + 3_600_000 }
    for (;;) {
      const fields = { topic, key, maxNum: 32, ...times, _UNIQUE_KEY_QUERY: false }
      const frame = await this.client.request(CODES.query, fields)
      if (frame.code === 0 || Date.now() > deadline)
        return frame.code === 0 ? parseRecords(frame.body) : []
      await sleep(100)
    }
  }

  async checkCommitted(): Promise<void> {
    if (this.estate.committed === null) return
    const frame = await this.client.request(CODES.queryOffset, {
      consumerGroup: group,
      topic,
      queueId: 0,
    })
    equal(frame.code, 0, `committed offset: ${frame.remark}`)
    equal(Number(frame.fields['offset']), this.estate.committed)
  }

  /** Checks that the messages that an earlier broker has delayed arrive. After a kill, a message may come twice. */
  async checkDelayed(afterKill: boolean): Promise<void> {
    if (this.estate.delayedSent === 0) return
    const deadline = Date.now() + WAIT_MS
    const wanted = Array.from({ length: this.estate.delayedSent }, (_, index) => `delayed-${index}`)
    for (;;) {
      const bodies = (await this.readAll(delayedTopic)).map((one) => one.body.toString())
      const arrived = afterKill ? [...new Set(bodies)] : bodies
      if (arrived.length >= wanted.length || Date.now() > deadline) {
        deepEqual(arrived.toSorted(), wanted)
        return
      }
      await sleep(200)
    }
  }

  async write(): Promise<void> {
    const phase = this.estate.phase++
    for (let index = 0; index < MESSAGES; index++) {
      const key = `key-${phase}-${index}`
      // Every third message is long, so that a broker fills more than two files of 4 MiB.
      const body = Buffer.alloc(index % 3 === 0 ? 480_000 : 20 + index * 7, `${key};`)
      const frame = await this.send(topic, index % queues, key, body, '')
      const { queueId, queueOffset, msgId } = frame
      this.estate.written.push({ body, key, queueId, queueOffset, offsetMsgId: msgId })
    }
    const delayed = Buffer.from(`delayed-${this.estate.delayedSent++}`)
    // Delay level 2 is three seconds in the configuration of the tests. So the next broker delivers this message.
    await this.send(delayedTopic, 0, `delay-${phase}`, delayed, 'DELAY\u00012\u0002')
    this.estate.committed = this.estate.written.filter((one) => one.queueId === 0).length
    const commit = { consumerGroup: group, topic, queueId: 0, commitOffset: this.estate.committed }
    const frame = await this.client.request(CODES.updateOffset, commit)
    equal(frame.code, 0, `commit of an offset: ${frame.remark}`)
  }

  private async send(
    to: string,
    queueId: number,
    key: string,
    body: Buffer,
    more: string,
  ): Promise<{ queueId: number; queueOffset: number; msgId: string }> {
    const unique = key.padStart(32, '0').toUpperCase()
    const properties = `KEYS\u0001${key}\u0002UNIQ_KEY\u0001${unique}\u0002TAGS\u0001red\u0002${more}`
    const names = { a: 'exchange_producer', b: to, c: 'TBW102', d: 4, e: queueId, f: 0 }
    const rest = { g: Date.now(), h: 0, i: properties, j: 0, k: false, l: 0, m: false }
    const { code, remark, fields } = await this.client.request(
      CODES.send,
      { ...names, ...rest },
      body,
    )
    equal(code, 0, `send of ${key}: ${remark}`)
    const place = { queueId: Number(fields['queueId']), queueOffset: Number(fields['queueOffset']) }
    return { ...place, msgId: fields['msgId'] ?? '' }
  }

  private async readAll(from: string): Promise<StoredRecord[]> {
    const all: StoredRecord[] = []
    for (let queueId = 0; queueId < (from === topic ? queues : 1); queueId++) {
      all.push(...(await readQueue(this.client, { group, topic: from, queueId })))
    }
    return all
  }
}
