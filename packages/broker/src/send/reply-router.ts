import { isMalformed } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  ApogeeRequestCode,
  decodeBody,
  type ExtFields,
  encodeBody,
  encodeHeader,
  KVTable,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import {
  type Answer,
  type ClientRequest,
  type Handler,
  handler,
  type RemotingClient,
  refuse,
  success,
} from '@apogee/remoting'
import type { ClientChannel } from '../clients/client-channel.ts'
import type { ProducerChannels } from '../clients/recent-producers.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type OtherMaster, queryOtherMasters } from '../peers/other-masters.ts'
import type { PeerClient } from '../peers/peer-client.ts'

/** The time that the requester has to confirm its reply. */
const PUSH_TIMEOUT_MS = 10_000
/** Below the send timeout of clients, so that the responder learns the outcome even if a master hangs. */
const LOOKUP_TIMEOUT_MS = 2000
/** The NameServers are asked for the masters at most this often, and only while replies need them. */
const REFRESH_MS = 1000

/**
 * Without `pushed`, the request only asks whether the client is connected. `pushed` is the header for the client as a
 * KVTable, because signing would drop its empty fields.
 */
const RelayReplyHeader = { clientId: 'string', pushed: 'string?' } as const

export interface ReplyRouterDeps {
  config: BrokerConfig
  clock: Clock
  client: Pick<RemotingClient, 'invoke'>
  peers: Pick<PeerClient, 'invoke'>
  recentProducers: ProducerChannels
}

/**
 * Pushes a reply to its requester. The reply topic is on every master, but a requester connects only to the masters of
 * its own topics. All masters are asked in parallel, and only one gets the reply, so that it arrives at most once.
 */
export class ReplyRouter {
  private readonly deps: ReplyRouterDeps
  /** The latest list from any NameServer, which also serves while they are all down. */
  private known: readonly OtherMaster[] = []
  private refreshes: Promise<readonly OtherMaster[]>[] = []
  private refreshedMs = Number.NEGATIVE_INFINITY

  constructor(deps: ReplyRouterDeps) {
    this.deps = deps
  }

  /** Resolves to null when the requester has the reply, and otherwise to the remark for the responder. */
  async push(clientId: string, fields: ExtFields, body: Buffer): Promise<string | null> {
    const channel = this.deps.recentProducers.findChannel(clientId)
    if (channel !== undefined) return (await pushTo(channel, fields, body)).remark ?? null
    const master = await this.findMaster(clientId)
    if (master === null) return notFound(clientId)
    const pushed = encodeBody(KVTable, { table: fields }).toString()
    const relayed = { fields: encodeHeader(RelayReplyHeader, { clientId, pushed }), body }
    return (await this.ask(master, relayed, PUSH_TIMEOUT_MS)) ? null : pushFailed(clientId)
  }

  /** RELAY_REPLY serves only this broker's own clients, so a reply cannot loop. */
  handler(): Handler {
    return handler({
      code: ApogeeRequestCode.RELAY_REPLY,
      lane: 'ack',
      access: 'super',
      header: RelayReplyHeader,
      handle: ({ body, header: { clientId, pushed } }) => {
        const channel = this.deps.recentProducers.findChannel(clientId)
        if (channel === undefined) return refuse(ResponseCode.QUERY_NOT_FOUND, notFound(clientId))
        if (pushed === null) return success()
        const fields = decodeBody(KVTable, Buffer.from(pushed))
        if (!isMalformed(fields)) return pushTo(channel, fields.table, body)
        return refuse(ResponseCode.INVALID_PARAMETER, `[${fields.code}] ${fields.detail}`)
      },
    })
  }

  /** Resolves as soon as one master has the client, so that a dead or hung server delays no reply. */
  private findMaster(clientId: string): Promise<OtherMaster | null> {
    const { promise, resolve } = Promise.withResolvers<OtherMaster | null>()
    const request = { fields: encodeHeader(RelayReplyHeader, { clientId }) }
    const asked = new Set<string>()
    const askOnce = async (master: OtherMaster): Promise<void> => {
      const key = `${master.brokerName} ${master.address}`
      if (asked.has(key)) return
      asked.add(key)
      if (await this.ask(master, request, LOOKUP_TIMEOUT_MS)) resolve(master)
    }
    const lists = [Promise.resolve(this.known), ...this.refresh()]
    const searches = lists.map(async (list) => Promise.all((await list).map(askOnce)))
    void Promise.all(searches).then(() => resolve(null))
    return promise
  }

  private refresh(): Promise<readonly OtherMaster[]>[] {
    const { client, clock, config } = this.deps
    if (clock.monotonicMs() - this.refreshedMs < REFRESH_MS) return this.refreshes
    this.refreshedMs = clock.monotonicMs()
    this.refreshes = config.nameServers.map(async (nameServer) => {
      const masters = (await queryOtherMasters(client, nameServer, config, LOOKUP_TIMEOUT_MS)) ?? []
      // A NameServer that has just started lists no brokers yet.
      if (masters.length > 0) this.known = masters
      return masters
    })
    return this.refreshes
  }

  /** Resolves to false also if the master is unreachable, or does not support the request. */
  private ask(
    { address, brokerName }: OtherMaster,
    content: Omit<ClientRequest, 'code'>,
    timeoutMs: number,
  ): Promise<boolean> {
    const { config, peers } = this.deps
    const addressee = { clusterName: config.values.brokerClusterName, brokerName }
    const request = { ...content, code: ApogeeRequestCode.RELAY_REPLY }
    return peers.invoke(address, addressee, request, timeoutMs).then(
      ({ code }) => code === ResponseCode.SUCCESS,
      () => false,
    )
  }
}

function pushTo(
  { clientId, connection }: ClientChannel,
  fields: ExtFields,
  body: Buffer,
): Promise<Answer> {
  const code = RequestCode.PUSH_REPLY_MESSAGE_TO_CLIENT
  return new Promise((resolve) => {
    connection.request(code, fields, body, PUSH_TIMEOUT_MS, (_error, response) => {
      const isTaken = response?.code === ResponseCode.SUCCESS
      resolve(isTaken ? success() : refuse(ResponseCode.SYSTEM_ERROR, pushFailed(clientId)))
    })
  })
}

function notFound(clientId: string): string {
  return `push reply message fail, channel of <${clientId}> not found.`
}

function pushFailed(clientId: string): string {
  return `push reply message to ${clientId} fail.`
}
