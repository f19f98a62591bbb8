import type { Logger, Steps } from '@apogee/base'
import { type Clock, sleep } from '@apogee/env'
import { PermName, SystemTopic } from '@apogee/protocol'
import {
  APPEND_OK,
  type AppendStatus,
  type ConsumeQueue,
  type MessageStore,
  ROOM_FLOOR,
} from '@apogee/store'
import { appliedFences, REVIVE_GROUP } from '../../offset/applied-fences.ts'
import type { ConsumerOffsetManager } from '../../offset/consumer-offset-manager.ts'
import { offsetAt } from '../../position/offset-at.ts'
import type { LongPolling, QueueWatcher } from '../../pull/long-polling.ts'
import { appendedTo, awaitAppendOutcome } from '../../redelivery/late-record.ts'
import { draftNew } from '../../redelivery/message-drafts.ts'
import { QueueReplay } from '../../redelivery/queue-replay.ts'
import { StoredPromise } from '../../redelivery/stored-appends.ts'
import { SystemQueueReader } from '../../redelivery/system-queue-reader.ts'
import type { LoggedDeletions } from '../../replication/slave/logged-deletions.ts'
import { type Fence, readFence } from '../../subscription/fence-record.ts'
import type { Fences } from '../../subscription/fences.ts'
import type { TopicConfigManager } from '../../topic/topic-config-manager.ts'

const TOPIC = SystemTopic.GROUP_FENCE
const TOPIC_BYTES: Uint8Array = new Uint8Array(Buffer.from(TOPIC))
const NO_PROPERTIES: Uint8Array = new Uint8Array(0)
const DISPATCH_POLL_MS = 2

export interface FenceLogDeps {
  store: MessageStore
  clock: Clock
  log: Logger
  topics: TopicConfigManager
  offsets: ConsumerOffsetManager
  fences: Fences
  loggedDeletions: LoggedDeletions
  longPolling: LongPolling
  /** This broker's address, as records hold it. */
  host: { address: Uint8Array; port: number }
}

export interface PlacedFence {
  readonly fence: Fence
  readonly position: number
  readonly queueOffset: number
}

/**
 * `isStored` resolves once the log has the fence or has lost it, or to false when this broker is not the master any
 * more.
 */
export type AppendedFence =
  | { readonly position: number; readonly isStored: Promise<boolean> }
  | { readonly refusal: AppendStatus }

/**
 * Writes fences to their queue, and fills `Fences` from it on every broker. Fences thus reach slaves and new masters with
 * the records that they concern, and expire with them.
 *
 * An offset of the revive group counts the fences whose changes the table of offsets has. It is saved and replicated with
 * that table, so a master knows which changes it must make again after a crash or a failover.
 */
export class FenceLog implements QueueWatcher {
  private readonly deps: FenceLogDeps
  private readonly reader: SystemQueueReader
  private queue: ConsumeQueue | null = null
  /** Queue offset of the next record to read. */
  private next = 0
  private reading: Promise<void> | null = null
  /** Fences of this master that were not read back yet. */
  private appended: PlacedFence[] = []
  /** Fences of the log that the progress did not count when they were read. */
  private recent: PlacedFence[] = []
  /** Changes when this broker stops being the master. */
  private term = 0
  private isClosed = false
  private hasReadFailed = false

  constructor(deps: FenceLogDeps) {
    this.deps = deps
    this.reader = new SystemQueueReader(deps, 'loading')
  }

  /** Reads the fences that are in their queue, and follows the queue from then on. Never rejects. */
  async catchUp(): Promise<void> {
    while (this.reading !== null) await this.reading
    if (this.isClosed) return
    this.hasReadFailed = false
    this.reading = this.read()
      .catch((err: unknown) => {
        this.hasReadFailed = true
        this.deps.log.error(
          { event: 'fence_queue_read_failed', err },
          'The queue that records offset resets and deletions could not be read; it is read again at its next change',
        )
      })
      .finally(() => (this.reading = null))
    await this.reading
  }

  /** Like `catchUp`, but first waits until the whole log is dispatched. A new master of a Raft group may have more. */
  async catchUpWithLog(isOver: () => boolean): Promise<void> {
    await this.untilDispatched(this.deps.store.maxPhysicalOffset, isOver)
    await this.catchUp()
  }

  changed(): void {
    this.deps.clock.soon(() => void this.catchUp())
  }

  /** The fences whose changes the tables may lack. */
  get unapplied(): PlacedFence[] {
    const { progress } = this
    return this.recent.filter(({ queueOffset }) => queueOffset >= progress)
  }

  /** Whether the log has lost the records of fences that may not have been applied to the tables. */
  get hasLostUnapplied(): boolean {
    const first = Math.max(this.progress, this.deps.store.minOffset(TOPIC, 0))
    return this.next - first > this.unapplied.length
  }

  /** Returns the log offset of the first fence that is not counted as applied. Throws a DiskError. */
  firstUnappliedPosition(): number {
    return this.deps.store.positionOf(TOPIC, 0, this.progress)
  }

  /** Whether a fence begins at this log offset. Throws a DiskError. */
  hasFenceAt(position: number): boolean {
    const { store } = this.deps
    return store.positionOf(TOPIC, 0, offsetAt(store, TOPIC, 0, position)) === position
  }

