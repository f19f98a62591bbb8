import { isMalformed, type Prng } from '@apogee/base'
import { powerCut, processKill, SimClock, type SimDisk } from '@apogee/env/sim'
import { decodeRecord, type MessageExt, TRAILER_SIZE } from '@apogee/protocol'
import { readCheckpoints } from '../checkpoint/apogee-checkpoint.ts'
import type { MessageStoreOptions } from '../options.ts'
import {
  type Attempt,
  crashOptions,
  type FlushDiskType,
  Ledger,
  wasFailed,
  wasRefused,
  wasStored,
} from './crash-workload.ts'
import { TestStore, type World } from './store-fixture.ts'

/** A crash: where it happens, and what the checker may expect after it. */
export interface Crash {
  /** Number of recorded disk steps before the crash, including the current one. */
  step: number
  mode: 'kill' | 'power'
  /** Whether sectors being written may contain anything, including older durable data in the same sector. */
  garbled: boolean
  /** The flush mode whose promise the acknowledgements must keep. */
  promise: 'SYNC_FLUSH' | 'ASYNC_FLUSH'
}

interface CheckOptions {
  flushDiskType: FlushDiskType
  prng: Prng
  /** Breaks the disk before the store is recovered from it, to test this checker. */
  sabotage?: (disk: SimDisk) => void
}

/** Recovers a store from `disk` and compares it with the ledger. Returns the first problem, or `null`. */
export async function checkImage(
  ledger: Ledger,
  crash: Crash,
  disk: SimDisk,
  how: CheckOptions,
): Promise<string | null> {
  try {
    const checker = new ImageChecker(ledger, crash, how)
    await checker.check(disk)
    return null
  } catch (error) {
    if (error instanceof Wrong) return error.message
    return `recovery failed: ${error instanceof Error ? error.stack : String(error)}`
  }
}

class Wrong extends Error {}

function demand(holds: boolean, message: string, ...about: unknown[]): asserts holds {
  if (!holds) throw new Wrong(`${message}: ${about.map((it) => JSON.stringify(it)).join(' ')}`)
}

/** A garbled sector can hold synced queue entries. The store must rebuild them from the log when they are read. */
async function awaitQueueRepairs(it: TestStore): Promise<void> {
  for (let round = 0; round < 100 && isRebuilding(it); round++) await it.runFor(10)
}

function isRebuilding({ store }: TestStore): boolean {
  try {
    for (const topic of store.topics()) {
      for (const queueId of store.queuesOf(topic)) {
        const end = store.maxOffset(topic, queueId)
        for (let at = store.minOffset(topic, queueId); at < end; at++)
          store.positionOf(topic, queueId, at)
      }
    }
    return false
  } catch (error) {
    if ((error as { code?: string }).code === 'EAGAIN') return true
    throw error
  }
}

class ImageChecker {
  private readonly ledger: Ledger
  private readonly crash: Crash
  private readonly options: Partial<MessageStoreOptions>
  private readonly how: CheckOptions
  private readonly prng: Prng
  /** Events up to this moment happened before the crash, in whatever order the last turn ran them. */
  private readonly at: number
  /** The unsynced records that recovery has reported as damaged. */
  private torn: readonly Attempt[] = []
  /**
   * Whether the second power failure came before the first checkpoint. The store cannot distinguish this case from a lost
   * checkpoint, so it reports a torn record as damage and keeps the records that follow it.
   */
  private lacksCheckpoint = false

  constructor(ledger: Ledger, crash: Crash, how: CheckOptions) {
    this.ledger = ledger
    this.crash = crash
    this.how = how
    this.options = crashOptions(how.flushDiskType)
    this.prng = how.prng
    this.at = crash.step + 1
  }

  async check(image: SimDisk): Promise<void> {
    const it = this.open(image)
    if (this.crash.garbled) await awaitQueueRepairs(it)
    const found = this.readQueues(it)
    this.checkLog(it, found)
    for (const attempt of this.ledger.attempts) this.checkAttempt(it, attempt, found)
    this.checkConfig(it)
    await this.checkPrepared(it, found)
    await this.checkIndex(it, found)
    if (this.prng.chance(0.4)) await this.checkLife(it, found)
  }

