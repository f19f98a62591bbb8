import type { HaServices } from './ha-services.ts'

/**
 * Tells whether a slave's master is there, which decides where consumers are sent. A master that answers on its main port
 * is there, and so is one from which the log is being copied. But when a request to the main port has timed out, the master
 * hangs, even if its replication connection is open. On a master, the answer is always yes.
 */
export class MasterWatch {
  /** The last request to the master's main port was answered. SlaveService sets both fields. */
  isAnswering = false
  /** A request to the master's main port has timed out, and none has been answered since. */
  isSilent = false
  private readonly ha: HaServices

  constructor(ha: HaServices) {
    this.ha = ha
  }

  get isAlive(): boolean {
    const { slave } = this.ha
    if (slave === null || this.isAnswering) return true
    if (this.isSilent) return false
    const { problem, state } = slave.status
    // Consumers must not stay at a slave that has other messages than its master at the same queue offsets.
    if (problem?.code === 'HA_DIVERGED_TOO_FAR') return true
    return state === 'following' || state === 'checking'
  }
}
