import type { AccessControl } from '@apogee/access'
import { decodePull, type Frame, RequestCode, ResponseCode, TOOLS_GROUP } from '@apogee/protocol'
import {
  type Answer,
  type Caller,
  type Connection,
  type FrameHandler,
  UNCHECKED_CALLER,
} from '@apogee/remoting'
import { DeliveryRules, PROCEED, type Proceed } from '../delivery/delivery-rules.ts'
import type { ReadResult } from '../delivery/read-result.ts'
import type { DeliveryLimits } from '../limits/receive-limits.ts'
import { TO_CONSUME } from '../rights/request-needs.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import { EventTime } from '../stats/event-time.ts'
import type { RequestMetrics } from '../stats/request-metrics.ts'
import type { PullResumer } from './parked-pull.ts'
import type { PendingPull, PullRead } from './pending-pull.ts'
import { PullChecks, type PullServices } from './pull-checks.ts'
import { PullGuide, type PullGuideDeps } from './pull-guide.ts'
import {
  commitOffsetOf,
  type Move,
  PullPosition,
  type PullPositionDeps,
  rewindVerdict,
} from './pull-position.ts'
import { PullRegistration, type PullRegistrationDeps } from './pull-registration.ts'
import { PullTable, type PullTableDeps } from './pull-table.ts'
import { PullWriter, REMARKS } from './pull-writer.ts'

const EMPTY: Buffer = Buffer.alloc(0)
/** In place of a response code: the pull was abandoned, and does not count in the request metrics. */
const DROPPED = -1

export interface PullDeps
  extends PullServices,
    PullGuideDeps,
    PullPositionDeps,
    PullRegistrationDeps,
    PullTableDeps,
    DeliveryLimits {
  access: AccessControl | null
  stats: BrokerStats
  requests: RequestMetrics
}

/** PULL_MESSAGE (11) and LITE_PULL_MESSAGE (361); Java: PullMessageProcessor, DefaultPullMessageResultHandler. */
export function pullHandlers(deps: PullDeps): FrameHandler[] {
  const puller = new Puller(deps)
  return [RequestCode.PULL_MESSAGE, RequestCode.LITE_PULL_MESSAGE].map((code) => ({
    code,
    lane: 'pull',
    access: TO_CONSUME,
    mainPortOnly: true,
    handleFrame: (frame, connection, caller = UNCHECKED_CALLER) =>
      puller.handle(frame, connection, caller),
  }))
}

/** Takes each pull through the states of PendingPull. Every path ends in `finish`, or leaves the pull with one owner. */
class Puller implements PullResumer {
  private readonly deps: PullDeps
  private readonly checks: PullChecks
  private readonly position: PullPosition
  private readonly table: PullTable
  private readonly rules: DeliveryRules<PendingPull>
  private readonly guide: PullGuide
  private readonly writer: PullWriter
  private readonly registration: PullRegistration
  private readonly time: EventTime

  constructor(deps: PullDeps) {
    this.deps = deps
    this.checks = new PullChecks(deps)
    this.position = new PullPosition(deps)
    this.table = new PullTable(deps, this, this.onRead)
    this.rules = new DeliveryRules(deps, deps.offsets.history, this.table)
    this.guide = new PullGuide(deps)
    this.writer = new PullWriter(deps.store)
    this.registration = new PullRegistration(deps, this.checks, this.writer)
    this.time = new EventTime(deps.clock)
    deps.access?.revocations.onScan((isRevoked) => this.table.revoke(isRevoked))
  }

  handle(frame: Frame, connection: Connection, caller: Caller): void {
    if (frame.isOneway) return
    const { checks } = this
    const problem = decodePull(frame, checks.fields)
    const ok =
      problem === null
        ? checks.check(frame.code, connection)
        : checks.refuse(ResponseCode.SYSTEM_ERROR, `${problem.code}: ${problem.detail}`)
    if (ok) this.start(frame, connection, caller)
    else if (problem !== null || !this.awaitSubscription(frame, connection, caller)) {
      this.writer.writeRefusal(frame, connection, checks)
      const refusal = { code: checks.code, remark: checks.remark }
      this.deps.requests.refused(frame, connection.remoteAddress, refusal)
      this.countRequest(frame.code, checks.code, connection.receivedMs, false)
    }
    checks.fields.buffer = EMPTY
  }

