// Asks an Apogee broker for its role and the state of its replicas.
import { type Keys, RawClient } from './raw-client.ts'

const HA_STATUS = 907

/** The answer of a master to GET_BROKER_HA_STATUS (907). */
export interface HaStatus {
  master: boolean
  masterCommitLogMaxOffset: number
  inSyncSlaveNums: number
  haConnectionInfo: { addr: string; slaveAckOffset: number; diff: number; inSync: boolean }[]
}

export async function haStatus(address: string, keys?: Keys): Promise<HaStatus> {
  const client = await RawClient.connect(address)
  client.keys = keys ?? null
  try {
    const answer = await client.request(HA_STATUS, {})
    if (answer.code !== 0) throw new Error(`HA status: ${answer.code} ${answer.remark}`)
    return JSON.parse(answer.body.toString()) as HaStatus
  } finally {
    client.close()
  }
}
