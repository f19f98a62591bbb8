import type { Steps } from '@apogee/base'
import { type Clock, runInSlices, type Timer } from '@apogee/env'
import type { RaftNode } from '@apogee/ha'
import {
  clientTraits,
  encodeBody,
  GetConsumerListByGroupResponseBody,
  RequestCode,
} from '@apogee/protocol'
import { type Answer, type Connection, type Handler, type Request, success } from '@apogee/remoting'
import type { ConsumerManager } from '../../clients/consumer-manager.ts'
import { askToRebalance, type ReturningConsumers } from '../../clients/returning-consumers.ts'

const CHECK_MS = 200
/** Times after a loss at which consumers are asked to rebalance. A load balancer needs seconds to drop a hung member. */
const NOTIFY_AFTER_MS = [0, 1500, 4000]
/** Queues are revoked for this long after a loss, on connections that are at most this old. */
const REVOKE_MS = 8000
const REASSIGN_MS = 100
/** Groups of one connection whose queues are revoked. */
const GROUPS_MAX = 1024

/** Clients ignore an empty list of members. */
const NO_SHARE = success(
  encodeBody(GetConsumerListByGroupResponseBody, { consumerIdList: ['apogee-failover'] }),
)

interface PollRestartsDeps {
  clock: Clock
  node: Pick<RaftNode, 'leader' | 'peers'>
  consumers: Pick<ConsumerManager, 'all' | 'get' | 'subscriptionCount'>
  returning: Pick<ReturningConsumers, 'canRetakeQueues' | 'released'>
}

/**
 * Restarts the pulls of Go consumers and of Java consumers before 5.2, after a member of the Raft group is lost. These
 * clients wait 30 s for a pull whose connection has closed, and as long before they send a heartbeat on the new one. Only a
 * change of their queues ends both waits:
 *
 * 1. The remaining members ask them to rebalance, over the connections on which they send heartbeats to followers.
 *    The leader also does so at their first commit on a new connection.
 * 2. On a new connection to the stable port, the leader omits them from the group, once for each topic. They commit their
 *    offsets and release their queues.
 * 3. The leader asks them to rebalance again, and they take their queues back.
 */
export class PollRestarts {
  private readonly deps: PollRestartsDeps
  /** How often each group was answered with NO_SHARE. */
  private readonly revoked = new WeakMap<Connection, Map<string, number>>()
  private leader: string | null = null
  private connected = 0
  private lostMs = Number.NEGATIVE_INFINITY
  private notifyAtMs: number[] = []
  private timer: Timer | undefined

  constructor(deps: PollRestartsDeps) {
    this.deps = deps
  }

  start(): void {
    const { clock } = this.deps
    this.timer = clock.after(CHECK_MS, () => this.start())
    this.detectLoss()
    if (this.notifyAtMs.length === 0 || clock.monotonicMs() < this.notifyAtMs[0]!) return
    this.notifyAtMs.shift()
    runInSlices(clock, this.notifyAll(), () => {})
  }

  stop(): void {
    this.timer?.cancel()
  }

  /** Adds steps 1 and 2 to the handlers of commits and of member lists. Returns any other handler unchanged. */
  extend(one: Handler): Handler {
    if (!('handle' in one)) return one
    if (one.code === RequestCode.UPDATE_CONSUMER_OFFSET) {
      const handle: typeof one.handle = (request) => {
        this.noteCommit(request)
        return one.handle(request)
      }
      return { ...one, handle }
    }
    if (one.code !== RequestCode.GET_CONSUMER_LIST_BY_GROUP) return one
    // That handler always returns its answer.
    return { ...one, handle: (request) => this.listMembers(request, () => one.handle(request)!) }
  }

  private *notifyAll(): Steps {
    for (const [group, info] of this.deps.consumers.all()) {
      for (const channel of info.directChannels()) {
        if (!clientTraits(channel.language, channel.version).noticesClose)
          askToRebalance(channel.connection, group)
        yield
      }
    }
  }

  private detectLoss(): void {
    const { clock, node } = this.deps
    const connected = node.peers.filter(({ isConnected }) => isConnected).length
    const leader = node.leader ?? this.leader
    if (connected < this.connected || (this.leader !== null && leader !== this.leader)) {
      this.lostMs = clock.monotonicMs()
      this.notifyAtMs = NOTIFY_AFTER_MS.map((afterMs) => this.lostMs + afterMs)
    }
    this.connected = connected
    this.leader = leader
  }

  /** A member that has just restarted has no other connection to the client. */
  private noteCommit(request: Request<unknown>): void {
    const counts = this.countsOf(request)
    if (counts === null) return
    const group = request.fields.get('consumerGroup')!
    if (counts.has(group) || counts.size >= GROUPS_MAX) return
    counts.set(group, 0)
    askToRebalance(request.connection, group)
  }

  private listMembers(
    request: Request<unknown>,
    list: () => Answer | Promise<Answer>,
  ): Answer | Promise<Answer> {
    const { consumers, returning } = this.deps
    const { connection, fields, language, version } = request
    const counts = this.countsOf(request)
    if (counts === null) return list()
    const group = fields.get('consumerGroup')!
    const answer = (mayRevoke: boolean): Answer | Promise<Answer> =>
      mayRevoke && this.revoke(connection, group, counts) ? NO_SHARE : list()
    const member = consumers.get(group)?.channels.get(connection)
    const isListed = member !== undefined && !member.isAnonymous
    if (isListed || !clientTraits(language, version).describesItself) return answer(true)
    return returning.canRetakeQueues(connection, group).then(answer)
  }

  /** Returns null unless the sender may still wait for pulls on a connection that was lost. */
  private countsOf(request: Request<unknown>): Map<string, number> | null {
    const { connection } = request
    if (!connection.isIndirect || connection.isProxied) return null
    if (clientTraits(request.language, request.version).noticesClose) return null
    this.detectLoss()
    const sinceMs = Math.min(this.lostMs, connection.openedMs)
    if (this.deps.clock.monotonicMs() - sinceMs > REVOKE_MS) return null
    const counts = this.revoked.get(connection) ?? new Map<string, number>()
    this.revoked.set(connection, counts)
    return counts
  }

  private revoke(connection: Connection, group: string, counts: Map<string, number>): boolean {
    const { clock, consumers, returning } = this.deps
    const count = (counts.get(group) ?? 0) + 1
    if (count > Math.max(1, consumers.subscriptionCount(group)) || counts.size >= GROUPS_MAX)
      return false
    counts.set(group, count)
    returning.released(connection, group)
    clock.after(REASSIGN_MS, () => {
      if (counts.get(group) === count) askToRebalance(connection, group)
    })
    return true
  }
}
