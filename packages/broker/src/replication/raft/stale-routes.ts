import { type Clock, sleep } from '@apogee/env'
import { LocalSocket } from '@apogee/env/local'
import { ApogeeRequestCode } from '@apogee/protocol'
import type { Connection, RemotingServer } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { RaftMember } from './raft-member.ts'

const POLL_MS = 50
/** Forwarding ends when no other member has led for this long, as when the whole group is being stopped. */
const NO_SUCCESSOR_MS = 3000

interface ClientTable {
  hasMember(connection: Connection): boolean
}

export interface StaleRoutesDeps {
  clock: Clock
  config: BrokerConfig
  member: Pick<RaftMember, 'ledUntilMs' | 'node'>
  servers: readonly RemotingServer[]
  producers: ClientTable
  consumers: ClientTable
}

/**
 * The clients that may still take this broker for the leader. RocketMQ's clients keep a route for 30 s, even when its
 * broker is down, and keep their connection after they have moved. A quiet connection therefore proves nothing: only its
 * end, or the age of the route, does.
 */
export class StaleRoutes {
  private readonly deps: StaleRoutesDeps

  constructor(deps: StaleRoutesDeps) {
    this.deps = deps
  }

  get exist(): boolean {
    const { clock, config, member, servers } = this.deps
    const { values } = config
    const isExternalStable =
      values.externalAddress === '' || values.dLegerExternalClientAddress !== ''
    if (values.dLegerClientAddress !== '' && isExternalStable) return false
    const sinceMs = member.node.isLeading ? 0 : clock.monotonicMs() - member.ledUntilMs
    if (sinceMs >= values.dLegerStopForwardMillis) return false
    return servers.some(({ connections }) => [...connections].some((one) => this.keepsRoute(one)))
  }

  /** Resolves when no such client is left, when there is no leader to forward to, or at `untilMs()`. */
  async outlast(untilMs: () => number): Promise<void> {
    const { clock, member } = this.deps
    const { node } = member
    let successorMs = clock.monotonicMs()
    while (this.exist && node.peers.some(({ isConnected }) => isConnected)) {
      const nowMs = clock.monotonicMs()
      if (node.leader !== null && node.role !== 'leader') successorMs = nowMs
      if (nowMs >= Math.min(untilMs(), successorMs + NO_SUCCESSOR_MS)) return
      await sleep(clock, POLL_MS)
    }
  }

  /** Apogee's client asks for a new route when a broker fails, and the proxy of this process stops with it. */
  private keepsRoute(connection: Connection): boolean {
    const { consumers, producers } = this.deps
    const { isIndirect, lastHotCode, peerTraits, socket } = connection
    if (isIndirect || peerTraits.refreshesRouteOnFailure || socket instanceof LocalSocket)
      return false
    const hasTraffic = lastHotCode >= 0 && lastHotCode !== ApogeeRequestCode.FORWARD_REQUEST
    return hasTraffic || producers.hasMember(connection) || consumers.hasMember(connection)
  }
}
