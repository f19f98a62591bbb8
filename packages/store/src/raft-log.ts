import { MessageSysFlag, RAFT_CONTROL_TOPIC } from '@apogee/protocol'
import { NOT_KNOWN } from './commit-log/ack-queue.ts'
import { RecordDraft } from './commit-log/record-draft.ts'
import { rollBackOffsets } from './commit-log/tail.ts'
import type { OpenStore } from './lifecycle/wire-store.ts'
import type { LogReplication } from './replication/log-replication.ts'
import { shortenLog } from './shorten-log.ts'

const NO_HOST = new Uint8Array(4)

/**
 * The log of a node in a Raft group. A record becomes visible when the group has committed it; until then it may be cut
 * off again. The leader takes messages; the other nodes receive its bytes through `replication.replica`.
 */
export class RaftLog {
  readonly replication: LogReplication
  private readonly parts: OpenStore
  private readonly control = new RecordDraft()

  constructor(parts: OpenStore, timeoutMs: number) {
    this.parts = parts
    const { control } = this
    control.topic = RAFT_CONTROL_TOPIC
    control.topicBytes = Buffer.from(RAFT_CONTROL_TOPIC)
    // Records of prepared transactions belong to no consume queue, in Apache's broker too.
    control.sysFlag = MessageSysFlag.TRANSACTION_PREPARED
    control.bornHost = NO_HOST
    this.replication = parts.replication
    parts.log.gate.requireMajority(timeoutMs)
  }

  /** See StoredParts.writers. */
  addWriter(whenIdle: (done: () => void) => void): void {
    this.parts.writers.push(whenIdle)
  }

  /** Records below this offset are visible. At the start that is everything found in the log, committed or not. */
  get confirmed(): number {
    return this.parts.log.confirmed
  }

  /** Whether the log takes no writes now: the device is full, or the log has failed or is closed. */
  get isStuck(): boolean {
    const { deviceFull, ended, unsynced } = this.parts.log
    return ended || deviceFull || unsynced
  }

  /** Whether the disk is so full that this node would refuse the messages of producers as the leader, now or soon. */
  get isShortOfRoom(): boolean {
    return this.parts.maintenance.room.isShort
  }

  /** Whether messages that were damaged when the store was opened may still come from the other nodes. */
  get lacksRecords(): boolean {
    return this.parts.repairs.isOpen
  }

  /** Whether recovery may have cut off records that this node had synced; see RecoveredLog. */
  get isDoubtful(): boolean {
    return this.parts.report.endDoubtful
  }

  /** Tells the log that a majority has it up to `offset`. */
  commit(offset: number): void {
    this.parts.log.committedTo(offset)
  }

  /**
   * Appends a control record. Once it is committed, every node passes it to its `StoreDeps.control`. Returns false when
   * that is not possible now.
   */
  append(body: Buffer): boolean {
    const { control, parts } = this
    control.bornTimestamp = parts.deps.clock.wallMs()
    control.body = body
    control.bodyEnd = body.length
    return parts.log.appendControl(control)
  }

  /**
   * Begins to take messages. Returns false when part of the log is not yet in its queues: new messages would get wrong
   * queue offsets. Try again later.
   */
  lead(): boolean {
    const { log, options, tailDispatcher } = this.parts
    if (tailDispatcher.dispatched < log.appended) return false
    if (options.replica) log.beginOwn()
    options.replica = false
    return true
  }

  /** Stops taking messages. Senders that still wait for an answer get NOT_KNOWN. */
  follow(): void {
    const { log, options, queues, replication, tail, tailDispatcher } = this.parts
    if (!options.replica) {
      rollBackOffsets(tail, queues, tailDispatcher.dispatched, log.appended)
      options.replica = true
    }
    replication.replica.reset()
    this.abandonSenders()
  }

  /** Answers all waiting senders with NOT_KNOWN. Their records stay in the log. */
  abandonSenders(): void {
    this.parts.log.gate.failAll(NOT_KNOWN)
  }

  /** See CommitLog.truncate. */
  truncate(to: number, done: () => void): void {
    shortenLog(this.parts, { cause: 'uncommitted', log: this.parts.log, at: to, done })
  }
}
