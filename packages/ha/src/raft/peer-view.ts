import type { NodeId, Refusal } from '@apogee/raft'
import type { NodeGreeting } from './greeting.ts'

/** The parts of Peers that Admission uses. */
export interface PeerView {
  /** See PeerLink. Undefined: this node does not connect to the other one. */
  linkTo(id: NodeId):
    | {
        readonly divergedAt: string | null
        readonly fault: Refusal | null
        readonly wasReached: boolean
        readonly welcome: Pick<NodeGreeting, 'isLed' | 'log'> | null
      }
    | undefined
  /** Null while the other node is not connected. */
  clientAddress(id: NodeId): string | null
  announce(): void
}
