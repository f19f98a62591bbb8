import {
  type EndTransactionRequestHeader,
  type Host,
  MessageConst,
  type MessageExt,
  MessageSysFlag,
  ResponseCode,
  SystemTopic,
} from '@apogee/protocol'
import { Action, type Answer, type Caller, refuse, success } from '@apogee/remoting'
import { APPEND_OK, type LogReference, type LogUser, ReadFor } from '@apogee/store'
import type { ProducerChannels } from '../clients/recent-producers.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import { readMessage } from '../redelivery/read-message.ts'
import type { RedeliveryDeps, RedeliveryStore } from '../redelivery/redelivery-deps.ts'
import { type AppendOutcome, appendUntilKnown } from '../redelivery/stored-appends.ts'
import { refusalOfStored } from '../rights/stored-rights.ts'
import { entriesBelow } from '../schedule/entries-below.ts'
import { appendRefusal } from '../send/append-refusal.ts'
import { TRANSACTION_GROUP } from '../subscription/subscription-group-manager.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import { illegalTimer, TIMER_AT_ONCE, TIMER_ILLEGAL, timerOutOf } from '../timer/timer-time.ts'
import { isDeletedSince, ownTopicOf } from '../topic/own-topic.ts'
import { CheckSender } from './check-sender.ts'
import { CommitLookup } from './commit-lookup.ts'
import type { Half } from './core/half.ts'
import type { Decision } from './core/half-ledger.ts'
import { firstAttemptOf, immunityOf, readHalf, realQueueIdOf } from './half-record.ts'
import { IdentityTurns } from './identity-turns.ts'
import { OpWriter } from './op-writer.ts'
import { TransactionChecks } from './transaction-checks.ts'
import { TransactionCounters } from './transaction-counters.ts'
import { delayLevelOf, draftCommitted, draftRenewed } from './transaction-drafts.ts'

export interface TransactionDeps extends RedeliveryDeps {
  store: RedeliveryStore<
    | 'consumeQueue'
    | 'expiringBelow'
    | 'isLogReadable'
    | 'maxOffset'
    | 'maxPhysicalOffset'
    | 'minOffset'
    | 'minPhysicalOffset'
    | 'positionOf'
    | 'queryByKey'
  >
  recentProducers: ProducerChannels
  offsets: ConsumerOffsetManager
  timers: Pick<TimerMessageService, 'nowMs'>
  delayLevelMax: number
  /** This broker's address as records hold it: 4 or 16 bytes. */
  address: Uint8Array
  /** The same address with the broker's main port. */
  storeHost: Host
}

interface TransactionParts {
  readonly turns: IdentityTurns
  readonly ops: OpWriter
  readonly lookup: CommitLookup
  readonly checks: TransactionChecks
}

const ENDED_BY = { commit: 'was already committed', rollback: 'was already rolled back' } as const
const NOT_FOUND = 'Find prepared transaction message failed'
const NOT_RESUMED = 'Exception was thrown when putting message back to RMQ_SYS_TRANS_HALF_TOPIC.'

/**
 * Transactions. A producer's message is first stored as a half message, in a topic that consumers do not read. When the
 * producer commits, the message is copied to its real topic, and after that an op message notes the decision. A producer
 * that has not decided is asked.
 *
 * Delivery is at least once: after a crash, consumers may get a committed message twice. A committed message is never lost,
 * and a rolled back one is never delivered. Java: TransactionalMessageServiceImpl, EndTransactionProcessor.
 */
export class TransactionalMessageService {
  readonly counters: TransactionCounters
  /**
   * The half messages from the progress of the checks on. An op message lies behind the half messages that it names, so it
   * needs no reference of its own.
   */
  readonly references: LogUser = {
    release: (end) => this.release(end),
    reference: (end) => this.reference(end),
  }
  private readonly config: BrokerConfig
  private readonly deps: TransactionDeps
  private parts: TransactionParts
  private isOver = false

  /** Needs an open store and loaded consumer offsets. */
  constructor(config: BrokerConfig, deps: TransactionDeps) {
    this.config = config
    this.deps = deps
    this.counters = new TransactionCounters(() => config.values.topicsMax)
    this.parts = this.makeParts()
  }

  /**
   * Creates the state that is kept in memory. A broker that becomes the master starts with new state, because another
   * master may have changed the transactions since this broker has started, or has led last.
   */
  private makeParts(): TransactionParts {
    const { config, deps } = this
    const { address, storeHost } = deps
    const turns = new IdentityTurns()
    const shared = { ...deps, config, counters: this.counters }
    const ops = new OpWriter({
      ...shared,
      host: { address, port: storeHost.port },
      written: (size) => this.countPut(SystemTopic.TRANS_OP_HALF, size),
    })
    const lookup = new CommitLookup(config, deps)
    const sender = new CheckSender(shared)
    const checks = new TransactionChecks({ ...shared, lookup, ops, sender, turns })
    return { turns, ops, lookup, checks }
  }