  resumePull(token: number): void {
    this.resume(this.table.get(token))
  }

  dropPull(token: number): void {
    this.drop(this.table.get(token))
  }

  /** Returns false when the pull must be refused at once. */
  private awaitSubscription(frame: Frame, connection: Connection, caller: Caller): boolean {
    if (!this.checks.lacksSubscription) return false
    const { code } = frame
    const { receivedMs } = connection
    const count = (result: number): void => this.countRequest(code, result, receivedMs, true)
    return this.registration.hold(frame, connection, caller, count)
  }

  private start(frame: Frame, connection: Connection, caller: Caller): void {
    const { checks } = this
    const { fields, group, subscription } = checks
    const topic = checks.topic.topicName
    this.registration.accepted(frame, connection, caller)
    // These two calls throw when the queue cannot be loaded from disk, so no pull is acquired before them.
    this.deps.store.maxOffset(topic, fields.queueId)
    const lost = this.position.checkLost(connection.remoteAddress, group.groupName, topic, fields)
    const pull = this.table.acquire()
    pull.begin(frame, connection, caller, group, subscription)
    checks.describe(pull)
    pull.lastBreak = this.deps.positions.lastBreak
    pull.counters.pulledMs = pull.startedMs
    if (lost.kind === 'wait') this.awaitPosition(pull, lost.until)
    else this.commitAndRead(pull, commitOffsetOf(fields), lost)
  }

  /** The commit of a pull that has waited is dropped, because a newer one may have arrived. */
  private awaitPosition(pull: PendingPull, checked: Promise<number>): void {
    const { serial } = pull
    const onChecked = (offset: number): void => {
      pull.assertAwaits(serial)
      const lost = rewindVerdict(offset)
      if (lost.kind === 'refuse' && pull.connection.open) this.commitAndRead(pull, -1, lost)
      else this.resume(pull)
    }
    const onFailed = (): void => {
      pull.assertAwaits(serial)
      this.drop(pull, 'the queue could not be read')
    }
    void checked.then(onChecked, onFailed)
  }

  private commitAndRead(pull: PendingPull, commitOffset: number, lost: Proceed | Move): void {
    const move = this.position.commitOrReset(pull, commitOffset, lost)
    if (move.kind === 'refuse') {
      const { queueId, topic } = pull.query
      const code = this.deps.positions.moveCode(pull.group, topic, queueId, move.offset)
      this.answerEmpty(pull, code, REMARKS[move.remark], move.offset)
      return
    }
    const pickup = this.position.checkPickup(pull)
    if (pickup.kind === 'wait') this.awaitPickup(pull, pickup.until)
    else this.read(pull)
  }

  private awaitPickup(pull: PendingPull, replicated: Promise<unknown>): void {
    const { serial } = pull
    void replicated.then(() => {
      pull.assertAwaits(serial)
      this.resume(pull)
    })
  }

  /**
   * Reads again, since a message may have come or the time is up, and answers with the result. A consumer that may not
   * read any more gets nothing. It asks again at once, and is then refused with the reason.
   */
  private resume(pull: PendingPull): void {
    const { checks } = this
    pull.resume(this.time.nowMs())
    if (!pull.connection.open) this.drop(pull)
    else if (pull.lastBreak !== this.deps.positions.lastBreak) this.repeat(pull)
    else if (checks.checkAgain(pull)) this.read(pull)
    else this.answerEmpty(pull, ResponseCode.PULL_NOT_FOUND, Buffer.from(checks.remark))
  }

  /** Makes the consumer pull again, so that its position is checked. The position does not count as served. */
  private repeat(pull: PendingPull): void {
    const code = ResponseCode.PULL_RETRY_IMMEDIATELY
    this.writer.writeEmpty(pull, code, REMARKS.LOG_BREAK, pull.query.offset)
    this.finish(pull, code)
  }

  private read(pull: PendingPull): void {
    const { query } = pull
    const hasMessages = query.offset < this.deps.store.maxOffset(query.topic, query.queueId)
    // An error makes the consumer look for another member. It would otherwise wait here until its route expires.
    if (!hasMessages && pull.suspendMs > 0 && this.deps.role.isStranded) {
      this.drop(pull, 'the disk of this member hangs or is full, so it has no new messages')
      return
    }
    const verdict = hasMessages ? this.rules.admit(pull, query) : PROCEED
    if (verdict.kind === 'refuse') this.refuse(pull, verdict.answer)
    else if (verdict.kind === 'wait') this.awaitTurn(pull)
    else {
      pull.startReading()
      this.rules.read(pull, hasMessages)
    }
  }

