import { LimitedLog, type Logger, type Steps } from '@apogee/base'
import { type Clock, within } from '@apogee/env'
import {
  encodeHeader,
  isSystemGroup,
  PullSysFlag,
  QueryConsumerOffsetRequestHeader,
  RequestCode,
  ResponseCode,
  TOOLS_GROUP,
  topicOfLiteQueue,
} from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { MissingLog } from '../persist/missing-log.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import type { FirstPulls } from './first-pulls.ts'
import { type LogBreak, type LogBreaks, QueueReader } from './log-breaks.ts'
import { offsetAt } from './offset-at.ts'
import type { OffsetLookups } from './offset-lookups.ts'
import { RecreatedTopics } from './recreated-topics.ts'

/**
 * In QUERY_CONSUMER_OFFSET, asks a slave which offsets it has served to the group. The value is the log offset of the
 * topic's last deletion. In the response: `from,to`.
 */
export const SERVED_FIELD = 'served'
/** In QUERY_CONSUMER_OFFSET, asks a leader to check `offset,finished`. In the response: the result of `check`. */
export const POSITION_FIELD = 'position'
const SLAVE_WAIT_MS = 1000

export interface PositionGuardDeps {
  config: BrokerConfig
  clock: Clock
  log: Logger
  store: MessageStore
  offsets: ConsumerOffsetManager
  consumers: ConsumerManager
  topics: { select(topic: string): unknown }
  groups: { select(group: string): unknown }
  deleted: DeletedTopics
  logBreaks: LogBreaks
  lookups: OffsetLookups
  missingLog: Pick<MissingLog, 'broadcastSkips' | 'hadOffset' | 'isEmpty'>
  firstPulls: FirstPulls
  replicas: Pick<RemotingClient, 'invoke'>
  role: Role
  replicaState: { standingAt(offset: number): 'beyond' | 'behind' | 'unknown' }
  replicaAddresses: () => Promise<string[]>
}

/** An offset that a client (ip:port) pulls from or commits. */
export interface Position {
  readonly client: string
  readonly group: string
  readonly topic: string
  readonly queueId: number
  readonly offset: number
  /** The consumer has finished the messages below this offset; negative when the request does not tell. */
  readonly finished: number
  /** `handover`: a commit that a replica has accepted and passes on. */
  readonly request:
    | 'commit'
    | 'oneway-commit'
    | 'handover'
    | { sysFlag: number; subVersion: number }
}

/** The facts that this broker has about a consumer's position. */
interface Evidence {
  /** The reader of the whole group. */
  readonly shared: QueueReader
  /** The name of the reader of the client's host, if the group is tracked by host. */
  readonly hostReader: string | null
  readonly committed: number
  /** Offsets up to this one are known to come from this log. */
  readonly known: number
  /** The first unfinished message. A rewound consumer drops its unfinished messages, so they must be redelivered. */
  readonly unfinished: number
}

type PositionState =
  /** The position is known to come from this log. */
  | 'in_log'
  /** This broker has served the group up to the position, as a follower may do before it learns of the break. */
  | 'served_here'
  /** The position does not come from this log, and no replica could have served it. */
  | 'lost'
  /** This follower does not know where the position comes from, but its leader may. */
  | 'leader_decides'
  /** The position is valid only if a replica has served the group up to it. */
  | 'replicas_decide'

/**
 * Finds consumer positions that come from a lost part of the log, also after the queue has grown past them.
 *
 * A position is valid up to the end that its queue had at a LogBreak. Beyond that it needs a source in this log: the
 * committed offset, a pull that this broker or a replica has served, or a lookup. Push consumers never choose an offset, so
 * they are checked after every start. Other clients may seek, so `applies` needs more evidence for them. The deletion of a
 * topic acts as a break at the beginning of its queues, until the group has committed an offset in the new topic.
 */
export class PositionGuard {
  private readonly deps: PositionGuardDeps
  private readonly log: LimitedLog
  private readonly recreated: RecreatedTopics
  /** One question to the replicas for each group and queue, so that waiting commits keep their order. */
  private readonly asking = new Map<QueueReader, Promise<number[][]>>()

