import type { Env } from '../ports.ts'
import { NodeClock } from './clock.ts'
import { NodeDisk } from './disk.ts'
import { NodeNet, type NodeNetOptions } from './net.ts'
import { NodeRandom } from './random.ts'
import type { WriteManyOptions } from './write-many.ts'

export type { LookupProblem } from '../resolver.ts'
export { NodeClock } from './clock.ts'
export { NodeDisk } from './disk.ts'
export { homeFolder } from './home-folder.ts'
export { NodeNet, type NodeNetOptions } from './net.ts'
export { NodeRandom } from './random.ts'
export { readThreads } from './read-threads.ts'
export { renameNow } from './rename.ts'
export { guardStandardStreams } from './standard-streams.ts'
export { handshakeFailure, secureContextOf } from './tls-context.ts'
export type { WriteManyOptions } from './write-many.ts'

/** Returns the ports of the real machine: its clock, random numbers, files and sockets. */
export function nodeEnv(options: { disk?: WriteManyOptions; net?: NodeNetOptions } = {}): Env {
  return {
    clock: new NodeClock(),
    random: new NodeRandom(),
    disk: new NodeDisk(options.disk),
    net: new NodeNet(options.net),
  }
}
export { isLockedByOther, isLockHeld } from './disk-lock.ts'