  private awaitTurn(pull: PendingPull): void {
    const outcome = this.table.park(pull, 'time')
    if (outcome === 'parked') return
    if (outcome === 'full') this.answerEmpty(pull, ResponseCode.POLLING_FULL, REMARKS.POLLING_FULL)
    else this.answerEmpty(pull, ResponseCode.PULL_NOT_FOUND, REMARKS.THROTTLED)
  }

  private readonly onRead: PullRead = (pull, result, refusal, start) => {
    this.rules.settle(pull, refusal === undefined ? result.count : 0)
    const access = this.rules.checkAccess(pull)
    if (refusal !== undefined) this.refuse(pull, refusal)
    else if (access.kind === 'refuse') this.refuse(pull, access.answer)
    else this.answerOrWait(pull, result, start)
  }

  private answerOrWait(pull: PendingPull, result: ReadResult, start: number): void {
    const advice = this.guide.advise(result, pull.query, pull.groupConfig)
    const outcome = this.table.park(pull, advice.wait)
    if (outcome === 'parked') return
    if (!pull.connection.open) {
      this.finish(pull, DROPPED)
      return
    }
    // After POLLING_FULL, clients pause before they retry (3 s in Java). After PULL_NOT_FOUND they would retry at once.
    const code = outcome === 'full' ? ResponseCode.POLLING_FULL : advice.code
    const remark = outcome === 'full' ? REMARKS.POLLING_FULL : REMARKS[result.status]
    const next = advice.nextBeginOffset
    this.writer.writeResult(pull, code, remark, result, advice)
    this.recordNext(pull, next)
    this.countMessages(pull, result)
    this.rules.record(pull, start, Math.min(result.nextBeginOffset, next), pull.subscription)
    this.finish(pull, code)
  }

  private answerEmpty(
    pull: PendingPull,
    code: number,
    remark: Buffer,
    next: number = pull.query.offset,
  ): void {
    this.writer.writeEmpty(pull, code, remark, next)
    this.recordNext(pull, next)
    this.finish(pull, code)
  }

  private refuse(pull: PendingPull, refusal: Answer): void {
    const { connection, group, query, requestCode } = pull
    const peer = connection.remoteAddress
    this.deps.requests.consumerRefused(requestCode, group, query.topic, peer, refusal)
    connection.answer(pull.opaque, pull.type, refusal)
    this.finish(pull, refusal.code)
  }

  private drop(pull: PendingPull, remark = 'the leader has changed'): void {
    const code = ResponseCode.SERVICE_NOT_AVAILABLE
    pull.connection.answer(pull.opaque, pull.type, { code, remark })
    this.finish(pull, DROPPED)
  }

  /** The only way in which a pull ends. Its response has been written, and the object must not be used afterwards. */
  private finish(pull: PendingPull, code: number): void {
    if (code !== DROPPED) this.countRequest(pull.requestCode, code, pull.startedMs, pull.waited)
    this.table.release(pull)
  }

  /** Records where a response has sent the consumer. */
  private recordNext({ group, query }: PendingPull, next: number): void {
    const { offset, queueId, topic } = query
    this.deps.positions.served(group, topic, queueId, offset, next)
    this.deps.offsets.commitPullOffset(group, topic, queueId, next)
  }

  private countMessages(pull: PendingPull, { bytes, count }: ReadResult): void {
    // Searching, browsing and tailing are not deliveries.
    if (pull.group === TOOLS_GROUP) return
    const { stats } = this.deps
    const { counters, query, readMs } = pull
    stats.messageGot(counters, count, bytes)
    if (count === 0) return
    stats.messageLatency(counters, query.queueId, Math.round(this.time.nowMs() - readMs))
  }

  private countRequest(request: number, code: number, startedMs: number, waited: boolean): void {
    const micros = (this.time.nowMs() - startedMs) * 1000
    this.deps.requests.requestDone(request, code, micros, waited)
  }
}