  constructor(deps: PositionGuardDeps) {
    this.deps = deps
    this.log = new LimitedLog(deps.log, () => deps.clock.monotonicMs())
    this.recreated = new RecreatedTopics(deps.deleted, deps.clock)
    deps.offsets.deletionListeners.push((topic, group) => {
      if (topic !== null && group === null) this.recreated.topicDeleted(topic)
    })
  }

  /** Forgets the topics whose deletion is no longer recent. */
  expire(): void {
    this.recreated.expire()
  }

  /** Drops expired breaks, and the readers of topics, groups and broadcast hosts that are no longer in use. */
  *expireBreaks(logStart: number): Steps {
    const { consumers, groups, logBreaks, offsets, topics } = this.deps
    logBreaks.expire(logStart)
    const hasLoss = logBreaks.all.some(
      ({ kind, position }) => kind === 'loss' && position >= logStart,
    )
    const isInUse = (topic: string, reader: string): boolean => {
      if (reader.includes('@')) return hasLoss
      if (offsets.queryOffsets(reader, topic) !== undefined) return true
      if (topics.select(topicOfLiteQueue(topic)) === undefined) return false
      return groups.select(reader) !== undefined || consumers.get(reader) !== undefined
    }
    for (const [topic, readers] of logBreaks.readers.topics) {
      for (const reader of readers.keys()) {
        if (!isInUse(topic, reader)) logBreaks.readers.delete(topic, reader)
        yield
      }
    }
    // The file also has the readers that were deleted with their offsets since it was last saved.
    logBreaks.onChange()
  }

  /** Whether an offset is valid without `check`. This is the path of nearly every pull, and allocates nothing. */
  isKnown(group: string, topic: string, queueId: number, offset: number): boolean {
    if (this.deps.firstPulls.isTracked(group, topic, queueId)) return false
    return this.isInLog(group, topic, queueId, offset)
  }

  /** Returns the offset at which the consumer must continue instead, or −1 for a valid position. Throws a DiskError. */
  check(position: Position): number | Promise<number> {
    const { firstPulls } = this.deps
    const { group, offset, queueId, request, topic } = position
    const finish = (back: number): number => {
      if (back === -1 && typeof request === 'object') return firstPulls.pulled(position)
      firstPulls.committed(position)
      return back
    }
    const checked = this.isInLog(group, topic, queueId, offset) ? -1 : this.checkBreaks(position)
    return typeof checked === 'number' ? finish(checked) : checked.then(finish)
  }

  /**
   * Returns the response code for a pull that `check` has just moved to `offset`. After PULL_OFFSET_MOVED, Go and Java 4
   * pause the queue for 10 s or more, which a consumer that is only starting must not do.
   */
  moveCode(group: string, topic: string, queueId: number, offset: number): number {
    const isRetry = this.deps.firstPulls.takeRetry(group, topic, queueId, offset)
    return isRetry ? ResponseCode.PULL_RETRY_IMMEDIATELY : ResponseCode.PULL_OFFSET_MOVED
  }

  private isInLog(group: string, topic: string, queueId: number, offset: number): boolean {
    const { deleted, logBreaks, role } = this.deps
    if (this.isNewInRecreated(group, topic, queueId, offset)) return false
    // A slave must check a consumer that has missed its master's rewind. Otherwise it would trust that consumer's offset
    // after a promotion.
    if (!role.isMaster && !role.isElected) return !logBreaks.awaitsRewind(topic, group, queueId, 0)
    const last = logBreaks.all.at(-1)
    if (last === undefined && deleted.endOf(topic) === undefined) return true
    const reader = logBreaks.readers.get(topic, group)?.get(queueId)
    // A Raft group records no break at its first start. Return false for an offset that this member has not served, so that
    // the position still reaches `mayBeFromStaleSlave`.
    if (last === undefined) return offset <= (reader?.to ?? -1) || !role.isElected
    return reader?.passed === last.id && offset <= reader.to && !this.isByHost(group)
  }

