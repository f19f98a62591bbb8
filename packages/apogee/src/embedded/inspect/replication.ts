import { NotReady } from '@apogee/protocol'
import type { BrokerNode } from '../nodes/broker-node.ts'

/**
 * The replication state of a slave.
 *
 * - `'idle'`: the master is not known yet.
 * - `'connecting'`, `'handshake'`: connecting to the master.
 * - `'checking'`: comparing its log with the master's.
 * - `'following'`: replicating, or caught up.
 * - `'refused'`: rejected by the master, or the logs have diverged. The slave retries later; see `problem` for the cause.
 * - `'stopped'`: replication has stopped.
 */
export type SlaveState =
  | 'idle'
  | 'connecting'
  | 'handshake'
  | 'checking'
  | 'following'
  | 'refused'
  | 'stopped'

/** The replication progress of one slave. */
export interface SlaveReplication {
  /** Name of the slave's node, for example `broker-a-1`. */
  readonly node: string
  /** The slave's current state, or null while it is down. */
  readonly state: SlaveState | null
  /** The reason why the slave is not replicating, as a stable code and a message, or null. */
  readonly problem: { readonly code: string; readonly message: string } | null
  /** End of the slave's log, in bytes; null while the slave is down. */
  readonly offset: number | null
  /** Log offset that the slave has acknowledged, in bytes; null when the slave is not connected to a running master. */
  readonly ackOffset: number | null
  /**
   * Bytes of the master's log that the slave has not acknowledged; null when the slave is not connected to a running
   * master.
   */
  readonly lag: number | null
  /**
   * Whether the master considers the slave in sync: it is replicating and is at most `haMaxGapNotInSync` bytes behind. A
   * synchronous master waits for such slaves before it acknowledges a message.
   */
  readonly inSync: boolean
}

/** The replication progress of one master's slaves. */
export interface Replication {
  /** The brokerName of the master and its slaves, for example `broker-a`. */
  readonly broker: string
  /** End of the master's log, in bytes; null while the master is down. */
  readonly offset: number | null
  /** The slaves of the master. */
  readonly slaves: readonly SlaveReplication[]
}

/** Compares the logs of a master and its slaves. */
export function replicationOf(master: BrokerNode, slaves: readonly BrokerNode[]): Replication {
  const { services } = master
  const peers = services?.ha.master?.peers ?? []
  return {
    broker: master.brokerName,
    offset: services?.store.replication.appended ?? null,
    slaves: slaves.map((slave) => {
      // In a Raft group the brokerId changes with the master.
      const brokerId = slave.services?.config.values.brokerId ?? slave.brokerId
      const peer = peers.find(({ identity }) => identity?.brokerId === brokerId)
      const status = slave.services?.ha.slave?.status
      return {
        node: slave.name,
        state: status?.state ?? null,
        problem: status?.problem ?? null,
        offset: slave.services?.store.replication.appended ?? null,
        ackOffset: peer?.ackOffset ?? null,
        lag: peer?.gap ?? null,
        inSync: peer?.inSync === true,
      }
    }),
  }
}

/** Whether each running standby has the log and topics of its running master. `brokers` are those of both sites. */
export function areStandbysCurrent(brokers: readonly BrokerNode[]): boolean {
  return brokers.every((node) => {
    const master = brokers.find(
      (one) => one.index === node.index && one.isRunning && one.role === 'master',
    )?.services
    const own = node.services?.site.status()
    if (!own || !master) return !node.isRebooting
    const source = master.site.status()
    if (own.switchedAtMs !== source?.switchedAtMs) return false
    if (own.role === 'primary') return true
    if (
      [own, source].some(({ notReady }) => notReady?.some(({ code }) => code === NotReady.BEHIND))
    )
      return false
    const isKnown = source.standbys.some(
      ({ address, isConnected }) => isConnected && address === node.address,
    )
    return isKnown && own.source !== null && own.logEnd >= source.logEnd && node.hasTopicsOf(master)
  })
}
