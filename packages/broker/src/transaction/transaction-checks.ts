import type { Timer } from '@apogee/env'
import { MessageConst, type MessageExt, PermName, SystemTopic } from '@apogee/protocol'
import type { ConsumeQueue, QueueWaiter } from '@apogee/store'
import type { ProducerChannels } from '../clients/recent-producers.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import { readMessage } from '../redelivery/read-message.ts'
import type { RedeliveryDeps, RedeliveryStore } from '../redelivery/redelivery-deps.ts'
import {
  appendDraftAgain,
  appendDraftCopy,
  appendUntilKnown,
} from '../redelivery/stored-appends.ts'
import { SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import { TRANSACTION_GROUP } from '../subscription/subscription-group-manager.ts'
import { isDeletedSince } from '../topic/own-topic.ts'
import { ApacheCopies } from './apache-copies.ts'
import type { CheckSender } from './check-sender.ts'
import type { CommitLookup } from './commit-lookup.ts'
import type { Half, HalfAction, HalfPolicy } from './core/half.ts'
import { type Due, HalfLedger } from './core/half-ledger.ts'
import { OP_TAG, parseOpBody } from './core/op-body.ts'
import { readHalf } from './half-record.ts'
import type { IdentityTurns } from './identity-turns.ts'
import type { OpWriter } from './op-writer.ts'
import type { TransactionCounters } from './transaction-counters.ts'
import { draftDiscarded, draftRenewed } from './transaction-drafts.ts'

const HALF = SystemTopic.TRANS_HALF
const OP = SystemTopic.TRANS_OP_HALF
const HOUR_MS = 3_600_000
/** Half messages that are handled concurrently. */
const AT_ONCE = 64
const WINDOW_MAX = 1 << 22
const OPS_MAX = 1 << 20
const ENDED_MAX = 1 << 16

interface StoredHalf {
  /** Null if the record is damaged or deleted. */
  readonly message: MessageExt | null
  readonly isCommitted: boolean
}

export interface TransactionChecksDeps extends RedeliveryDeps {
  config: BrokerConfig
  store: RedeliveryStore<'consumeQueue' | 'expiringBelow' | 'isLogReadable'>
  recentProducers: ProducerChannels
  offsets: ConsumerOffsetManager
  turns: IdentityTurns
  counters: TransactionCounters
  sender: CheckSender
  ops: OpWriter
  lookup: CommitLookup
}

/**
 * Reads the half queue and the op queue, asks producers about the messages that they left undecided, and commits the
 * progress in both queues. HalfLedger makes the decisions, this class does the I/O. No timer runs while all messages are
 * decided. Java: TransactionalMessageCheckService, TransactionalMessageServiceImpl.check.
 */
export class TransactionChecks implements QueueWaiter {
  readonly ledger: HalfLedger
  private readonly deps: TransactionChecksDeps
  private readonly halves: ConsumeQueue
  private readonly decisions: ConsumeQueue
  private readonly apacheCopies: ApacheCopies
  private timer: Timer | null = null
  private running: Promise<void> | null = null
  private isStarted = false
  private isStopped = false
  /** Whether a round runs, or waits for its turn, that frees a file of the log. */
  private isReleasing = false
  private readonly reader: SystemQueueReader

  constructor(deps: TransactionChecksDeps) {
    const { config, offsets, store } = deps
    this.deps = deps
    this.reader = new SystemQueueReader(deps, 'serving')
    this.halves = store.consumeQueue(HALF, 0)
    this.decisions = store.consumeQueue(OP, 0)
    const start = (topic: string, queue: ConsumeQueue): number => {
      const offset = offsets.queryOffset(TRANSACTION_GROUP, topic, 0)
      return offset < 0 ? queue.minOffset() : offset
    }
    const { transactionsPendingMax } = config.values
    this.apacheCopies = new ApacheCopies(this.halves.maxOffset, transactionsPendingMax)
    const progress = { progress: start(HALF, this.halves), opProgress: start(OP, this.decisions) }
    this.ledger = new HalfLedger(progress, {
      pendingMax: transactionsPendingMax,
      windowMax: WINDOW_MAX,
      opsMax: OPS_MAX,
      endedMax: ENDED_MAX,
    })
    this.fit()
  }

  start(): void {
    this.isStarted = true
    for (const queue of [this.halves, this.decisions]) queue.waiter = this
    // Read the queues at once, not only after transactionCheckInterval: a producer may repeat a decision from before the
    // restart, and the ledger must recognise it.
    void this.scan().then(() => this.sleep())
  }

  /** Stops the checks. Resolves when the running round has finished the half messages that it has begun. */
  async stop(): Promise<void> {
    this.isStopped = true
    this.timer?.cancel()
    this.timer = null
    for (const queue of [this.halves, this.decisions]) {
      if (queue.waiter === this) queue.waiter = null
    }
    while (this.running !== null) await this.running
  }

  arrived(): void {
    if (this.timer === null) this.sleep()
  }

  /** Reads the new entries of both queues without asking any producer. Never rejects. */
  scan(): Promise<void> {
    return this.running ?? this.alone(async () => void (await this.read()))
  }

  /** Moves the progress beyond the log below `end`: undecided half messages there get a new copy. Never rejects. */
  async renewBelow(end: number): Promise<void> {
    if (!this.isStarted || this.isReleasing) return
    this.isReleasing = true
    while (this.running !== null) await this.running
    await this.alone(async () => {
      // A copy of a decided message could lie behind its op message, and would look undecided after a restart.
      if (!(await this.read())) return
      const below = [...this.ledger.pendingHalves].filter((half) => half.physicalOffset < end)
      await this.checkAll(below.map((half) => ({ half, action: 'move' })))
    })
    this.isReleasing = false
  }

  /** A record that has been unreadable for UNREADABLE_MAX_MS is skipped when it holds up the deletion of a file. */
  private async messageAt(position: number, size = 0): Promise<MessageExt | null> {
    const read = this.deps.store.readRecord(position, size)
    return readMessage(await this.reader.readAside(position, read, () => this.isReleasing))
  }

  private async alone(work: () => Promise<void>): Promise<void> {
    const mine = this.runAndLog(work)
    this.running = mine
    await mine
    if (this.running === mine) this.running = null
  }

  private async runAndLog(work: () => Promise<void>): Promise<void> {
    try {
      if (!this.isStopped) await work()
    } catch (error) {
      this.deps.log.error(
        { event: 'transaction_check_failed', err: error },
        'A round of transaction checks failed; the next round retries',
      )
    }
  }

  private sleep(): void {
    if (this.timer !== null || this.isStopped || !this.hasWork()) return
    const { clock, config } = this.deps
    this.timer = clock.after(config.values.transactionCheckInterval, () => {
      void this.wake()
    })
  }

  private async wake(): Promise<void> {
    while (this.running !== null) await this.running
    await this.alone(async () => this.dealWithDue(await this.read()))
    this.timer = null
    this.sleep()
  }

  private hasWork(): boolean {
    const { ledger } = this
    if (ledger.progress < this.halves.maxOffset) return true
    return ledger.opProgress < this.decisions.maxOffset
  }

  /**
   * Reads the new entries of both queues. Returns whether all op messages are read: before that, a half message that looks
   * undecided may be decided by an op message further on.
   */
  private async read(): Promise<boolean> {
    this.fit()
    const opEnd = this.decisions.maxOffset
    await this.readOps(opEnd)
    await this.readHalves()
    this.advance()
    return this.ledger.opScanned >= opEnd
  }

  private fit(): void {
    const range = (queue: ConsumeQueue): { min: number; max: number } => {
      return { min: queue.minOffset(), max: queue.maxOffset }
    }
    const before = this.ledger.progress
    const lost = this.ledger.fit(range(this.halves), range(this.decisions))
    if (lost === 0 && this.ledger.progress === before) return
    const to = this.ledger.progress
    this.deps.log.error(
      { event: 'transaction_offset_corrected', from: before, to, lost },
      'The progress of transaction checks was outside the queues of half and op messages, and was corrected',
    )
  }

  private async readOps(end: number): Promise<void> {
    const { ledger } = this
    await this.reader.each(
      this.decisions,
      () => ledger.opScanned,
      end,
      async (offset, position, size) => {
        await this.reader.pace()
        const op = await this.messageAt(position, size)
        if (op === null)
          this.deps.log.error(
            { event: 'transaction_op_read_failed', offset },
            'An op message is damaged or deleted and was skipped; the transactions that it ended may be checked again',
          )
        const isOp = op?.properties.get(MessageConst.TAGS) === OP_TAG
        return ledger.opFound(isOp ? parseOpBody(Buffer.from(op.body).toString('latin1')) : [])
      },
    )
  }

  private async readHalves(): Promise<void> {
    const { ledger } = this
    const end = this.halves.maxOffset
    await this.reader.each(
      this.halves,
      () => ledger.scanned,
      end,
      (offset, position, size) => {
        if (ledger.isKnown(offset)) {
          ledger.skipOffset()
          return true
        }
        return !ledger.isFull && this.readHalf(offset, position, size)
      },
    )
  }

  private async readHalf(offset: number, position: number, size: number): Promise<boolean> {
    await this.reader.pace()
    const record = await this.messageAt(position, size)
    const half = record === null ? null : readHalf(record, this.deps.clock.monotonicMs())
    if (record !== null && half?.offset === offset) {
      const older = this.apacheCopies.replacedBy(half, record, this.ledger)
      if (older !== null) await this.replaced(older)
      // The producer may have decided during the read. halfFound() checks for that.
      this.ledger.halfFound(half)
      return true
    }
    this.deps.log.error(
      { event: 'half_message_read_failed', offset },
      'A half message is damaged or deleted and was skipped; its transaction is not checked',
    )
    this.ledger.skipOffset()
    return true
  }

  /** Notes that a newer half message stands for `older`, so that nobody is asked about this one, also after a restart. */
  private async replaced(older: Half): Promise<void> {
    const { ops, turns } = this.deps
    await turns.run(older.identity, async () => {
      // The producer decided while this task waited for its turn.
      if (this.ledger.find(older.identity) !== older) return
      const names = this.ledger.decided(older.identity, older.offset)
      if (ops.hasRoom) ops.add(names)
    })
  }

  private async dealWithDue(isCaughtUp: boolean): Promise<void> {
    const { config, turns } = this.deps
    const isBusy = (identity: number): boolean => turns.isBusy(identity)
    const policy = this.policy(isCaughtUp)
    await this.checkAll(this.ledger.due(policy, config.values.transactionChecksPerRoundMax, isBusy))
  }

  private async checkAll(due: readonly Due[]): Promise<void> {
    for (let at = 0; at < due.length && !this.isStopped; at += AT_ONCE) {
      const batch = due.slice(at, at + AT_ONCE)
      const reads = batch.map(({ half }) => this.readDue(half))
      // Reads end in any order, but producers are asked in the order of their messages.
      await Promise.allSettled(reads)
      const done = await Promise.all(batch.map((one, i) => this.checkOne(one, reads[i]!)))
      this.advance()
      if (done.includes(false)) break
    }
    this.advance()
  }

  private policy(isCaughtUp: boolean): HalfPolicy {
    const { clock, config, recentProducers, store } = this.deps
    const { fileReservedTime, transactionCheckMax, transactionTimeOut } = config.values
    return {
      nowMs: clock.wallMs(),
      monotonicMs: clock.monotonicMs(),
      expiringBelow: store.expiringBelow,
      timeOutMs: transactionTimeOut,
      checkMax: transactionCheckMax,
      reservedMs: fileReservedTime * HOUR_MS,
      hasProducer: (group, topic) => isCaughtUp && recentProducers.hasChannel(group, topic),
    }
  }

  /** Handles one half message. Returns false when the round should end, because the store refused it or a read failed. */
  private async checkOne(due: Due, read: Promise<StoredHalf | null>): Promise<boolean> {
    try {
      const stored = await read
      if (stored === null) return true
      return await this.deps.turns.run(due.half.identity, () => this.act(due, stored))
    } catch (error) {
      const { offset } = due.half
      this.deps.log.error(
        { event: 'half_message_check_failed', offset, err: error },
        'A half message could not be checked; the next round retries',
      )
      return false
    }
  }

  /** Returns null if the half message needs no action in this round. */
  private async readDue(half: Half): Promise<StoredHalf | null> {
    if (this.ledger.find(half.identity) !== half) return null
    // A copy whose sync has timed out is not readable yet, and must not be mistaken for a deleted one.
    if (half.physicalOffset >= this.deps.store.watermarks.confirmed) return null
    const message = await this.messageAt(half.physicalOffset)
    const isCommitted =
      message !== null && (await this.deps.lookup.isCommitted(half, message, true))
    return { isCommitted, message }
  }

  private async act({ half, action }: Due, { isCommitted, message }: StoredHalf): Promise<boolean> {
    // The producer decided during the read, or while this task waited for its turn.
    if (this.ledger.find(half.identity) !== half) return true
    if (message === null) {
      this.deps.log.error(
        { event: 'half_message_read_failed', offset: half.offset },
        'A half message is damaged or deleted and was skipped; its transaction is not checked',
      )
      this.ledger.forget(half)
      return true
    }
    if (isCommitted) {
      this.deps.ops.add(this.ledger.decided(half.identity, half.offset))
      return true
    }
    // A copy lies behind the deletion of its topic in the log, so a commit of it would bring the topic back.
    return action === 'discard' || isDeletedSince(this.deps, half.topic, half.physicalOffset)
      ? this.discard(half, message)
      : this.renew(half, message, action)
  }

  private async renew(half: Half, message: MessageExt, action: HalfAction): Promise<boolean> {
    const { log, sender, store } = this.deps
    const isCheck = action === 'check'
    const checkTimes = half.checkTimes + (isCheck ? 1 : 0)
    draftRenewed(store.draft, message, half.identity, checkTimes, half.bornMs)
    // If this copy comes into the log all the same, the ledger takes it for the same transaction.
    const outcome = await (action === 'move' ? appendDraftAgain(store) : appendDraftCopy(store))
    if (!outcome.isStored) {
      log.warn(
        { event: 'half_message_renewal_failed', offset: half.offset, status: outcome.status },
        'The store did not confirm the new copy of a half message; the next round retries',
      )
      return false
    }
    this.countPut(HALF, outcome.size)
    const { physicalOffset, queueOffset: offset } = outcome
    const copy = { ...half, offset, physicalOffset, checkTimes }
    this.ledger.renewed(half, copy, action === 'renew')
    if (isCheck) sender.send(message, copy, outcome.storeTimestamp)
    return true
  }

  private async discard(half: Half, message: MessageExt): Promise<boolean> {
    const { counters, log, store, topics } = this.deps
    const perm = PermName.READ | PermName.WRITE
    const topic = topics.createInSendBack(SystemTopic.TRANS_CHECK_MAX_TIME, 1, perm)
    if (topic === null) return false
    draftDiscarded(store.draft, message, topic)
    // A second copy would be another transaction, if an operator resumes both.
    const outcome = await appendUntilKnown(this.deps, () => this.isStopped)
    if (!outcome.isStored) {
      log.warn(
        { event: 'half_message_discard_failed', offset: half.offset, status: outcome.status },
        'An undecided half message could not be moved to TRANS_CHECK_MAX_TIME_TOPIC; the next round retries',
      )
      return false
    }
    this.countPut(topic.topicName, outcome.size)
    counters.discarded++
    const { checkTimes, group, identity, topic: realTopic } = half
    log.warn(
      { event: 'transaction_discarded', topic: realTopic, group, identity, checkTimes },
      'A transaction stayed undecided for too long, or its topic was deleted; its message was moved to TRANS_CHECK_MAX_TIME_TOPIC and is not delivered',
    )
    this.ledger.forget(half)
    return true
  }

  private countPut(name: string, size: number): void {
    const topic = this.deps.topics.select(name)
    if (topic !== undefined) this.deps.stats.messagePut(topic, size)
  }

  private advance(): void {
    const { ledger } = this
    ledger.advance()
    this.commit(HALF, ledger.progress)
    this.commit(OP, ledger.opProgress)
  }

  private commit(topic: string, offset: number): void {
    const { offsets } = this.deps
    const before = offsets.queryOffset(TRANSACTION_GROUP, topic, 0)
    if (offset !== before && (offset > 0 || before >= 0)) {
      offsets.commitOffset(TRANSACTION_GROUP, topic, 0, offset)
    }
  }
}