  /** Starts the checks. Works after `stop` too, for a broker that becomes its group's master again. */
  start(): void {
    this.parts = this.makeParts()
    this.isOver = false
    this.parts.checks.start()
  }

  handOver(): void {
    if (!this.isOver) this.parts.ops.flush()
  }

  /** Stops asking producers and writes the decisions that wait. The caller must pass no requests until the next `start`. */
  async stop(): Promise<void> {
    const { checks, ops } = this.parts
    this.isOver = true
    await checks.stop()
    await ops.stop()
  }

  /** Reads the new entries of both transaction queues, to bring `halfMessages` up to date. Does nothing on a slave. */
  refresh(): Promise<void> {
    return this.config.values.brokerRole === 'SLAVE' ? Promise.resolve() : this.parts.checks.scan()
  }

  /** Yields the offsets in the log of a topic's undecided half messages, as of the last `refresh`. */
  *undecidedOf(topic: string): Generator<number> {
    for (const half of this.parts.checks.ledger.pendingHalves) {
      if (half.topic === topic) yield half.physicalOffset
    }
  }

  /** Whether a record is a half message that is known to be rolled back. */
  async isRolledBack(message: MessageExt): Promise<boolean> {
    const half = readHalf(message)
    if (half === null || this.config.values.brokerRole === 'SLAVE') return false
    const { ledger } = this.parts.checks
    if (!(await this.hasLeftLedger(half)) && !ledger.isEnded(half.identity, half.offset))
      return false
    const known = ledger.decisionOf(half.identity)
    return (known ?? (await this.parts.lookup.decisionOf(half, message))) === 'rollback'
  }

  /** Counts the half messages that are undecided or could not be scanned yet. */
  async countOpen(): Promise<number> {
    await this.refresh()
    const { pendingHalves, scanned } = this.parts.checks.ledger
    const unscanned = this.deps.store.maxOffset(SystemTopic.TRANS_HALF, 0) - scanned
    return [...pendingHalves].length + unscanned
  }

