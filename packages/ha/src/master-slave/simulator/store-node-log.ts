import { Prng, readInt32, writeInt32 } from '@apogee/base'
import type { Env } from '@apogee/env'
import {
  type CrashChoice,
  powerCut,
  processKill,
  SimClock,
  type SimDisk,
  type SimHost,
  type SimWorld,
} from '@apogee/env/sim'
import { decodeRecords } from '@apogee/protocol'
import {
  type AckSink,
  APPEND_OK,
  type LogReplication,
  MessageStore,
  type MessageStoreOptions,
  messageStoreDefaults,
  type StoreLogger,
  truncateClosedLog,
} from '@apogee/store'
import { addressOf } from './history-options.ts'
import type { HistoryPlan } from './history-plan.ts'
import type { Appended, Held, NodeLog, Promised } from './node-log.ts'
import { StoreBytes, worstPowerCut } from './store-bytes.ts'

const ROOT = '/store'
const LOG_FOLDER = `${ROOT}/commitlog`
const CAPACITY = 1 << 26
/** Offset of the body in a record with IPv4 hosts. Bodies begin with the message's id. */
const BODY_AT = 88
const TOPICS = ['Orders', 'Payments', 'A-topic-with-a-rather-long-name']
const NO_LOG: StoreLogger = { debug() {}, info() {}, warn() {}, error() {} }

/** A message as its queue must have it. */
interface Sent {
  topic: string
  queueId: number
  queueOffset: number
  body: Buffer
}

/** Everything that the nodes of one world have sent. */
export class SentMessages {
  readonly byId: Map<number, Sent> = new Map()
}

/** A node with a store on its simulated disk. */
class StoreNodeLog implements NodeLog {
  private readonly host: SimHost
  private readonly options: MessageStoreOptions
  private readonly prng: Prng
  private readonly sent: SentMessages
  private store: MessageStore | null = null
  private env: Env | null = null
  private isClosed = true
  private hasCrashed = false

  constructor(host: SimHost, options: MessageStoreOptions, sent: SentMessages, prng: Prng) {
    this.host = host
    this.options = options
    this.sent = sent
    this.prng = prng
    host.disk.setCapacity(CAPACITY)
  }

  get replication(): LogReplication {
    return this.store!.replication
  }

  get isOpen(): boolean {
    return !this.isClosed
  }

  get isFull(): boolean {
    return this.isOpen && this.store!.commitLog.deviceFull
  }

  open(env: Env): void {
    this.env = env
    if (this.hasCrashed) this.eraseTornTail()
    this.hasCrashed = false
    this.store = new MessageStore(this.options, { clock: env.clock, disk: env.disk, log: NO_LOG })
    this.store.open()
    this.isClosed = false
  }

  /**
   * After a power failure, a store may keep the unsynced records that follow a torn record, and rely on the broker to
   * repair the torn one. The simulated nodes have no broker, so this erases the log from the torn record on.
   */
  private eraseTornTail(): void {
    const { disk } = this.host
    const clock = new SimClock()
    const copy = disk.crash(processKill(new Prng(1)), clock)
    copy.setCapacity(CAPACITY)
    const [torn] = new MessageStore(this.options, { clock, disk: copy, log: NO_LOG }).open().damaged
    if (torn === undefined) return
    const size = this.options.commitLogFileSize
    for (const name of disk.list(LOG_FOLDER)) {
      const path = `${LOG_FOLDER}/${name}`
      const kept = torn.from - Number(name)
      if (kept < 0) disk.remove(path)
      else if (kept < size) {
        const file = disk.open(path)
        file.writeNow(Buffer.alloc(size - kept), kept)
        file.syncNow()
        file.close()
      }
    }
    disk.syncDirectory(LOG_FOLDER)
  }

  async close(): Promise<void> {
    const { store } = this
    await store!.close()
    if (this.store === store) this.isClosed = true
  }

  whenDurable(): Promise<void> {
    return new Promise((resolve) => this.store!.whenDurable(() => resolve()))
  }