  /** Whether the topic was recreated, and the group has neither committed in the queue since nor read up to `offset`. */
  private isNewInRecreated(group: string, topic: string, queueId: number, offset: number): boolean {
    const { logBreaks, offsets } = this.deps
    if (offset === 0 || !this.recreated.wasDeleted(topic)) return false
    const served = logBreaks.readers.get(topic, group)?.get(queueId)?.to ?? -1
    return offset > served && offsets.queryOffset(group, topic, queueId) <= 0
  }

  /**
   * A consumer that never commits also matches at a broker that has not served it, such as a new leader. It is rewound
   * there too, unless a replica has served it: redelivery does less harm than skipping messages.
   */
  private isOfDeletedTopic(position: Position): boolean {
    const { finished, group, offset, queueId, request, topic } = position
    if (!this.isNewInRecreated(group, topic, queueId, offset)) return false
    const isPush = this.isPush(position)
    if (isPush && finished > 0 && !this.deps.consumers.get(group)?.isBroadcasting) return true
    const isConsumer = isPush || isLite(request) || request === 'oneway-commit'
    const hasPulledSince =
      (this.deps.logBreaks.readers.get(topic, group)?.get(queueId)?.passed ?? 0) > 0
    return isConsumer && (this.recreated.isRecent(topic) || !hasPulledSince)
  }

  private checkBreaks(position: Position, mayAskLeader = true): number | Promise<number> {
    const evidence = this.evidenceFor(position)
    if (evidence === null) return -1
    const { offset } = position
    switch (this.stateOf(offset, evidence, mayAskLeader)) {
      case 'in_log':
      case 'served_here':
        return this.accept(position, evidence)
      case 'lost':
        return this.rewind(position, evidence)
      case 'leader_decides':
        return this.askLeader({ ...position, finished: evidence.unfinished })
      case 'replicas_decide':
        return this.askReplicas(position, evidence.shared).then((runs) =>
          runs.some(([from, to]) => from! <= evidence.known && offset <= to!)
            ? this.accept(position, evidence)
            : this.rewind(position, evidence),
        )
    }
  }

  /** Returns null for a group whose reads are not tracked. */
  private evidenceFor(position: Position): Evidence | null {
    const { client, finished, group, offset, queueId, topic } = position
    const { logBreaks, offsets } = this.deps
    const shared = this.readerOf(group, topic, queueId)
    if (shared === null) return null
    const name = this.isByHost(group)
      ? `${group}@${client.slice(0, client.lastIndexOf(':'))}`
      : null
    const ofHost = name === null ? null : this.readerOf(name, topic, queueId)
    if (ofHost !== null) ofHost.passed ||= Math.min(shared.passed, logBreaks.current!.id - 1)
    const reader = ofHost ?? shared
    const committed = offsets.queryOffset(group, topic, queueId)
    const served = reader.passed === logBreaks.all.at(-1)?.id ? shared.to : -1
    const end =
      offset <= Math.max(0, committed, served) ? offset : this.validEnd(position, reader, committed)
    const known = Math.max(end, committed, served)
    const unfinished = finished >= 0 ? Math.min(finished, end) : committed < 0 ? end : committed
    return { shared, hostReader: ofHost === null ? null : name, committed, known, unfinished }
  }

  private stateOf(offset: number, evidence: Evidence, mayAskLeader: boolean): PositionState {
    const { hostReader, known, shared } = evidence
    const { role } = this.deps
    if (offset <= known) return 'in_log'
    if (!role.hasReplicas) return 'lost'
    if (hostReader === null && shared.from <= known && offset <= shared.to) return 'served_here'
    return mayAskLeader && role.leaderAddress !== null ? 'leader_decides' : 'replicas_decide'
  }

  private accept({ group, queueId, request, topic }: Position, { hostReader }: Evidence): number {
    if (typeof request !== 'object') return -1
    this.deps.logBreaks.pass(topic, group, queueId)
    if (hostReader !== null) this.deps.logBreaks.pass(topic, hostReader, queueId)
    return -1
  }