  /** Counts the undecided half messages of each topic, as of the last round of checks or the last `refresh`. */
  halfMessages(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const { topic } of this.parts.checks.ledger.pendingHalves) {
      counts.set(topic, (counts.get(topic) ?? 0) + 1)
    }
    return counts
  }

  /**
   * Handles END_TRANSACTION (37). The reply to a commit waits until the message is as durable as an acknowledged send. When
   * a producer decides twice, the first decision stands, and a different one is refused.
   */
  async end(asked: EndTransactionRequestHeader, caller: Caller): Promise<Answer> {
    const isCommit = asked.commitOrRollback === MessageSysFlag.TRANSACTION_COMMIT
    // The producer has not decided yet. A later check asks it.
    if (!isCommit && asked.commitOrRollback !== MessageSysFlag.TRANSACTION_ROLLBACK)
      return success()
    const { commitLogOffset } = asked
    const isDeleted = commitLogOffset >= 0 && commitLogOffset < this.deps.store.minPhysicalOffset
    const header = isDeleted ? await this.ofNewestCopy(asked) : asked
    const message = readMessage(
      await this.deps.store.readRecord(header.commitLogOffset, 0, false, ReadFor.write),
    )
    const half = message === null ? null : readHalf(message)
    if (message === null || half === null) {
      return refuse(ResponseCode.SYSTEM_ERROR, NOT_FOUND)
    }
    const refusal = refusalOfStored(this.deps.store, caller, message, Action.Pub)
    if (refusal !== null) return refusal
    if (!header.fromTransactionCheck && this.isTooLate(half, message)) {
      const remark =
        'the check immunity time of the message has expired: a transaction check will resolve it'
      return refuse(ResponseCode.ILLEGAL_OPERATION, remark)
    }
    const mismatch = mismatchOf(header, half, message)
    if (mismatch !== null) return refuse(ResponseCode.SYSTEM_ERROR, mismatch)
    const decision = isCommit ? 'commit' : 'rollback'
    const hasLeft = await this.hasLeftLedger(half)
    const { turns } = this.parts
    const decide = (): Promise<Answer> =>
      turns.run(half.identity, () => this.decide(half, message, decision, hasLeft))
    // The attempts of one send take turns, so that a commit sees the commit of another attempt.
    const firstAttempt = firstAttemptOf(half, message)
    return firstAttempt === half.identity ? decide() : turns.run(firstAttempt, decide)
  }

  /**
   * Handles RESUME_CHECK_HALF_MESSAGE (323): stores a message that was given up, or any half message, as a new half message
   * with a check count of 0. Java: AdminBrokerProcessor.resumeCheckHalfMessage.
   */
  async resume(physicalOffset: number, caller: Caller): Promise<Answer> {
    const { log, store } = this.deps
    const message = readMessage(await store.readRecord(physicalOffset))
    const topics: readonly string[] = [SystemTopic.TRANS_CHECK_MAX_TIME, SystemTopic.TRANS_HALF]
    if (message === null || !topics.includes(message.topic) || realQueueIdOf(message) < 0) {
      return refuse(ResponseCode.SYSTEM_ERROR, NOT_RESUMED)
    }
    const refusal = refusalOfStored(store, caller, message, Action.Update)
    if (refusal !== null) return refusal
    draftRenewed(store.draft, message, -1, 0)
    const { isStored, queueOffset, size } = await this.append()
    if (!isStored) {
      const remark = 'Put message back to RMQ_SYS_TRANS_HALF_TOPIC failed.'
      return refuse(ResponseCode.SYSTEM_ERROR, remark)
    }
    this.countPut(SystemTopic.TRANS_HALF, size)
    const topic = message.properties.get(MessageConst.REAL_TOPIC)
    log.info(
      { event: 'transaction_resumed', topic, physicalOffset, queueOffset },
      'A discarded transaction was resumed and will be checked again',
    )
    return success()
  }

  /** Returns the request with the place of the newest copy of its half message, whose first file was deleted. */
  private async ofNewestCopy(
    header: EndTransactionRequestHeader,
  ): Promise<EndTransactionRequestHeader> {
    const { checks } = this.parts
    if (checks.ledger.find(header.tranStateTableOffset) === undefined) await checks.scan()
    const copy = checks.ledger.find(header.tranStateTableOffset)
    if (copy === undefined) return header
    return { ...header, tranStateTableOffset: copy.offset, commitLogOffset: copy.physicalOffset }
  }

  /** The first offset of the half queue that may be undecided. */
  private get progress(): number {
    return this.deps.offsets.queryOffset(TRANSACTION_GROUP, SystemTopic.TRANS_HALF, 0)
  }

  private release(end: number): boolean {
    if (this.deps.store.positionOf(SystemTopic.TRANS_HALF, 0, this.progress) >= end) return true
    void this.parts.checks.renewBelow(end)
    return false
  }

  private reference(end: number): LogReference {
    const place = { topic: SystemTopic.TRANS_HALF, queueId: 0, from: this.progress }
    const count = entriesBelow(this.deps.store, place, end)
    return { kind: 'transactions that may be undecided', count, untilMs: null }
  }

  /**
   * Whether the progress has passed all copies of a half message: it was decided or given up, and the ledger may have
   * forgotten which. After a start, this first reads the decisions that the op queue has.
   */
  private async hasLeftLedger(half: Half): Promise<boolean> {
    const { checks, lookup } = this.parts
    const { ledger } = checks
    const isOld = lookup.isFromBefore(half) || half.offset < ledger.progress
    if (!isOld || ledger.find(half.identity) !== undefined) return false
    const end = this.deps.store.maxOffset(SystemTopic.TRANS_HALF, 0)
    await checks.scan()
    const isPassed = half.offset < ledger.progress && ledger.scanned >= end
    return isPassed && ledger.find(half.identity) === undefined
  }

  /** Answers a decision about a transaction that has ended. `first`: how it has; null when the broker cannot tell. */
  private repeated(half: Half, first: Decision | null, decision: Decision): Answer {
    if (first === decision) return success()
    const { group, identity, topic } = half
    // Clients of the remoting protocol do not wait for the answer.
    this.deps.log.warn(
      {
        event: 'transaction_decided_twice',
        topic,
        group,
        identity,
        first,
        decision,
      },
      'A producer committed or rolled back a transaction that had already ended; the request has no effect',
    )
    const how = first === null ? 'has already ended' : ENDED_BY[first]
    const remark = `TRANSACTION_ENDED: the transaction ${how}, so this ${decision} has no effect`
    return refuse(ResponseCode.ILLEGAL_OPERATION, remark)
  }

  private async decide(
    half: Half,
    message: MessageExt,
    decision: Decision,
    hasLeft: boolean,
  ): Promise<Answer> {
    const { checks, lookup } = this.parts
    const { ledger } = checks
    const isEnded = ledger.isEnded(half.identity, half.offset)
    if (isEnded || hasLeft) {
      const first = ledger.decisionOf(half.identity) ?? (await lookup.decisionOf(half, message))
      if (isEnded || first !== null) return this.repeated(half, first, decision)
    }
    const isCommit = decision === 'commit'
    if (!this.parts.ops.hasRoom) {
      const remark = 'commits and rollbacks are arriving faster than they can be written'
      return refuse(ResponseCode.SYSTEM_BUSY, remark)
    }
    if (await lookup.isCommitted(half, message, isCommit)) {
      this.parts.ops.add(ledger.decided(half.identity, half.offset, 'commit'))
      return this.repeated(half, 'commit', decision)
    }
    const refusal = isCommit ? await this.commit(half, message) : null
    if (refusal !== null) return refusal
    this.parts.ops.add(ledger.decided(half.identity, half.offset, decision))
    if (isCommit) this.counters.committed(half.topic, this.deps.clock.wallMs() - half.bornMs)
    else this.counters.rolledBack(half.topic)
    return success()
  }

  private async commit(half: Half, message: MessageExt): Promise<Answer | null> {
    const { delayLevelMax, stats, store } = this.deps
    const topic = ownTopicOf(this.deps, half.topic, realQueueIdOf(message), half.physicalOffset)
    if (topic === null) {
      const remark = isDeletedSince(this.deps, half.topic, half.physicalOffset)
        ? `topic[${half.topic}] was deleted after the message was sent`
        : `topic[${half.topic}] not exist, apply first please!`
      return refuse(ResponseCode.TOPIC_NOT_EXIST, remark)
    }
    const outMs = this.timerOutOf(message)
    if (outMs === TIMER_ILLEGAL) {
      return refuse(ResponseCode.MESSAGE_ILLEGAL, illegalTimer(this.config))
    }
    draftCommitted(store.draft, message, topic, { delayLevelMax, outMs })
    const { isStored, size, status } = await this.append()
    if (isStored) {
      if (delayLevelOf(message) > 0) this.countPut(SystemTopic.SCHEDULE, size)
      else if (outMs > 0) this.countPut(SystemTopic.TIMER, size)
      else stats.messagePut(topic, size)
      return null
    }
    if (status !== APPEND_OK) {
      const { code, remark } = appendRefusal(status, this.config.values.maxMessageSize)
      return refuse(code, remark)
    }
    return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, 'the message was not stored')
  }

  /** Appends the draft. A producer whose decision was refused is asked again, so it must be sure that it is not stored. */
  private append(): Promise<AppendOutcome> {
    const { parts } = this
    return appendUntilKnown(this.deps, () => this.isOver || this.parts !== parts)
  }

  /** Returns the TIMER_OUT_MS that the message gets, see timerOutOf. */
  private timerOutOf(message: MessageExt): number {
    const { timerMaxDelaySec, timerWheelEnable } = this.config.values
    if (delayLevelOf(message) > 0 || !timerWheelEnable) return TIMER_AT_ONCE
    return timerOutOf(message.properties, this.deps.timers.nowMs(), timerMaxDelaySec)
  }

  /**
   * Whether the decision comes too late. A half message with an immunity time of its own must be decided within that time,
   * or within transactionTimeOut if that is longer. After that, only the reply to a check can decide.
   */
  private isTooLate(half: Half, message: MessageExt): boolean {
    const immunityMs = immunityOf(message)
    if (immunityMs < 0) return false
    const limitMs = Math.max(immunityMs, this.config.values.transactionTimeOut)
    return this.deps.clock.wallMs() - half.bornMs > limitMs
  }

  private countPut(name: string, size: number): void {
    const topic = this.deps.topics.select(name)
    if (topic !== undefined) this.deps.stats.messagePut(topic, size)
  }
}

/** Returns why a request does not belong to this half message; null when it does (Java: checkPrepareMessage). */
function mismatchOf(
  header: EndTransactionRequestHeader,
  half: Half,
  message: MessageExt,
): string | null {
  if (half.group !== header.producerGroup) return 'The producer group wrong'
  if (half.offset !== header.tranStateTableOffset) return 'The transaction state table offset wrong'
  if (half.physicalOffset !== header.commitLogOffset) return 'The commit log offset wrong'
  // A power cut can take the end of the log, and then another message gets the same offsets. So compare the ids too.
  const uniqKey = message.properties.get(MessageConst.UNIQ_KEY)
  const { msgId, transactionId } = header
  const isOther = uniqKey !== undefined && msgId !== uniqKey && (transactionId ?? '') !== uniqKey
  return isOther && (transactionId ?? '') !== '' ? 'The transaction id wrong' : null
}