  setReplica(isReplica: boolean): Promise<void> {
    return this.store!.setReplica(isReplica)
  }

  append(
    id: number,
    size: number,
    waits: boolean,
    answer: (outcome: number) => void,
  ): Appended | null {
    const topic = TOPICS[id % TOPICS.length]!
    const queueId = id % 2
    const body = Buffer.alloc(Math.max(4, size), id & 0xff)
    writeInt32(body, 0, id)
    const sink: AckSink = { stored: (_token, outcome) => answer(outcome) }
    const { draft } = this.store!
    Object.assign(draft, {
      topic,
      topicBytes: Buffer.from(topic),
      queueId,
      flag: 0,
      sysFlag: 0,
      bornTimestamp: this.env!.clock.wallMs(),
      bornHost: Uint8Array.of(10, 1, 1, 1),
      bornPort: 1,
      reconsumeTimes: 0,
      preparedTransactionOffset: 0,
      body,
      bodyStart: 0,
      bodyEnd: body.length,
      properties: Buffer.alloc(0),
      propertiesStart: 0,
      propertiesEnd: 0,
      waitStore: waits,
    })
    if (this.store!.append(sink, id) !== APPEND_OK) return null
    const { physicalOffset, queueOffset } = draft
    this.sent.byId.set(id, { topic, queueId, queueOffset, body })
    return { offset: physicalOffset, end: physicalOffset + draft.size }
  }

  async cut({ at, end }: { at: number; end: number }): Promise<void> {
    const { clock, disk } = this.env!
    const keep = `${ROOT}/diverged/${at}-${clock.wallMs()}.log`
    await truncateClosedLog(this.options, { clock, disk, log: NO_LOG }, { at, end, keep })
  }

  wipe(): void {
    removeAll(this.host.disk, ROOT)
  }

  crashed(): void {
    this.hasCrashed = true
    this.isClosed = true
    this.store = null
    this.env = null
  }

  held(power: boolean): Held {
    const { disk } = this.host
    const { commitLogFileSize } = this.options
    if (power) {
      return new StoreBytes(worstPowerCut(disk, new Prng(1)), LOG_FOLDER, commitLogFileSize)
    }
    if (!this.isOpen) return new StoreBytes(disk, LOG_FOLDER, commitLogFileSize)
    const { written } = this.replication
    return new StoreBytes(disk, LOG_FOLDER, commitLogFileSize, written)
  }

  has(held: Held, { id, offset, end }: Promised): boolean {
    if (offset < held.start || end > held.end) return false
    const bytes = held.bytes(offset, end)
    return readInt32(bytes, 0) === end - offset && readInt32(bytes, BODY_AT) === id
  }

  setFull(isFull: boolean): void {
    const { disk } = this.host
    disk.setCapacity(isFull ? disk.used : CAPACITY)
  }

  slow(factor: number): void {
    const { faults } = this.host.disk
    faults.clear()
    if (factor <= 1) return
    const kinds = new Set(['write', 'sync', 'writeMany'])
    faults.failWhen(({ kind }) => kinds.has(kind), { stallMs: factor / 2 })
  }

  retain(): boolean {
    return this.store!.deleteExpiredNow() > 0
  }

  async readBack(promised: readonly Promised[], power: boolean): Promise<string | null> {
    const prng = this.prng.fork()
    const clock = new SimClock()
    const choice: CrashChoice = power ? powerCut(prng, { damage: 0 }) : processKill(prng)
    const disk = this.host.disk.crash(choice, clock)
    disk.setCapacity(CAPACITY)
    const store = new MessageStore(this.options, { clock, disk, log: NO_LOG })
    store.open()
    const queues = new Map<string, Buffer[]>()
    for (const message of promised) {
      const sent = this.sent.byId.get(message.id)!
      const wrong =
        message.offset < store.minPhysicalOffset ? null : lookUp(store, clock, queues, sent)
      if (wrong !== null) return `message ${message.id}: ${wrong}`
    }
    return null
  }
}

