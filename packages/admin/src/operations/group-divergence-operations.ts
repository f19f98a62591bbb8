import { ApogeeRequestCode, GiveUpDivergedLogRequestHeader } from '@apogee/protocol'
import { AdminError, AdminErrorCode, usageError } from '../admin-error.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'
import type { BrokerOperations } from './broker-operations.ts'
import { raftMembers } from './raft-peers.ts'

/** Resolves divergences between the members of a Raft group (RAFT_LOG_DIFFERS). */
export class GroupDivergenceOperations {
  private readonly transport: AdminTransport
  private readonly brokers: BrokerOperations

  constructor(transport: AdminTransport, brokers: BrokerOperations) {
    this.transport = transport
    this.brokers = brokers
  }

  /**
   * Returns the address of each member whose log differs from that of the member `keep`. Rejects with ADMIN_USAGE when
   * `keep` is not a valid `dLegerSelfId`, and with ADMIN_BROKER_NOT_FOUND when no registered broker knows that member's
   * address.
   */
  async plan(brokerName: string, keep: string): Promise<Map<string, string>> {
    return (await this.sides(brokerName, keep)).losers
  }

  private async sides(
    brokerName: string,
    keep: string,
  ): Promise<{ keptAddress: string; losers: Map<string, string> }> {
    if (!/^n\d+$/.test(keep)) {
      throw usageError(`"${keep}" is neither master, slave, nor a Raft member such as n0`)
    }
    const { results } = await this.brokers.status({ brokerName })
    // A member that has diverged is not registered, but the others have its address from its greeting.
    const known = results.flatMap(({ value }) => [...raftMembers(value.get('raftClients'))])
    const brokerAddr = new Map(known).get(keep)
    if (brokerAddr === undefined) {
      const message = `no broker in ${brokerName} reports a running member ${keep}`
      const hint = 'the member to keep must be running, so that the others can copy its commit log'
      throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, { hint })
    }
    const [kept] = (await this.brokers.status({ brokerAddr })).results
    return { keptAddress: brokerAddr, losers: raftMembers(kept!.value.get('raftDiverged')) }
  }

  /** Makes the members in `plan` move their logs to `diverged/` and replicate the log of `keep`. Resolves to their ids. */
  async resolve(brokerName: string, keep: string): Promise<string[]> {
    const { keptAddress, losers } = await this.sides(brokerName, keep)
    if (losers.size === 0) return []
    const request = {
      code: ApogeeRequestCode.GIVE_UP_DIVERGED_LOG,
      header: GiveUpDivergedLogRequestHeader,
      values: { slaveId: Number(keep.slice(1)) + 1, from: 0 },
    }
    await this.transport.call(keptAddress, request).catch((error: Error) => {
      // Earlier versions take this request for a divergence from themselves.
      if (!error.message.includes('no divergence is known')) throw error
    })
    await Promise.all([...losers.values()].map((address) => this.transport.call(address, request)))
    return [...losers.keys()]
  }
}