  /** Returns `unapplied`, and counts these fences as applied. For a master that starts. */
  takeUnapplied(): PlacedFence[] {
    const { hasLostUnapplied, progress, unapplied } = this
    this.recent = []
    // The progress is beyond the queue when this broker's log begins behind all fences.
    const isBeyond = progress > this.next && !this.hasReadFailed
    if (unapplied.length > 0 || hasLostUnapplied || isBeyond) this.commit(this.next)
    return unapplied
  }

  /** Appends a fence, which is in force at once. The caller must make its changes in the same turn. */
  append(fence: Fence): AppendedFence {
    const { clock, fences, host, store, topics } = this.deps
    // A log without records needs no fence, and a master with an empty log must stay free to give way to another one.
    if (store.maxPhysicalOffset === 0) return { position: -1, isStored: Promise.resolve(true) }
    // Replicas learn where an emptied queue goes on only for the topics in the table.
    topics.createInSendBack(TOPIC, 1, PermName.READ)
    const { draft } = store
    draftNew(draft, Buffer.from(JSON.stringify(fence)), NO_PROPERTIES, host, clock.wallMs())
    draft.topic = TOPIC
    draft.topicBytes = TOPIC_BYTES
    draft.queueId = 0
    const ack = new StoredPromise()
    const status = store.appendAgain(ack, 0, ROOM_FLOOR)
    if (status !== APPEND_OK) return { refusal: status }
    const placed = { fence, position: draft.physicalOffset, queueOffset: draft.queueOffset }
    this.appended.push(placed)
    fences.setAppended(this.appended)
    return { position: placed.position, isStored: this.awaitCommit(placed, ack) }
  }

  /** Drops the fences that retention has deleted from the log. */
  expire(logStart: number): Steps {
    this.recent = this.unapplied
    return this.deps.fences.dropBelow(logStart)
  }

  /** Forgets the fences that the log may lose, because another broker is the master now. */
  stepDown(): void {
    this.term++
    this.forget(() => true)
  }

  close(): void {
    this.term++
    this.isClosed = true
  }

  private async awaitCommit(placed: PlacedFence, ack: StoredPromise): Promise<boolean> {
    const { deps, term } = this
    const record = appendedTo(deps.store)
    const isOver = (): boolean => this.term !== term
    const isIn = (await ack.isStored) || (await awaitAppendOutcome(deps, record, isOver))
    if (isIn) {
      await this.untilDispatched(record.physicalOffset + record.size, isOver)
      await this.catchUp()
    }
    this.forget((one) => one === placed)
    if (!isIn || isOver()) return false
    if (placed.queueOffset >= this.progress) this.commit(placed.queueOffset + 1)
    return true
  }

  private forget(isMeant: (placed: PlacedFence) => boolean): void {
    this.appended = this.appended.filter((placed) => !isMeant(placed))
    this.deps.fences.setAppended(this.appended)
  }

  private get progress(): number {
    return appliedFences(this.deps.offsets)
  }

  private commit(progress: number): void {
    const { offsets } = this.deps
    // The entry must exist even at offsetsMax. Without it, each start would repeat all resets.
    if (this.progress < 0) offsets.merge([{ topic: TOPIC, group: REVIVE_GROUP, offsets: [[0, 0]] }])
    // An offset table saved before the first fence lacks this entry, and so does a hand-written table. Raising the version
    // lets `isHandWritten` tell them apart, because the outdated table then has a lower version.
    offsets.dataVersion.next()
    offsets.commitOffset(REVIVE_GROUP, TOPIC, 0, progress)
  }

  private async untilDispatched(end: number, isOver: () => boolean): Promise<void> {
    const { clock, store } = this.deps
    while (!isOver() && store.watermarks.dispatched < end) await sleep(clock, DISPATCH_POLL_MS)
  }

  private async read(): Promise<void> {
    const { clock, fences, log, store } = this.deps
    this.watch()
    const pause = (ms: number): Promise<void> => (ms === 0 ? Promise.resolve() : sleep(clock, ms))
    const replay = new QueueReplay(
      { store, pause, reader: this.reader },
      { topic: TOPIC, queueId: 0 },
      {
        awaited: (queueOffset, err) =>
          log.warn(
            { event: 'fence_record_read_failed', queueOffset, err },
            'The record of an offset reset or a deletion could not be read; the broker retries',
          ),
        // Retries from before a lost fence are delivered after all.
        lost: (queueOffset, err) =>
          log.error(
            { event: 'fence_lost', queueOffset, err },
            'The unreadable record of an offset reset or a deletion was skipped; retries from before it may be delivered',
          ),
        visit: (text, { physicalOffset: position, queueOffset }) => {
          const fence = readFence(text)
          if (fence === null) return
          fences.add(fence, position)
          this.deps.loggedDeletions.add(fence, position)
          this.recent.push({ fence, position, queueOffset })
        },
        passed: (end) => (this.next = end),
      },
    )
    await replay.read(this.next, () => this.isClosed)
    if (this.isClosed || this.recent.length === 0) return
    this.recent = this.unapplied
  }

  /** The store replaces a queue that it has emptied, and the new one may begin at a lower offset. */
  private watch(): void {
    const { longPolling, store } = this.deps
    const queue = store.reads.hung.waitFor(() => store.consumeQueue(TOPIC, 0))
    if (queue.maxOffset < this.next) this.next = 0
    if (queue === this.queue) return
    if (this.queue !== null) longPolling.unwatch(this.queue, this)
    this.queue = queue
    longPolling.watch(queue, this)
  }
}