  private open(image: SimDisk): TestStore {
    const clock = new SimClock({ wallStartMs: 1_704_067_200_000 + 1e9 })
    const disk = image.crash(processKill(this.prng.fork()), clock)
    disk.setCapacity(2 ** 40)
    this.how.sabotage?.(disk)
    const it = new TestStore({ seed: 0, clock, disk, prng: this.prng.fork() }, this.options)
    const report = it.store.open()
    // A garbled sector can also hold synced records.
    if (this.crash.garbled) return it
    this.torn = report.damaged.flatMap(({ from, to }) => this.tornRecord(image, from, to) ?? [])
    demand(this.torn.length === report.damaged.length, 'damage reported', report.damaged)
    return it
  }

  /**
   * A power failure can tear a few bytes of an unsynced record, and spare its body and the next record. Recovery cannot
   * distinguish that from damage to a synced record, so it reports the record and keeps the following ones.
   */
  private tornRecord(image: SimDisk, from: number, to: number): Attempt | undefined {
    const attempt = this.ledger.attempts.find(
      (one) => one.physicalOffset === from && one.end === to,
    )
    if (attempt === undefined || this.crash.mode === 'kill' || this.isPromised(attempt))
      return undefined
    const files = [...image.contents().values()]
    return files.some((bytes) => Buffer.from(bytes).includes(attempt.body)) ? attempt : undefined
  }

  /** Reads every queue from its first to its last offset. Returns all messages by id. */
  private readQueues(it: TestStore): Map<string, MessageExt> {
    const found = new Map<string, MessageExt>()
    for (const topic of it.store.topics()) {
      for (const queueId of it.store.queuesOf(topic)) {
        for (const message of this.readQueue(it, topic, queueId)) {
          this.checkMessage(message, topic, queueId)
          const id = idOf(message)
          demand(!found.has(id), 'a message twice', id)
          found.set(id, message)
        }
      }
    }
    return found
  }

  /** A garbled sector can hold the end of a synced record. A read skips that record, and must report it as damaged. */
  private readQueue(it: TestStore, topic: string, queueId: number): MessageExt[] {
    const messages: MessageExt[] = []
    const hasTorn = this.torn.some((one) => one.topic === topic && one.queueId === queueId)
    let offset = it.store.minOffset(topic, queueId)
    while (offset < it.store.maxOffset(topic, queueId)) {
      // This throws if the crash has damaged the queue, which a read would hide by rebuilding it.
      it.store.positionOf(topic, queueId, offset)
      const got = it.get({ topic, queueId, offset })
      demand(got.nextBeginOffset > offset, got.status, topic, queueId, offset)
      const mayReport = this.crash.garbled || this.lacksCheckpoint
      const maySkip = hasTorn || (mayReport && it.store.damage.found > 0)
      for (const { queueOffset } of [...got.messages, { queueOffset: got.nextBeginOffset }]) {
        const isNext = maySkip ? queueOffset >= offset : queueOffset === offset
        demand(isNext, 'not dense', topic, queueId, offset)
        offset = queueOffset + 1
      }
      messages.push(...got.messages)
      offset = got.nextBeginOffset
    }
    demand(offset === it.store.maxOffset(topic, queueId), 'max offset', topic, queueId)
    return messages
  }

  private checkMessage(message: MessageExt, topic: string, queueId: number): void {
    const id = idOf(message)
    const attempt = this.ledger.byId.get(id)
    demand(attempt !== undefined, 'a message nobody sent', id, topic, queueId)
    demand(attempt.appendedAt <= this.at, 'a message of the future', id)
    demand(!(wasRefused(attempt) && attempt.answeredAt <= this.at), 'a refused message', id)
    this.checkContent(message, attempt)
    demand(attempt.topic === topic && attempt.queueId === queueId, 'in another queue', id, topic)
    demand(attempt.queueOffset === message.queueOffset, 'moved', id, message.queueOffset)
  }

  private checkContent(message: MessageExt, attempt: Attempt): void {
    const { id } = attempt
    const place = message.physicalOffset === attempt.physicalOffset
    demand(place, 'at another physical offset', id, message.physicalOffset)
    demand(Buffer.from(message.body).toString() === attempt.body, 'another body', id)
    demand(message.topic === attempt.topic, 'another topic', id, message.topic)
    const key = message.properties.get('KEYS') ?? null
    demand(key === attempt.key, 'another key', id, key)
    demand(message.properties.has('TAGS'), 'no tag', id)
  }

