// Requests to other servers whose answer is a JSON body.

import { isMalformed } from '@apogee/base'
import { type Clock, within } from '@apogee/env'
import {
  type BodyCodec,
  ClusterInfo,
  decodeBody,
  encodeHeader,
  GetBrokerMemberGroupRequestHeader,
  GetBrokerMemberGroupResponseBody,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { ClientRequest, RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'

type Client = Pick<RemotingClient, 'invoke'>

/** NameServers before RocketMQ 5 never answer GET_BROKER_MEMBER_GROUP, so a fallback request follows after this time. */
const MEMBERS_FALLBACK_MS = 200

/** Returns the decoded body of a response; null when the request has failed or the body is malformed. */
export function bodyOf<T>(response: { code: number; body: Buffer }, codec: BodyCodec<T>): T | null {
  if (response.code !== ResponseCode.SUCCESS) return null
  const body = decodeBody(codec, response.body)
  return isMalformed(body) ? null : body
}

/** Resolves to null when there is no valid answer. The caller goes on without this server. */
export async function query<T>(
  client: Client,
  address: string,
  request: ClientRequest,
  codec: BodyCodec<T>,
  timeoutMs: number,
): Promise<T | null> {
  const response = await client.invoke(address, request, timeoutMs).catch(() => null)
  return response && bodyOf(response, codec)
}

/** Asks a NameServer for the brokers that have this broker's name. Resolves to null when there is no valid answer. */
export async function queryMembers(
  { client, clock }: { client: Client; clock: Clock },
  nameServer: string,
  config: BrokerConfig,
  timeoutMs: number,
  extraFields: Iterable<readonly [string, string]> = [],
): Promise<GetBrokerMemberGroupResponseBody | null> {
  const { brokerClusterName: clusterName, brokerName } = config.values
  const header = encodeHeader(GetBrokerMemberGroupRequestHeader, { clusterName, brokerName })
  const fields = new Map([...header, ...extraFields])
  const request = { code: RequestCode.GET_BROKER_MEMBER_GROUP, fields }
  const group = query(client, nameServer, request, GetBrokerMemberGroupResponseBody, timeoutMs)
  const early = await within(clock, MEMBERS_FALLBACK_MS, group, undefined)
  if (early !== undefined) return early
  // A slow Apogee NameServer responds in order, so its more detailed response still wins.
  const listed = queryListedMembers(client, nameServer, config, timeoutMs)
  return await Promise.race([group, listed.then((body) => body ?? group)])
}

/** Like `queryMembers`, but reads the list of all brokers, which every NameServer serves to anybody. */
export async function queryListedMembers(
  client: Client,
  nameServer: string,
  { values: { brokerClusterName: cluster, brokerName } }: BrokerConfig,
  timeoutMs: number,
): Promise<GetBrokerMemberGroupResponseBody | null> {
  const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO }
  const info = await query(client, nameServer, request, ClusterInfo, timeoutMs)
  if (info === null) return null
  const brokerAddrs = info.brokerAddrTable.get(brokerName)?.brokerAddrs ?? new Map<number, string>()
  return {
    brokerMemberGroup: { cluster, brokerName, brokerAddrs, refusedAddrs: null, conflicts: null },
  }
}
