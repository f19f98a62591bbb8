import { brokerLabel } from '@apogee/base'
import {
  ApogeeRequestCode,
  divergencesOf,
  divergenceText,
  GiveUpDivergedLogRequestHeader,
  type HaDivergence,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode, usageError } from '../admin-error.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'
import type { BrokerOperations, OfBroker } from './broker-operations.ts'
import { isStandby } from './standby/site-status.ts'
import { wait } from './wait.ts'

/** A master and one of its slaves that each have messages which the other lacks. */
export type Divergence = HaDivergence

export interface ResolveOptions {
  /** The side whose log, tables and replica set all brokers of the name get. */
  readonly keep: 'master' | 'slave'
  /** The brokerId of the slave. Needed only to keep one of several slaves that have diverged. */
  readonly slaveId?: number | undefined
}

export interface Resolution {
  /** The divergences as they were before. Empty when there was nothing to resolve. */
  readonly divergences: readonly Divergence[]
  /** False when the brokers were still copying after a minute. They go on by themselves. */
  readonly isFollowing: boolean
}

type Runtimes = readonly OfBroker<ReadonlyMap<string, string>>[]

const RESOLVE_MS = 60_000
const POLL_MS = 250

/** Shows and resolves divergences between a master and its slaves. Brokers never resolve one by themselves. */
export class DivergenceOperations {
  private readonly transport: AdminTransport
  private readonly brokers: BrokerOperations

  constructor(transport: AdminTransport, brokers: BrokerOperations) {
    this.transport = transport
    this.brokers = brokers
  }

  /** Describes both logs for each slave of this broker name that has diverged from its master. */
  async list(brokerName: string): Promise<Divergence[]> {
    return divergencesIn((await this.brokers.status({ brokerName })).results)
  }

  /** Returns the divergences that `resolve` would repair. Rejects with ADMIN_USAGE if the slave to keep is ambiguous. */
  async plan(brokerName: string, { keep, slaveId }: ResolveOptions): Promise<Divergence[]> {
    const all = await this.list(brokerName)
    const chosen = all.filter((one) => (slaveId ?? one.slaveId) === one.slaveId)
    if (keep === 'master' || chosen.length <= 1) return chosen
    const texts = chosen.map(divergenceText).join('. ')
    throw usageError(
      `several slaves have diverged; specify the one to keep by its brokerId: ${texts}`,
    )
  }

  /**
   * Makes the discarded side move its diverged data to `diverged/` in its store, restart in place and replicate the kept
   * log. If a slave is kept, this also applies to the slaves that followed the master. Waits up to a minute for the logs
   * to agree. Rejects with ADMIN_BROKER_NOT_FOUND when the master or the slave does not respond.
   */
  async resolve(brokerName: string, options: ResolveOptions): Promise<Resolution> {
    const divergences = await this.plan(brokerName, options)
    const { results } = await this.brokers.status({ brokerName })
    const slaveIds = results.map(({ broker }) => broker.brokerId).filter((id) => id !== 0)
    const chosen = divergences.map(({ slaveId }) => slaveId)
    if (chosen.length === 0) return { divergences, isFollowing: true }
    for (const one of divergences) {
      await this.giveUp(brokerName, results, one, options.keep === 'slave' ? 0 : one.slaveId)
    }
    const others = options.keep === 'slave' ? slaveIds.filter((id) => !chosen.includes(id)) : []
    return { divergences, isFollowing: await this.untilFollowing(brokerName, chosen, others) }
  }

  private async giveUp(
    brokerName: string,
    runtimes: Runtimes,
    { master, slave, slaveId }: Divergence,
    loserId: number,
  ): Promise<void> {
    const addressOf = (id: number): string => {
      const found = runtimes.find(({ broker }) => broker.brokerId === id)
      if (found !== undefined) return found.broker.address
      const message = `${brokerLabel(brokerName, id)} is not responding`
      const hint = 'both sides must be running, so that one can copy from the other'
      throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, { hint })
    }
    // The master of a standby is registered at the other site.
    for (const id of isStandby({ brokerId: slaveId }) ? [] : [0, slaveId]) addressOf(id)
    const part = loserId === 0 ? master : slave
    if (part === null) {
      const message = `the master of ${brokerName} runs a version that cannot truncate its commit log`
      throw new AdminError(AdminErrorCode.NOT_SUPPORTED, message, { hint: 'upgrade it first' })
    }
    await this.transport.call(addressOf(loserId), {
      code: ApogeeRequestCode.GIVE_UP_DIVERGED_LOG,
      header: GiveUpDivergedLogRequestHeader,
      values: { slaveId, from: part.from },
    })
  }

  /** `others` are slaves that diverge in turn once the master has the log of the chosen slave. */
  private async untilFollowing(
    brokerName: string,
    chosen: readonly number[],
    others: readonly number[],
  ): Promise<boolean> {
    const { clock } = this.transport
    const endMs = clock.monotonicMs() + RESOLVE_MS
    const told = new Set<number>()
    while (clock.monotonicMs() < endMs) {
      await wait(clock, POLL_MS)
      const runtimes = await this.runtimesIfAny(brokerName)
      const follows = (id: number): boolean =>
        runtimes.some(
          ({ broker, value }) =>
            broker.brokerId === id && value.get('replicationState') === 'following',
        )
      const hasMaster = runtimes.some(({ broker }) => broker.brokerId === 0 || isStandby(broker))
      if (!chosen.every(follows) || !hasMaster) continue
      if (others.every(follows)) return true
      for (const one of divergencesIn(runtimes.filter(({ broker }) => broker.brokerId !== 0))) {
        if (!others.includes(one.slaveId) || told.has(one.slaveId)) continue
        told.add(one.slaveId)
        await this.giveUp(brokerName, runtimes, one, one.slaveId)
      }
    }
    return false
  }

  /** While brokers restart, the NameServers may list none that answers. */
  private async runtimesIfAny(brokerName: string): Promise<Runtimes> {
    try {
      return (await this.brokers.status({ brokerName })).results
    } catch (error) {
      if (error instanceof AdminError && error.code !== AdminErrorCode.ABORTED) return []
      throw error
    }
  }
}

/** Master and slave both report a divergence. This returns it once. */
function divergencesIn(runtimes: Runtimes): Divergence[] {
  const all = runtimes.flatMap(({ value }) => divergencesOf(value))
  return [...new Map(all.map((one) => [one.slaveId, one])).values()]
}