  /** Whether the store had promised that the message survives this crash. */
  private isPromised(attempt: Attempt): boolean {
    const { promise, mode } = this.crash
    if (this.crash.garbled) return false
    const stored = wasStored(attempt, this.at)
    if (mode === 'kill') return stored || this.wasSeen(attempt)
    const isUnsure = wasRefused(attempt) || wasFailed(attempt)
    if (attempt.end <= this.flushedThrough && !isUnsure) return true
    if (promise === 'ASYNC_FLUSH') return false
    return (stored && attempt.waitStore) || this.wasSeen(attempt)
  }

  private get flushedThrough(): number {
    return Ledger.offsetAt(this.ledger.flushed, this.at)
  }

  /** Returns the log offset below which retention may have deleted messages. */
  private expiredThrough(it: TestStore): number {
    return Math.max(it.store.minPhysicalOffset, Ledger.offsetAt(this.ledger.removed, this.at))
  }

  private wasSeen(attempt: Attempt): boolean {
    return attempt.seenAt !== -1 && attempt.seenAt <= this.at
  }

  private checkLog(it: TestStore, found: ReadonlyMap<string, MessageExt>): void {
    const end = it.store.maxPhysicalOffset
    for (const [id, message] of found) {
      demand(message.physicalOffset < end, 'beyond the log', id, end)
    }
    const removable = Ledger.offsetAt(this.ledger.removed, this.at)
    demand(it.store.minPhysicalOffset <= removable, 'files are missing', removable)
  }

  /** Checks that a promised message is there, and that no message is missing below the end of the log. */
  private checkAttempt(
    it: TestStore,
    attempt: Attempt,
    found: ReadonlyMap<string, MessageExt>,
  ): void {
    if (attempt.prepared || attempt.physicalOffset < this.expiredThrough(it)) return
    if (found.has(attempt.id) || this.crash.garbled || this.torn.includes(attempt)) return
    const { id, physicalOffset, queueOffset } = attempt
    demand(!this.isPromised(attempt), 'lost', id, physicalOffset, queueOffset, attempt.topic)
    const below = attempt.end <= it.store.maxPhysicalOffset
    const unsure = wasRefused(attempt) || wasFailed(attempt) || attempt.appendedAt > this.at
    demand(unsure || !below, 'a hole below the end of the log', id, physicalOffset)
  }

  private checkConfig(it: TestStore): void {
    const { configs } = this.ledger
    const text = it.store
      .configFile('topics', () => {})
      .load((it) => {
        JSON.parse(it)
        return it
      })
    const done = configs.findLastIndex((config) => config.doneAt <= this.at)
    if (text === null) {
      demand(done === -1, 'a saved config is gone', done)
      return
    }
    const version = configs.findIndex((config) => config.text === text)
    demand(version >= done, 'an old config', version, done)
    demand(configs[version]!.startedAt <= this.at, 'a config of the future', version)
  }

  private async checkPrepared(
    it: TestStore,
    found: ReadonlyMap<string, MessageExt>,
  ): Promise<void> {
    for (const attempt of this.ledger.attempts) {
      if (!attempt.prepared || attempt.physicalOffset < this.expiredThrough(it)) continue
      demand(!found.has(attempt.id), 'a half message in a queue', attempt.id)
      if (!this.isPromised(attempt) || !this.prng.chance(0.3)) continue
      const record = await it.resolve(it.store.readRecord(attempt.physicalOffset))
      demand(record !== null, 'a half message is lost', attempt.id)
      const message = decodeRecord(record)
      demand(!isMalformed(message) && idOf(message) === attempt.id, 'altered', attempt.id)
    }
  }

  /** Checks that the index catches up and finds messages by their keys. */
  private async checkIndex(it: TestStore, found: ReadonlyMap<string, MessageExt>): Promise<void> {
    const keyed = [...found.keys()]
      .map((id) => this.ledger.byId.get(id)!)
      .filter((attempt) => attempt.key !== null && this.isPromised(attempt))
      .filter((attempt) => attempt.physicalOffset >= this.expiredThrough(it))
    if (keyed.length === 0) return
    const picks = [keyed[0]!, keyed[this.prng.below(keyed.length)]!, keyed.at(-1)!]
    for (const { id, key, topic } of new Set(picks)) {
      let ids = await idsOfKey(it, topic, key!)
      // The index may still be catching up.
      for (let i = 0; i < 10 && ids.length === 0; i++) {
        await it.runFor(10)
        ids = await idsOfKey(it, topic, key!)
      }
      demand(ids.length === 1 && ids[0] === id, 'not found by its key', id, ids)
    }
  }

