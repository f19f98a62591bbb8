// Sends 200 messages and commits 200 offsets a second, and counts the sends that fail.
import { largeGroup, largeTopic } from '@apogee/broker/testing'
import { codes, RawClient } from '../../e2e/harness/raw-client.ts'

const INTERVAL_MS = 5
const TOPICS = 100
const BODY = Buffer.alloc(1024, 'x')
const NO_BODY = Buffer.alloc(0)

export class Probe {
  /** The number of failed sends, by reason. */
  readonly failures: Map<string, number> = new Map()
  acknowledged = 0
  private readonly address: string
  private client: RawClient | null = null
  private isConnecting = false
  private timer: NodeJS.Timeout | undefined
  private sent = 0
  private acknowledgedMs = 0
  private pauseMs = 0

  constructor(address: string) {
    this.address = address
  }

  get failed(): number {
    return [...this.failures.values()].reduce((sum, count) => sum + count, 0)
  }

  start(): void {
    let dueMs = performance.now()
    this.acknowledgedMs = dueMs
    this.timer = setInterval(() => {
      for (; dueMs <= performance.now(); dueMs += INTERVAL_MS) this.send()
    }, INTERVAL_MS)
  }

  stop(): void {
    clearInterval(this.timer)
  }

  close(): void {
    this.stop()
    this.client?.close()
  }

  /** Returns the longest time between two acknowledgments since the last call. */
  takePauseMs(): number {
    const { pauseMs } = this
    this.pauseMs = 0
    return pauseMs
  }

  private send(): void {
    const { client } = this
    if (client === null || client.isClosed) return this.connect()
    const index = this.sent++ % TOPICS
    const topic = largeTopic(index)
    const fields = { a: 'probe', b: topic, c: 'TBW102', d: 4, e: 0, f: 0, g: Date.now(), h: 0 }
    client.send(codes.sendMessageV2, fields, BODY, (response) => {
      if (response?.code === 0) return this.noteAcknowledgment()
      const reason = response?.remark?.replaceAll(/\d+/g, 'N') ?? 'connection closed'
      this.failures.set(reason, (this.failures.get(reason) ?? 0) + 1)
    })
    const commit = { consumerGroup: largeGroup(index), topic, queueId: 1, commitOffset: 0 }
    client.send(codes.updateConsumerOffset, commit, NO_BODY, () => {})
  }

  private noteAcknowledgment(): void {
    const nowMs = performance.now()
    this.pauseMs = Math.max(this.pauseMs, nowMs - this.acknowledgedMs)
    this.acknowledgedMs = nowMs
    this.acknowledged++
  }

  private connect(): void {
    if (this.isConnecting) return
    this.isConnecting = true
    void RawClient.connect(this.address)
      .catch(() => null)
      .then((client) => {
        this.client = client
        this.isConnecting = false
      })
  }
}
