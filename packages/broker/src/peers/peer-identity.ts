import { ApogeeError, isMalformed } from '@apogee/base'
import {
  decodeClaim,
  parsePropertiesText,
  RequestCode,
  ResponseCode,
  type StoreClaim,
} from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'

/** Marks a request of a replica that only fetches copies of records. A master answers it during tail recovery, too. */
export const FOR_COPIES_FIELD = 'forCopies'

/** The answer of a broker to the question who it is. Facts that its configuration lacks are null. */
export interface PeerIdentity {
  readonly clusterName: string | null
  readonly brokerName: string | null
  readonly brokerId: number | null
  readonly claim: StoreClaim
  /** mappedFileSizeCommitLog. */
  readonly fileSize: number | null
}

/**
 * Asks a broker who it is, with GET_BROKER_CONFIG (26), which Apache's broker and every version of Apogee answer. Rejects
 * with the codes of RemotingClient.invoke, or with BROKER_IDENTITY_UNKNOWN.
 */
export async function askIdentity(
  client: Pick<RemotingClient, 'invoke'>,
  address: string,
  timeoutMs: number,
  isForCopies = false,
): Promise<PeerIdentity> {
  const marks = new Map(isForCopies ? [[FOR_COPIES_FIELD, 'true']] : [])
  const request = { code: RequestCode.GET_BROKER_CONFIG, fields: marks }
  const { body, code, fields, remark } = await client.invoke(address, request, timeoutMs)
  const config = code === ResponseCode.SUCCESS ? parsePropertiesText(body) : null
  if (config === null || isMalformed(config)) {
    const message = `${address} did not report its identity: response ${code} ${remark ?? ''}`
    throw new ApogeeError('BROKER_IDENTITY_UNKNOWN', message)
  }
  const numberOf = (key: string): number | null =>
    config.has(key) ? Number(config.get(key)) : null
  return {
    clusterName: config.get('brokerClusterName') ?? null,
    brokerName: config.get('brokerName') ?? null,
    brokerId: numberOf('brokerId'),
    claim: decodeClaim(fields),
    fileSize: numberOf('mappedFileSizeCommitLog'),
  }
}
