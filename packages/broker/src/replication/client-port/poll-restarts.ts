import type { Steps } from '@apogee/base'
import { type Clock, runInSlices, type Timer } from '@apogee/env'
import type { RaftNode } from '@apogee/ha'
import {
  encodeBody,
  GetConsumerListByGroupResponseBody,
  LanguageCode,
  RequestCode,
  VersionGate,
} from '@apogee/protocol'
import { type Connection, type Handler, type Request, success } from '@apogee/remoting'
import type { ClientConnection } from '../../clients/client-channel.ts'
import type { ConsumerManager } from '../../clients/consumer-manager.ts'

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
  consumers: Pick<ConsumerManager, 'all' | 'subscriptionCount'>
}

/**
 * Restarts the pulls of Go consumers and of Java consumers before 5.2, after a member of the Raft group is lost. These
 * clients wait 30 s for a pull whose connection has closed, and as long before they send a heartbeat on the new one. Only a
 * change of their queues ends both waits:
 *
 * 1. The remaining members ask them to rebalance, over the connections on which they send heartbeats to followers.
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

  /** Adds step 2 to the handler of GET_CONSUMER_LIST_BY_GROUP, and returns any other handler unchanged. */
  extend(one: Handler): Handler {
    if (one.code !== RequestCode.GET_CONSUMER_LIST_BY_GROUP || !('handle' in one)) return one
    return { ...one, handle: (request) => (this.revoke(request) ? NO_SHARE : one.handle(request)) }
  }

  private *notifyAll(): Steps {
    for (const [group, info] of this.deps.consumers.all()) {
      for (const channel of info.directChannels()) {
        if (missesClose(channel)) notify(channel.connection, group)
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

  private revoke(request: Request<unknown>): boolean {
    const { clock, consumers } = this.deps
    const { connection, fields } = request
    if (!connection.isIndirect || !missesClose(request)) return false
    this.detectLoss()
    if (clock.monotonicMs() - Math.min(this.lostMs, connection.openedMs) > REVOKE_MS) return false
    const group = fields.get('consumerGroup')!
    const counts = this.revoked.get(connection) ?? new Map<string, number>()
    const count = (counts.get(group) ?? 0) + 1
    if (count > Math.max(1, consumers.subscriptionCount(group)) || counts.size >= GROUPS_MAX)
      return false
    this.revoked.set(connection, counts.set(group, count))
    clock.after(REASSIGN_MS, () => {
      if (counts.get(group) === count) notify(connection, group)
    })
    return true
  }
}

function missesClose({ language, version }: { language: number; version: number }): boolean {
  if (language === LanguageCode.JAVA) return version < VersionGate.FAILS_REQUESTS_ON_CLOSE
  return language === LanguageCode.GO
}

function notify(connection: ClientConnection, group: string): void {
  connection.oneway(
    RequestCode.NOTIFY_CONSUMER_IDS_CHANGED,
    new Map([['consumerGroup', group]]),
    null,
  )
}
