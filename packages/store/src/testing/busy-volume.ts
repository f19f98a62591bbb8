import { MovingMedian } from '@apogee/base'
import { asPromise } from '@apogee/env'
import type { Volume } from '@apogee/env/sim'
import { type MessageStoreOptions, messageStoreDefaults } from '../options.ts'
import type { GetResult } from '../read/get-message.ts'
import { makeWorld, TestStore } from './store-fixture.ts'

// A store with an uncached backlog on a cloud volume, and applications that use it. By default, the volume has a
// tenth of the usual speed, so that a few megabytes of backlog last for seconds.

export const VOLUME = { bytesPerSecond: 12_500_000, operationsPerSecond: 300 }
export const QUEUES = 8
/** One message in this many belongs to the topic `quiet`, and all others to `busy`. */
export const QUIET_EVERY = 250
export const BACKLOG_MESSAGES = 24_000
const BODY = Buffer.alloc(1024, 'b')
const SEND_EVERY_MS = 20

export interface Latencies {
  readonly count: number
  readonly medianMs: number
  readonly maxMs: number
}

class Samples implements Latencies {
  count = 0
  maxMs = 0
  private readonly median = new MovingMedian(10_000)

  get medianMs(): number {
    return this.median.value
  }

  add(tookMs: number): void {
    this.count++
    this.maxMs = Math.max(this.maxMs, tookMs)
    this.median.add(tookMs)
  }
}

export class BusyVolume {
  readonly it: TestStore
  volume!: Volume
  /** Ends the loops of `consume` and `repeat`. */
  private round = 0

  private constructor(options: Partial<MessageStoreOptions>) {
    const latency = { readMs: [0.4, 0.6], syncMs: [0.8, 1.2], writeMs: [0.02, 0.04] } as const
    const { pendingBytesMax, readBlocksMax, readBlockSize } = messageStoreDefaults
    this.it = new TestStore(makeWorld(1, { latency }), {
      commitLogFileSize: 4 << 20,
      consumeQueueFileSize: 20 * 8000,
      indexSlots: 1 << 14,
      indexEntries: 1 << 16,
      tailBytes: 128 << 10,
      tailChunkSize: 32 << 10,
      batchBytesMax: 1 << 20,
      readBlockSize: readBlockSize / 8,
      scrubBytesPerSecond: 0,
      pendingBytesMax,
      readBlocksMax,
      ...options,
    })
  }

  static async fill(
    options: Partial<MessageStoreOptions>,
    limits: typeof VOLUME = VOLUME,
    quietEvery: number = QUIET_EVERY,
  ): Promise<BusyVolume> {
    const busy = new BusyVolume(options)
    const { it } = busy
    it.store.open()
    for (let i = 0; i < BACKLOG_MESSAGES; i++) {
      const isQuiet = i % quietEvery === 0
      const queueId = (isQuiet ? i / quietEvery : i) % QUEUES
      it.send({ topic: isQuiet ? 'quiet' : 'busy', queueId, body: BODY, keys: `key-${i}` })
      if (i % 1000 === 999) it.runUntilAcks(i + 1)
    }
    await it.runFor(3000)
    busy.volume = it.world.disk.limit(limits)
    busy.volume.dropCache()
    return busy
  }

  private get nowMs(): number {
    return this.it.world.clock.monotonicMs()
  }

  /** Sends at a fixed rate for `durationMs`, and returns the latencies. */
  async send(durationMs: number): Promise<Latencies> {
    const { it } = this
    const samples = new Samples()
    const sentMs = new Map<number, number>()
    it.onAck = (token) => {
      if (sentMs.has(token)) samples.add(this.nowMs - sentMs.get(token)!)
    }
    for (let atMs = 0; atMs < durationMs; atMs += SEND_EVERY_MS) {
      sentMs.set(it.send({ topic: 'live' }).token, this.nowMs)
      await it.runFor(SEND_EVERY_MS)
    }
    await it.runFor(0)
    return samples
  }

  pull(group: string, topic: string, queueId: number, offset: number): Promise<Pulled> {
    const limits = { maxCount: 32, maxBytes: 1 << 18, diskMaxCount: 32, diskMaxBytes: 1 << 18 }
    const query = { group, topic, queueId, offset, filter: null, ...limits }
    return new Promise((resolve) =>
      this.it.store.getMessage(query, ({ bytes, count, nextBeginOffset, status }) =>
        resolve({ bytes, count, nextBeginOffset, status }),
      ),
    )
  }

  /** Pulls all queues of a topic side by side until their end, or until `stop`. The result is updated meanwhile. */
  consume(group: string, topic: string, fromShare = 0): Consumed {
    const { round } = this
    const consumed = { messages: 0, bytes: 0, done: Promise.resolve<unknown>(null) }
    const read = async (queueId: number): Promise<void> => {
      const end = this.it.store.maxOffset(topic, queueId)
      for (let offset = Math.floor(end * fromShare); offset < end && round === this.round; ) {
        const { bytes, count, nextBeginOffset } = await this.pull(group, topic, queueId, offset)
        consumed.messages += count
        consumed.bytes += bytes
        offset = nextBeginOffset
      }
    }
    consumed.done = Promise.all(Array.from({ length: QUEUES }, (_, queueId) => read(queueId)))
    return consumed
  }

  /** Copies the log as a replica or a backup does. At its end, it empties the page cache and starts over. */
  copyLog(purpose: 'replica' | 'backup', frameBytes: number = 32 << 10): { bytes: number } {
    const { replication } = this.it.store
    const frame = Buffer.allocUnsafe(frameBytes)
    const copied = { bytes: 0 }
    const end = replication.written - (1 << 20)
    let offset = 0
    this.repeat(async () => {
      const size = await asPromise<number>((done) =>
        replication.readVerified!(offset, frame, 0, frameBytes, done, purpose),
      )
      copied.bytes += size
      offset = offset + size < end ? offset + size : 0
      if (offset === 0) this.volume.dropCache()
      return true
    })
    return copied
  }

  /** Runs `step` again and again until it resolves to false, or until `stop`. */
  repeat(step: () => Promise<boolean>): void {
    const { round } = this
    const loop = async (): Promise<void> => {
      for (let more = true; more && round === this.round; ) more = await step()
    }
    void loop()
  }

  /** Ends all work, and empties the page cache once the disk is idle. */
  async stop(): Promise<void> {
    this.round++
    await this.it.runFor(12_000)
    this.volume.dropCache()
  }
}

type Pulled = Pick<GetResult, 'bytes' | 'count' | 'nextBeginOffset' | 'status'>

export interface Consumed {
  readonly messages: number
  readonly bytes: number
  readonly done: Promise<unknown>
}
