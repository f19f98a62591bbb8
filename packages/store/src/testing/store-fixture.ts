import { Prng } from '@apogee/base'
import type { DiskPiece, Done } from '@apogee/env'
import { drainPromises, processKill, SimClock, SimDisk, type SimDiskOptions } from '@apogee/env/sim'
import { decodeRecords, type MessageExt } from '@apogee/protocol'
import type { AckSink } from '../commit-log/ack-queue.ts'
import { APPEND_OK, type AppendStatus } from '../commit-log/commit-log-options.ts'
import type { StoreDeps } from '../lifecycle/store-parts.ts'
import { MessageStore } from '../message-store.ts'
import { type MessageStoreOptions, messageStoreDefaults } from '../options.ts'
import type { GetResult } from '../read/get-message.ts'
import type { GetQuery, GetStatus, MessageFilter } from '../read/get-query.ts'
import type { StoreLogger } from '../store-logger.ts'

// A store on a simulated disk with virtual time and small files, and short functions to send and read. Shared by the
// tests of this package.

export const ROOT = '/data/store'

export interface World {
  seed: number
  clock: SimClock
  disk: SimDisk
  prng: Prng
}

/** Copies the bytes of each write, because a recording keeps them while the store reuses its buffers. */
class RecordableDisk extends SimDisk {
  override writeMany(pieces: readonly DiskPiece[], options: { sync: boolean }, done: Done): void {
    const copies = pieces.map((piece) => ({ ...piece, bytes: new Uint8Array(piece.bytes) }))
    super.writeMany(copies, options, done)
  }
}

export function makeWorld(seed: number, disk: Omit<SimDiskOptions, 'clock' | 'prng'> = {}): World {
  const clock = new SimClock()
  const prng = new Prng(seed)
  return { seed, clock, prng, disk: new RecordableDisk({ ...disk, clock, prng: prng.fork() }) }
}

/** Small sizes, so that a few messages fill files, chunks and blocks. Background work keeps its usual intervals. */
export function testOptions(overrides: Partial<MessageStoreOptions> = {}): MessageStoreOptions {
  return {
    ...messageStoreDefaults,
    root: ROOT,
    storeHost: Uint8Array.of(10, 0, 0, 1),
    storePort: 10911,
    commitLogFileSize: 8192,
    consumeQueueFileSize: 20 * 50,
    indexSlots: 64,
    indexEntries: 200,
    maxMessageSize: 4096,
    tailBytes: 4096,
    tailChunkSize: 1024,
    readBlockSize: 1024,
    readBlocksMax: 4,
    pendingBytesMax: 64 * 1024,
    batchBytesMax: 4096,
    diskFullResumeBytes: 16 * 1024,
    delayMs: [1000, 5000],
    ...overrides,
  }
}

interface LogEntry {
  level: 'debug' | 'info' | 'warn' | 'error'
  event: string
  fields: { readonly [key: string]: unknown }
}

export function recordingLogger(entries: LogEntry[]): StoreLogger {
  const at = (level: LogEntry['level']) => (fields: object) => {
    const all = fields as { event?: string }
    entries.push({ level, event: all.event ?? '', fields: { ...fields } })
  }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}

export interface TestMessage {
  topic?: string
  queueId?: number
  body?: string | Uint8Array
  tags?: string
  keys?: string
  uniqKey?: string
  /** Stored properties as raw text, instead of the fields above. */
  properties?: string
  waitStore?: boolean
  /** Whether the sender waits for an acknowledgement. False for all messages of a batch but the last. */
  hasSink?: boolean
  sysFlag?: number
  bornHost?: Uint8Array
}

export interface Sent {
  status: AppendStatus
  token: number
  queueOffset: number
  physicalOffset: number
  size: number
  storeTimestamp: number
}

export interface Ack {
  token: number
  outcome: number
}

/** A store that records its acknowledgements, log entries and failures. */
export class TestStore implements AckSink {
  readonly world: World
  readonly store: MessageStore
  readonly acks: Ack[] = []
  readonly logs: LogEntry[] = []
  readonly failures: Error[] = []
  /** Called for each acknowledgement when it arrives. */
  onAck: (token: number, outcome: number) => void = () => {}
  private nextToken = 1

  constructor(
    world: World,
    options: Partial<MessageStoreOptions> = {},
    deps: Partial<StoreDeps> = {},
  ) {
    this.world = world
    const { clock, disk } = world
    this.store = new MessageStore(testOptions(options), {
      clock,
      disk,
      log: recordingLogger(this.logs),
      ...deps,
    })
    this.store.onFailure((error) => this.failures.push(error))
  }

  stored(token: number, outcome: number): void {
    this.acks.push({ token, outcome })
    this.onAck(token, outcome)
  }

  /** Appends a message. Its acknowledgement arrives when the clock runs. */
  send(message: TestMessage = {}): Sent {
    const { draft } = this.store
    const topic = message.topic ?? 'T'
    const body = message.body ?? 'body'
    draft.topic = topic
    draft.topicBytes = Buffer.from(topic)
    draft.queueId = message.queueId ?? 0
    draft.flag = 0
    draft.sysFlag = message.sysFlag ?? 0
    draft.bornTimestamp = this.world.clock.wallMs()
    draft.bornHost = message.bornHost ?? Uint8Array.of(10, 1, 1, 1)
    draft.bornPort = 4321
    draft.reconsumeTimes = 0
    draft.preparedTransactionOffset = 0
    draft.setBody(typeof body === 'string' ? Buffer.from(body) : body)
    draft.setProperties(Buffer.from(propertiesOf(message)))
    draft.waitStore = message.waitStore ?? true
    const token = this.nextToken++
    const status = this.store.append(message.hasSink === false ? null : this, token)
    const { queueOffset, physicalOffset, size, storeTimestamp } = draft
    if (status !== APPEND_OK) {
      return { status, token, queueOffset: -1, physicalOffset: -1, size: 0, storeTimestamp: 0 }
    }
    return { status, token, queueOffset, physicalOffset, size, storeTimestamp }
  }

