import { ApogeeError, isMalformed } from '@apogee/base'
import {
  decodeClaim,
  parsePropertiesText,
  RequestCode,
  ResponseCode,
  type StoreClaim,
} from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'

/** The answer of a broker to the question who it is. */
export interface PeerIdentity {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerId: number
  readonly claim: StoreClaim
  /** mappedFileSizeCommitLog; null when the broker does not tell it. */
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
): Promise<PeerIdentity> {
  const request = { code: RequestCode.GET_BROKER_CONFIG }
  const { body, code, fields, remark } = await client.invoke(address, request, timeoutMs)
  const config = code === ResponseCode.SUCCESS ? parsePropertiesText(body) : null
  const value = (key: string): string | undefined =>
    config === null || isMalformed(config) ? undefined : config.get(key)
  const clusterName = value('brokerClusterName')
  const brokerName = value('brokerName')
  if (clusterName === undefined || brokerName === undefined) {
    const message = `${address} does not tell which broker it is: answer ${code} ${remark ?? ''}`
    throw new ApogeeError('BROKER_IDENTITY_UNKNOWN', message)
  }
  const fileSize = value('mappedFileSizeCommitLog')
  return {
    clusterName,
    brokerName,
    brokerId: Number(value('brokerId')),
    claim: decodeClaim(fields),
    fileSize: fileSize === undefined ? null : Number(fileSize),
  }
}
