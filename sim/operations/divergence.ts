import { Breach } from '@apogee/base/testing/breach'
import type { BrokerProcess } from '../broker-process.ts'

/**
 * Checks that a master with an empty or older store takes the log of its slave before it serves. It may fail to do so only
 * when another fault has kept it from its slave. The two logs can then diverge, and the slave must not give up its own.
 */
export class Divergence {
  /** Whether the master has served without the end of the log, so that two messages can have had the same offset. */
  isPossible = false
  /** End of the log that only the slave has; null when the master has everything. */
  private slaveEnd: number | null = null
  private disturbances = 0
  private wasDisturbed = false

  storeLost({ values }: BrokerProcess, end: number): void {
    if (values.enableDLegerCommitLog || values.brokerRole === 'SLAVE' || this.isPossible) return
    this.slaveEnd = end
    this.wasDisturbed = this.disturbances > 0
  }

  /** Called when a fault begins that can keep a master from its slave. Returns the function to call at its end. */
  disturbed(): () => void {
    this.wasDisturbed = true
    this.disturbances++
    return () => void this.disturbances--
  }

  /** Called after the last fault, with the end of the slave's log. */
  checkSlave(end: number, isDiverged: boolean): void {
    if (isDiverged && !this.wasDisturbed) throw new Breach('the logs have diverged without a cause')
    if (end < (this.slaveEnd ?? 0)) throw new Breach(`the slave has truncated its log to ${end}`)
  }

  check([master]: readonly BrokerProcess[]): void {
    if (this.slaveEnd === null || this.isPossible || master === undefined) return
    const { appended } = master.broker!.services!.store.watermarks
    if (appended >= this.slaveEnd) this.slaveEnd = null
    else if (this.wasDisturbed) this.isPossible = true
    else throw new Breach(`the master serves at ${appended}, and its slave has ${this.slaveEnd}`)
  }
}