  /** Sends a message and waits until it is acknowledged and visible. */
  sendAndWait(message: TestMessage = {}): Sent {
    const sent = this.send(message)
    if (sent.status !== APPEND_OK) throw new Error(`append refused: ${sent.status}`)
    this.runUntil(() => this.outcomeOf(sent.token) !== undefined)
    this.runUntilVisible()
    return sent
  }

  /** Runs the clock until `count` acknowledgements have arrived and everything confirmed is visible. */
  runUntilAcks(count: number): void {
    this.runUntil(() => this.acks.length >= count)
    this.runUntilVisible()
  }

  runUntilVisible(): void {
    const { store } = this
    this.runUntil(() => store.watermarks.dispatched === store.watermarks.confirmed)
  }

  outcomeOf(token: number): number | undefined {
    return this.acks.find((ack) => ack.token === token)?.outcome
  }

  runUntil(reached: () => boolean, timeoutMs = 30_000): void {
    if (!this.world.clock.runUntil(reached, timeoutMs)) throw new Error('it never happened')
  }

  runFor(ms: number): Promise<void> {
    return this.world.clock.runForAsync(ms, drainPromises)
  }

  /** Runs the clock until `promise` settles. */
  async resolve<T>(promise: Promise<T>): Promise<T> {
    let settled = false
    const mark = (): void => {
      settled = true
    }
    promise.then(mark, mark)
    await drainPromises()
    for (let i = 0; !settled; i++) {
      if (i > 200_000 || !this.world.clock.step()) throw new Error('the promise never settles')
      await drainPromises()
    }
    return promise
  }

  close(): Promise<void> {
    return this.resolve(this.store.close())
  }

  get(query: Partial<GetQuery> = {}): Got {
    let got: Got | null = null
    const full = { ...getDefaults, ...query }
    this.store.getMessage(full, (result) => {
      got = copyOf(result)
    })
    this.runUntil(() => got !== null)
    return got!
  }

  /** As `get`, for reads that wait for promises, because the disk has damaged or lost something. */
  getAwaited(query: Partial<GetQuery> = {}): Promise<Got> {
    const full = { ...getDefaults, ...query }
    return this.resolve(
      new Promise((resolve) => {
        this.store.getMessage(full, (result) => resolve(copyOf(result)))
      }),
    )
  }

  /** Returns all messages of a queue, starting with the first. */
  readAll(topic = 'T', queueId = 0): MessageExt[] {
    const messages: MessageExt[] = []
    let offset = this.store.minOffset(topic, queueId)
    while (offset < this.store.maxOffset(topic, queueId)) {
      const got = this.get({ topic, queueId, offset })
      if (got.status !== 'FOUND') throw new Error(`${got.status} at ${topic}/${queueId}/${offset}`)
      messages.push(...got.messages)
      offset = got.nextBeginOffset
    }
    return messages
  }

  bodies(topic = 'T', queueId = 0): string[] {
    return this.readAll(topic, queueId).map((message) => Buffer.from(message.body).toString())
  }

  events(event: string): LogEntry[] {
    return this.logs.filter((entry) => entry.event === event)
  }
}

interface Got {
  status: GetStatus
  nextBeginOffset: number
  minOffset: number
  maxOffset: number
  count: number
  fromMemory: boolean
  messages: MessageExt[]
}

const getDefaults: GetQuery = {
  topic: 'T',
  queueId: 0,
  offset: 0,
  maxCount: 32,
  maxBytes: 256 * 1024,
  diskMaxCount: 32,
  diskMaxBytes: 256 * 1024,
  filter: null,
}

function copyOf(result: GetResult): Got {
  const { status, nextBeginOffset, minOffset, maxOffset, count, fromMemory, body } = result
  const decoded = body === null ? [] : decodeRecords(body)
  if (!Array.isArray(decoded)) throw new Error('the body of a get cannot be decoded')
  return { status, nextBeginOffset, minOffset, maxOffset, count, fromMemory, messages: decoded }
}

function propertiesOf(message: TestMessage): string {
  if (message.properties !== undefined) return message.properties
  const { tags, keys, uniqKey } = message
  const one = (name: string, value: string | undefined): string =>
    value === undefined ? '' : `${name}\x01${value}\x02`
  return one('UNIQ_KEY', uniqKey) + one('KEYS', keys) + one('TAGS', tags)
}

/** Opens a store on a new disk. */
export function openNew(seed: number, options: Partial<MessageStoreOptions> = {}): TestStore {
  const store = new TestStore(makeWorld(seed), options)
  store.store.open()
  return store
}

/** Returns the world after the process ended: its disk in the state that `crash` returns, and a slightly later time. */
export function nextWorld(world: World, crash: (clock: SimClock) => SimDisk): World {
  const clock = new SimClock({ wallStartMs: world.clock.wallMs() + 1000 })
  return { seed: world.seed, clock, prng: world.prng.fork(), disk: crash(clock) }
}

/** Returns the world after `kill -9`: the disk keeps everything that was written. */
export function killed(world: World): World {
  const next = nextWorld(world, (clock) => world.disk.crash(processKill(world.prng.fork()), clock))
  world.disk.powerOff()
  return next
}

export const onlyTag = (tagsCode: number): MessageFilter => ({
  needsRecord: false,
  matchesTags: (code) => code === tagsCode,
  matchesRecord: () => true,
})
