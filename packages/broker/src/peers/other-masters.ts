import { isMalformed } from '@apogee/base'
import { ClusterInfo, decodeBody, RequestCode, ResponseCode } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'

/** No known cluster has more masters. */
const MASTERS_MAX = 256

export interface OtherMaster {
  readonly brokerName: string
  readonly address: string
}

/** Asks a NameServer for the other masters of this broker's cluster. Resolves to null without a valid response. */
export async function queryOtherMasters(
  client: Pick<RemotingClient, 'invoke'>,
  nameServer: string,
  { values }: BrokerConfig,
  timeoutMs: number,
): Promise<OtherMaster[] | null> {
  const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO, fields: new Map() }
  const response = await client.invoke(nameServer, request, timeoutMs).catch(() => null)
  if (response?.code !== ResponseCode.SUCCESS) return null
  const info = decodeBody(ClusterInfo, response.body, { valuesMax: 1_000_000 })
  if (isMalformed(info)) return null
  const names = info.clusterAddrTable.get(values.brokerClusterName) ?? []
  return names
    .filter((name) => name !== values.brokerName)
    .flatMap((brokerName) => {
      const address = info.brokerAddrTable.get(brokerName)?.brokerAddrs.get(0)
      return address === undefined ? [] : [{ brokerName, address }]
    })
    .slice(0, MASTERS_MAX)
}