/** Returns what is wrong with the message in its queue; null: nothing. */
function lookUp(
  store: MessageStore,
  clock: SimClock,
  queues: Map<string, Buffer[]>,
  { topic, queueId, queueOffset, body }: Sent,
): string | null {
  const name = `${topic}/${queueId}`
  let bodies = queues.get(name)
  if (bodies === undefined) {
    bodies = readQueue(store, clock, topic, queueId)
    queues.set(name, bodies)
  }
  const first = store.minOffset(topic, queueId)
  const found = bodies[queueOffset - first]
  if (found === undefined)
    return `not in ${name} at ${queueOffset}: ${first} and ${bodies.length} more`
  return found.equals(body) ? null : `another body in ${name} at ${queueOffset}`
}

function readQueue(store: MessageStore, clock: SimClock, topic: string, queueId: number): Buffer[] {
  const bodies: Buffer[] = []
  const end = store.maxOffset(topic, queueId)
  for (let offset = store.minOffset(topic, queueId); offset < end; ) {
    let next = -1
    store.getMessage({ topic, queueId, offset, ...READ }, (result) => {
      const decoded = result.body === null ? [] : decodeRecords(result.body)
      if (Array.isArray(decoded)) for (const { body } of decoded) bodies.push(Buffer.from(body))
      next = result.nextBeginOffset
    })
    clock.runUntil(() => next >= 0, 1000)
    if (next <= offset) break
    offset = next
  }
  return bodies
}

const READ = {
  maxCount: 32,
  maxBytes: 1 << 18,
  diskMaxCount: 32,
  diskMaxBytes: 1 << 18,
  filter: null,
} as const

function removeAll(disk: SimDisk, path: string): void {
  if (disk.stat(path)?.isFolder !== true) return disk.remove(path)
  for (const name of disk.list(path)) removeAll(disk, `${path}/${name}`)
  disk.remove(path)
}

/** Small sizes, so that a few messages fill files and chunks, and short intervals for the work in the background. */
function storeOptions(plan: HistoryPlan, node: number): MessageStoreOptions {
  const sync = node === 0 ? plan.masterSync : plan.slaves[node - 1]!.sync
  return {
    ...messageStoreDefaults,
    root: ROOT,
    storeHost: Uint8Array.of(10, 0, 0, node + 1),
    storePort: 10911,
    replica: node > 0,
    flushDiskType: sync ? 'SYNC_FLUSH' : 'ASYNC_FLUSH',
    commitLogFileSize: plan.fileSize,
    consumeQueueFileSize: 20 * 12,
    indexEnabled: false,
    indexSlots: 8,
    indexEntries: 20,
    maxMessageSize: 3000,
    tailBytes: 4096,
    tailChunkSize: 1024,
    readBlockSize: 1024,
    readBlocksMax: 4,
    pendingBytesMax: node === 0 ? 64 * 1024 : plan.pendingMax,
    batchBytesMax: 2048,
    flushIntervalMs: 60,
    flushLeastBytes: 256,
    checkpointIntervalMs: 40,
    cleanIntervalMs: 100,
    diskFullResumeBytes: 64 * 1024,
    retention: {
      deleteWhen: [],
      reservedMs: 50,
      usedRatioMax: 2,
      forcedRatio: 2,
      fullRatio: 2,
      forcibly: false,
      filesPerPassMax: 1,
    },
  }
}

/** Returns a factory for the logs of a world's nodes, which share a record of what was sent. Node 0 begins a new world. */
export function makeStoreLogs(
  makeSent: () => SentMessages = () => new SentMessages(),
): (world: SimWorld, plan: HistoryPlan, node: number, prng: Prng) => StoreNodeLog {
  let sent = makeSent()
  return (world, plan, node, prng) => {
    if (node === 0) sent = makeSent()
    return new StoreNodeLog(world.host(addressOf(node)), storeOptions(plan, node), sent, prng)
  }
}