  /** Whether this is a replica that has not served a push consumer up to this offset, which its master must check. */
  needsLeader(
    group: string,
    topic: string,
    queueId: number,
    offset: number,
    finished: number,
  ): boolean {
    const { consumers, role } = this.deps
    if (role.isMaster || offset === 0) return false
    if (offset <= (this.readerOf(group, topic, queueId)?.to ?? offset)) return false
    const isPush = finished > 0 || consumers.get(group)?.mode.consumeType === 'CONSUME_PASSIVELY'
    return isPush && role.leaderAddress !== null
  }

  /** Resolves to the leader's `check`. Without an answer, this follower decides by the breaks that it knows. */
  async askLeader(position: Position): Promise<number> {
    const { finished, group, offset, queueId, topic } = position
    const { clock, logBreaks, replicas, role } = this.deps
    const header = { consumerGroup: group, topic, queueId, setZeroIfNotFound: false }
    const fields = encodeHeader(QueryConsumerOffsetRequestHeader, header)
    fields.set(POSITION_FIELD, `${offset},${finished}`)
    const request = { code: RequestCode.QUERY_CONSUMER_OFFSET, fields }
    const asked = replicas.invoke(role.leaderAddress!, request, SLAVE_WAIT_MS).catch(() => null)
    const response = await within(clock, SLAVE_WAIT_MS, asked, null)
    if (response?.code !== ResponseCode.SUCCESS) {
      if (this.isInLog(group, topic, queueId, offset)) return -1
      return await this.checkBreaks(position, false)
    }
    const back = Number(response.fields.get(POSITION_FIELD) ?? -1)
    if (back === -1 && typeof position.request === 'object') logBreaks.pass(topic, group, queueId)
    return back
  }

  /** Records the response to a pull from `offset`, which has sent the consumer to `next`. */
  served(group: string, topic: string, queueId: number, offset: number, next: number): void {
    const reader = this.readerOf(group, topic, queueId)
    if (reader === null) return
    const { consumers, missingLog, offsets, store } = this.deps
    if (!missingLog.isEmpty && next > offset) {
      const hasNoOffset =
        consumers.get(group)?.isBroadcasting === true ||
        offsets.queryOffset(group, topic, queueId) < 0
      const maySkip = store.lacksRecords || offset < store.minOffset(topic, queueId)
      // The broker commits a new group's starting offset, so the group can have an offset now although the table saved
      // before the loss has none.
      if (maySkip && (hasNoOffset || !missingLog.hadOffset(group, topic, queueId)))
        missingLog.broadcastSkips(topic, queueId, offset)
    }
    if (offset > reader.to) {
      // A replica that is behind lets the consumer wait beyond its end, which says nothing about the position.
      if (next > store.maxOffset(topic, queueId)) return
      reader.from = Math.min(offset, next)
    }
    reader.to = Math.max(reader.to, next)
  }

  /** Changes when this broker learns of a break. A position that was checked before must then be checked again. */
  get lastBreak(): LogBreak | undefined {
    return this.deps.logBreaks.all.at(-1)
  }

  /** See SERVED_FIELD. */
  servedRange(group: string, topic: string, queueId: number, deletedAt: number): string {
    const { deleted, logBreaks, store } = this.deps
    // Report no range until this broker has applied the deletion, because its served offsets belong to the deleted topic.
    if (deletedAt > Math.max(deleted.endOf(topic) ?? 0, store.minPhysicalOffset)) return '-1,-1'
    const { from = -1, to = -1 } = logBreaks.readers.get(topic, group)?.get(queueId) ?? {}
    return `${from},${to}`
  }

