import type { NodeId } from '@apogee/raft'
import type { PeerStatus } from './peers.ts'

/** Returns the node to which a leader that stops hands its group over: it has most of the log. Null: there is none. */
export function transfereeOf(peers: readonly PeerStatus[]): NodeId | null {
  const able = peers.filter((one) => one.isConnected && !one.isLearner)
  return able.sort((a, b) => b.stored - a.stored)[0]?.id ?? null
}
