// Requests to other servers whose answer is a JSON body.

import { isMalformed } from '@apogee/base'
import {
  type BodyCodec,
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

/**
 * Asks a NameServer for the brokers that have this broker's name. Resolves to null when there is no valid answer, as with
 * NameServers before RocketMQ 5, which do not know the request.
 */
export function queryMembers(
  client: Client,
  nameServer: string,
  { values }: BrokerConfig,
  timeoutMs: number,
  extraFields: Iterable<readonly [string, string]> = [],
): Promise<GetBrokerMemberGroupResponseBody | null> {
  const { brokerClusterName: clusterName, brokerName } = values
  const header = encodeHeader(GetBrokerMemberGroupRequestHeader, { clusterName, brokerName })
  const fields = new Map([...header, ...extraFields])
  const request = { code: RequestCode.GET_BROKER_MEMBER_GROUP, fields }
  return query(client, nameServer, request, GetBrokerMemberGroupResponseBody, timeoutMs)
}
