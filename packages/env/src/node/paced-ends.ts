// Node.js closes a socket as soon as its peer has. When a load balancer or a host of many clients goes down, that is
// thousands of system calls in one turn, which can outlast a Raft election timeout.
import type { Socket as StreamSocket } from 'node:net'
import { TurnQueue } from '../turn-queue.ts'
import { NodeClock } from './clock.ts'

export const ENDS_PER_TURN = 64

/** All sockets of a thread share one event loop. */
const ends = new TurnQueue(new NodeClock(), ENDS_PER_TURN)

/** A listener for 'end'. Keeps the socket half-open until a later turn if this one has closed enough others. */
export function paceEnd(this: StreamSocket): void {
  if (ends.admit()) return
  this.allowHalfOpen = true
  ends.defer(() => this.end())
}