  /** Returns the end of the queue at the oldest break that the position may be older than, else its offset. */
  private validEnd(position: Position, reader: QueueReader, committed: number): number {
    const { logBreaks, lookups, role, store } = this.deps
    const { client, offset, queueId, topic } = position
    const isPush = this.isPush(position)
    const highest = lookups.highest(client, topic, queueId)
    if (isPush ? offset === highest : offset <= highest) return offset
    // A client can look up its start on one connection and pull on another.
    if (committed < 0 && lookups.hasReturned(topic, queueId, offset)) return offset
    if (position.request === 'commit' && this.isClone(position)) return offset
    if (this.isOfDeletedTopic(position)) return 0
    if (this.mayBeFromStaleSlave(position, reader, committed)) return 0
    for (const one of logBreaks.all) {
      const isCurrent = one === logBreaks.current
      // Another member of the group can still return with an old position, but it may also have read at a replica.
      const mayBeOld = isPush && !role.hasReplicas
      // A slave may have accepted a commit while its master was down, and hands it over at any time.
      const isDoubtful = isCurrent && (mayBeOld || position.request === 'handover')
      if (reader.passed >= one.id && !isDoubtful) continue
      if (!this.applies(one, position, committed)) continue
      const end = offsetAt(store, topic, queueId, one.position)
      // The group may have passed an earlier break under another master or version, which has not recorded that.
      if (isCurrent || one.isFork || committed <= end) return end
    }
    return offset
  }

  /** Whether a replica may have missed the deletion of the topic, and served its old messages while the master was down. */
  private mayBeFromStaleSlave(position: Position, reader: QueueReader, committed: number): boolean {
    const { deleted, logBreaks, replicaState, role } = this.deps
    const deletedAt = deleted.endOf(position.topic)
    if (deletedAt === undefined) return false
    const isPush = this.isPush(position)
    if (!isPush && !isLite(position.request)) return false
    // Lite pull consumers may seek, so only their first pull is checked.
    const hasPulled = role.isElected ? reader.to >= 0 : reader.passed === logBreaks.current?.id
    if (!isPush && hasPulled) return false
    const replicas = replicaState.standingAt(deletedAt)
    // A group without a committed offset would receive the whole topic again, so require a replica known to be behind.
    if (committed <= 0) return replicas === 'behind'
    // A slave may have served the old messages and then caught up before this master process started. It would not count as
    // behind, although the consumer returns only now.
    const isEarlier = role.hasReplicas && deletedAt <= (logBreaks.current?.position ?? -1)
    return replicas !== 'beyond' || isEarlier
  }

  private applies(one: LogBreak, position: Position, committed: number): boolean {
    const { consumers, logBreaks, role, store } = this.deps
    const { group, request } = position
    if (one.isGroupStart === true) return this.mayPredate(one, position)
    // Tail recovery has compared the log with those of the slaves. But an empty master may have started without them, and
    // the slaves of a master that was restored from a snapshot may have been restored too.
    const isSuspect =
      one.position === 0 || (one === logBreaks.current && this.mayPredate(one, position))
    const isUncompared = isSuspect && !role.isElected && request !== 'handover'
    if (one.kind !== 'loss' && role.hasReplicas && !isUncompared) return false
    if (this.isPush(position)) {
      if (one.kind === 'loss' || one.position > 0 || position.finished >= 0) return true
      // On a new store, a consumer that commits nothing may have been given its offsets, unless it is older than the store.
      return typeof request === 'object' && request.subVersion > 0 && request.subVersion < one.atMs
    }
    // The version of a lite pull is the time of its subscription, or 0.
    if (isLite(request)) return request.subVersion < one.atMs
    if (one.kind === 'loss') return committed >= 0 || one.position >= store.minPhysicalOffset
    const isConsumer = request !== 'commit' || consumers.get(group) !== undefined
    return one.kind === 'unknown' && one.position > 0 && committed >= 0 && isConsumer
  }

  /** Whether the position comes from a push or lite pull consumer that may have run since before the break. */
  private mayPredate({ atMs }: LogBreak, position: Position): boolean {
    const { request } = position
    // Lite pull consumers commit in the background. A follower's request to check a pull is treated as such a commit.
    if (typeof request === 'string') return request !== 'commit'
    return isLite(request) ? request.subVersion < atMs : this.isPush(position)
  }

  /** Apache's tools clone offsets by committing those of another group. */
  private isClone({ group, offset, queueId, topic }: Position): boolean {
    const { consumers, offsets } = this.deps
    if (consumers.get(group) !== undefined) return false
    return offsets
      .whichGroupByTopic(topic)
      .some((one) => offsets.queryOffset(one, topic, queueId) === offset)
  }

