import { isReadable } from '@apogee/protocol'
import { type BrokerIdentity, brokerIdentity } from './broker-identity.ts'
import { type SendFacts, sendObstacleOf } from './send-obstacles.ts'
import { isStandby } from './standby/site-status.ts'
import type { BrokerStatus } from './where.ts'

/** The kinds of requests that a broker serves to clients. */
export const SINGLE_COPY = 'stores new messages on one disk, because no follower keeps up'

type Served = 'write' | 'read'

/** The replication state of one broker. Members that nobody reports are null: Apache's brokers report less than ours. */
export interface ReplicaStatus extends BrokerIdentity {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerId: number
  readonly address: string
  /** The brokerRole, or STANDBY. If the broker does not tell it, this is MASTER or SLAVE, by the broker id. */
  readonly role: string
  /** Whether the broker answered. */
  readonly isUp: boolean
  /** The end of its log. */
  readonly offset: number | null
  /** The offset up to which messages are acknowledged and visible. */
  readonly confirmedOffset: number | null
  /** For a slave: bytes of the master's log that it does not have yet. */
  readonly lagBytes: number | null
  /** For a slave: whether the master counts it as in sync. */
  readonly inSync: boolean | null
  /** For a slave: the state of its replication (`following`, `connecting`, `refused`, …). */
  readonly state: string | null
  /** For a slave: why it does not follow, or its disk problem. For a master: its divergences, or a single copy. */
  readonly problem: string | null
  /** For a slave: the address that it copies from. */
  readonly masterHaAddress: string | null
  /** For a master: number of connected slaves. */
  readonly slaves: number | null
  /** For a master: number of replicas in sync, the master included. */
  readonly inSyncReplicas: number | null
  /**
   * Masters serve reads if brokerPermission allows it, and writes if they accept sends. A slave serves reads while no
   * master of its name answers.
   */
  readonly serves: readonly Served[]
}

/** Combines what brokers report about themselves and about each other. `facts` are keyed by address. */
export function replicaStatuses(
  brokers: readonly BrokerStatus[],
  facts: ReadonlyMap<string, SendFacts> = new Map(),
): ReplicaStatus[] {
  return brokers.map((broker) => {
    const master = brokers.find(
      ({ brokerId, brokerName, clusterName }) =>
        brokerId === 0 && brokerName === broker.brokerName && clusterName === broker.clusterName,
    )
    const isUp = broker.runtime !== null
    const own = facts.get(broker.address)
    const isPermitted = (service: Served): boolean =>
      service === 'write'
        ? sendObstacleOf(broker, own) === null
        : isReadable(Number(own?.config?.get('brokerPermission') ?? 6))
    return {
      clusterName: broker.clusterName,
      brokerName: broker.brokerName,
      brokerId: broker.brokerId,
      address: broker.address,
      ...brokerIdentity(broker, brokers),
      role: isStandby(broker)
        ? 'STANDBY'
        : (textOf(broker, 'brokerRole') ?? (broker.brokerId === 0 ? 'MASTER' : 'SLAVE')),
      isUp,
      offset: numberOf(broker, 'commitLogMaxOffset'),
      confirmedOffset: numberOf(broker, 'confirmedOffset'),
      ...(broker.brokerId === 0 ? asMaster(broker) : asSlave(broker, master ?? null)),
      serves:
        isUp && !isStandby(broker) ? servicesOf(broker, master ?? null).filter(isPermitted) : [],
    }
  })
}

type Part =
  | 'lagBytes'
  | 'inSync'
  | 'state'
  | 'problem'
  | 'masterHaAddress'
  | 'slaves'
  | 'inSyncReplicas'

function asMaster(broker: BrokerStatus): Pick<ReplicaStatus, Part> {
  return {
    lagBytes: null,
    inSync: null,
    state: null,
    problem:
      textOf(broker, 'raftSingleCopy') === 'true'
        ? SINGLE_COPY
        : textOf(broker, 'replicationProblem'),
    masterHaAddress: null,
    slaves: numberOf(broker, 'slaveCount'),
    inSyncReplicas: numberOf(broker, 'inSyncReplicas'),
  }
}

function asSlave(broker: BrokerStatus, master: BrokerStatus | null): Pick<ReplicaStatus, Part> {
  const seen = peerOf(master, broker.brokerId)
  return {
    lagBytes: lagOf(broker, master, seen),
    inSync: seen === null ? null : seen.get('inSync') === 'true',
    state: textOf(broker, 'replicationState'),
    problem: textOf(broker, 'replicationProblem'),
    masterHaAddress: textOf(broker, 'masterHaAddress'),
    slaves: null,
    inSyncReplicas: null,
  }
}

/** Compares the ends of both logs. If the master does not answer, returns the lag that the slave itself knew last. */
function lagOf(
  broker: BrokerStatus,
  master: BrokerStatus | null,
  seen: ReadonlyMap<string, string> | null,
): number | null {
  // The slave's own figure includes what waits in its memory for the disk. An ackOffset of 0 means that none is known.
  const own = Number(seen?.get('ackOffset')) || numberOf(broker, 'commitLogMaxOffset')
  const end = master === null ? null : numberOf(master, 'commitLogMaxOffset')
  if (own !== null && end !== null) return Math.max(0, end - own)
  return numberOf(broker, 'slaveLagBytes')
}

/**
 * Reads what a master tells about a slave, for example `slave_1`: `address=… protocol=… ackOffset=… gap=… inSync=true`.
 * Null when the master tells nothing about its slaves.
 */
function peerOf(master: BrokerStatus | null, brokerId: number): Map<string, string> | null {
  if (master === null || master.runtime === null) return null
  const text = master.runtime.get(`slave_${brokerId}`)
  if (text !== undefined) {
    return new Map(text.split(' ').map((part) => part.split('=', 2) as [string, string]))
  }
  // A master that tells about its slaves, but not about this one, does not count it as in sync.
  return master.runtime.has('slaveCount') ? new Map([['inSync', 'false']]) : null
}

function servicesOf(broker: BrokerStatus, master: BrokerStatus | null): Served[] {
  if (broker.brokerId === 0) return ['write', 'read']
  return master === null || master.runtime === null ? ['read'] : []
}

function textOf({ runtime }: BrokerStatus, key: string): string | null {
  const text = runtime?.get(key)?.trim()
  return text === undefined || text === '' ? null : text
}

function numberOf(broker: BrokerStatus, key: string): number | null {
  const text = textOf(broker, key)
  const value = Number(text ?? Number.NaN)
  return Number.isFinite(value) ? value : null
}
