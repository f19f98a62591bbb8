import { ResponseCode } from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { HaServices } from './ha-services.ts'

/** The refusal of a broker that takes no messages at the moment. */
export interface ReplicaShortage {
  readonly code: number
  readonly remark: string
}

/**
 * Returns why a SYNC_MASTER takes no messages at the moment: fewer than minInSyncReplicas are in sync, or the broker cannot
 * prove that it leads its Raft group. Returns null when it may take messages.
 *
 * In a Raft group, another broker probably takes messages: after SERVICE_NOT_AVAILABLE, clients look for it. Java:
 * PutMessageStatus.IN_SYNC_REPLICAS_NOT_ENOUGH, which clients get as SYSTEM_ERROR.
 */
export function replicaShortage(
  { values }: BrokerConfig,
  ha: HaServices,
  isSend = false,
): ReplicaShortage | null {
  if (ha.raft !== null) {
    const remark = ha.raft.node.refusal(isSend)
    if (remark !== null) return { code: ResponseCode.SERVICE_NOT_AVAILABLE, remark }
    if (values.minInSyncReplicas <= 1) return null
    return shortageOf(ha.raft.node.admission.witnesses.reducedCopies, values.minInSyncReplicas)
  }
  const { master } = ha
  const { brokerRole, minInSyncReplicas } = values
  if (minInSyncReplicas <= 1 || master === null || brokerRole !== 'SYNC_MASTER') return null
  return shortageOf(master.inSyncReplicas, minInSyncReplicas)
}

function shortageOf(inSyncReplicas: number, minInSyncReplicas: number): ReplicaShortage | null {
  if (inSyncReplicas >= minInSyncReplicas) return null
  const remark = `in-sync replicas not enough: ${inSyncReplicas} of minInSyncReplicas=${minInSyncReplicas}`
  return { code: ResponseCode.SYSTEM_ERROR, remark }
}