  /** Each broadcast consumer has its own position, in a file on its host. Hosts are tracked until the break expires. */
  private isByHost(group: string): boolean {
    const { consumers, logBreaks, store } = this.deps
    const { current } = logBreaks
    if (current?.kind !== 'loss' || current.position < store.minPhysicalOffset) return false
    return consumers.get(group)?.isBroadcasting === true
  }

  /** A returning consumer can pull and commit before its first heartbeat. Tools wait for the response to a commit. */
  private isPush({ group, request }: Position): boolean {
    const type = this.deps.consumers.get(group)?.mode.consumeType
    if (type === 'CONSUME_ACTIVELY' || request === 'commit') return false
    if (request === 'oneway-commit' || request === 'handover') return true
    if ((request.sysFlag & PullSysFlag.LITE_PULL) !== 0) return false
    return type !== undefined || (request.sysFlag & PullSysFlag.COMMIT_OFFSET) !== 0
  }

  private askReplicas(
    { group, queueId, topic }: Position,
    reader: QueueReader,
  ): Promise<number[][]> {
    const { clock, deleted, replicaAddresses, replicas } = this.deps
    const known = this.asking.get(reader)
    if (known !== undefined) return known
    const header = { consumerGroup: group, topic, queueId, setZeroIfNotFound: false }
    const fields = encodeHeader(QueryConsumerOffsetRequestHeader, header)
    fields.set(SERVED_FIELD, `${deleted.endOf(topic) ?? 0}`)
    const request = { code: RequestCode.QUERY_CONSUMER_OFFSET, fields }
    const runs: number[][] = []
    const ask = async (address: string): Promise<void> => {
      const response = await replicas.invoke(address, request, SLAVE_WAIT_MS)
      runs.push(response.fields.get(SERVED_FIELD)?.split(',').map(Number) ?? [])
    }
    const asked = replicaAddresses().then((all) => Promise.allSettled(all.map(ask)))
    const answer = within(clock, SLAVE_WAIT_MS, asked, []).then(() => {
      this.asking.delete(reader)
      return runs
    })
    this.asking.set(reader, answer)
    return answer
  }

  private rewind(position: Position, evidence: Evidence): number {
    const { client, group, offset, queueId, topic } = position
    if (this.provesLoss(position, evidence)) this.deps.logBreaks.confirmLoss()
    const to = Math.max(evidence.unfinished, evidence.committed)
    this.log.warn(
      'consumer_position_lost',
      { client, group, topic, queueId, from: offset, to },
      'The position of a consumer may come from a lost part of the commit log; the consumer is rewound so that it skips nothing',
    )
    return to
  }

  /**
   * Whether a lost position shows that this broker has started on an older log, such as a snapshot of its volume. Other
   * consumers may return with such positions after the next restart.
   */
  private provesLoss(position: Position, { committed, known }: Evidence): boolean {
    const { logBreaks, store } = this.deps
    const { offset, queueId, topic } = position
    const start = logBreaks.current?.position ?? 0
    if (start === 0 || !this.isPush(position) || this.isOfDeletedTopic(position)) return false
    const end = offsetAt(store, topic, queueId, start)
    // An earlier break can explain the position too, above all the empty start of a store that does not know the group.
    return committed >= 0 && known >= end && offset > end
  }

  /** Returns null for tools, and beyond offsetsMax pairs of a topic and a group. */
  private readerOf(name: string, topic: string, queueId: number): QueueReader | null {
    const { readers } = this.deps.logBreaks
    let queues = readers.get(topic, name)
    const known = queues?.get(queueId)
    if (known !== undefined) return known
    if (name === TOOLS_GROUP || isSystemGroup(name)) return null
    if (queues === undefined && readers.size >= this.deps.config.values.offsetsMax) return null
    queues ??= readers.set(topic, name, new Map())
    const reader = new QueueReader()
    queues.set(queueId, reader)
    return reader
  }
}

function isLite(request: Position['request']): request is Exclude<Position['request'], string> {
  return typeof request === 'object' && (request.sysFlag & PullSysFlag.LITE_PULL) !== 0
}