  /**
   * Checks that the recovered store accepts messages, and that a second crash neither loses them nor brings back old
   * ones.
   */
  private async checkLife(it: TestStore, found: Map<string, MessageExt>): Promise<void> {
    const sent = new Map<string, { topic: string; queueOffset: number }>()
    const fitting = this.sizeOfLost(it.store.maxPhysicalOffset)
    for (let i = 0; i < (fitting > 0 ? 1 : 3); i++) {
      const topic = ['Orders', 'Payments'][i % 2]!
      const size = fitting > 0 ? fitting : this.prng.below(400)
      const body = `again${i}|`.padEnd(size, 'g')
      const max = it.store.maxOffset(topic, 0)
      const { queueOffset } = it.sendAndWait({ topic, body })
      demand(queueOffset === max, 'appended at another offset', queueOffset, max)
      sent.set(`again${i}`, { topic, queueOffset })
    }
    if (this.prng.chance(0.5)) await it.runFor(50)
    const power = this.prng.chance(0.5)
    const choice = power ? powerCut(this.prng.fork(), { damage: 0 }) : processKill(this.prng.fork())
    const clock = new SimClock({ wallStartMs: it.world.clock.wallMs() + 1000 })
    const world: World = { ...it.world, clock, disk: it.world.disk.crash(choice, clock) }
    const next = new TestStore(world, this.options)
    this.lacksCheckpoint =
      power && readCheckpoints(world.disk, next.store.options.root).own === null
    next.store.open()
    const keepsAll = !power || this.crash.promise === 'SYNC_FLUSH'
    this.checkSecond(next, found, sent, keepsAll, it.store.minPhysicalOffset)
  }

  /**
   * Returns the body size with which a message to Orders takes exactly the bytes of the first lost record. A stale record
   * behind that one would then line up with the end of the log. Returns 0 when no size fits.
   */
  private sizeOfLost(end: number): number {
    const lost = this.ledger.attempts.find((attempt) => attempt.physicalOffset === end)
    if (lost === undefined || lost.appendedAt > this.at) return 0
    const size = lost.end - end - 91 - 'Orders'.length - TRAILER_SIZE
    return size < 8 ? 0 : size
  }

  private checkSecond(
    it: TestStore,
    found: Map<string, MessageExt>,
    sent: Map<string, { topic: string; queueOffset: number }>,
    keepsAll: boolean,
    minBefore: number,
  ): void {
    const seen = new Set<string>()
    for (const topic of it.store.topics()) {
      for (const queueId of it.store.queuesOf(topic)) {
        for (const message of this.readQueue(it, topic, queueId)) {
          const id = idOf(message)
          demand(!seen.has(id), 'second: a message twice', id)
          seen.add(id)
          // The deletion of a file by retention need not survive a crash.
          if (message.physicalOffset < minBefore) continue
          const before = found.get(id)?.queueOffset ?? sent.get(id)?.queueOffset
          demand(before !== undefined, 'second: an old message came back', id)
          demand(before === message.queueOffset, 'second: moved', id)
        }
      }
    }
    if (!keepsAll) return
    for (const id of [...found.keys(), ...sent.keys()]) {
      const gone = found.get(id)?.physicalOffset ?? Number.POSITIVE_INFINITY
      demand(seen.has(id) || gone < it.store.minPhysicalOffset, 'second: lost', id)
    }
  }
}

function idOf(message: MessageExt): string {
  return Buffer.from(message.body).toString('latin1').split('|', 1)[0]!
}

async function idsOfKey(it: TestStore, topic: string, key: string): Promise<string[]> {
  const result = await it.resolve(it.store.queryByKey(topic, key, 8, 0, 1e15))
  return result.records.map((record) => {
    const message = decodeRecord(record)
    return isMalformed(message) ? '?' : idOf(message)
  })
}
