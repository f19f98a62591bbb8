import { isMalformed } from '@apogee/base'
import {
  ACL_BODY_LIMITS,
  AccessStatus,
  AclInfo,
  ApogeeRequestCode,
  type BodyCodec,
  decodeBody,
  encodeBody,
  RequestCode,
  UserInfo,
} from '@apogee/protocol'
import type { RemotingClient, Response, SigningCredentials } from '@apogee/remoting'
import type { BrokerConfigValues } from '../../config/config-table.ts'
import { credentialsFor, SECURED, signedClient } from '../../testing/secured.ts'
import {
  type BrokerNode,
  brokerHost,
  type ServerOptions,
  ServerWorld,
} from '../../testing/server-world.ts'

type Values = Partial<BrokerConfigValues>
type Signing = string | SigningCredentials

/** Servers with access control, and clients that administer their users. */
export class UserWorld extends ServerWorld {
  private readonly clients = new Map<string, RemotingClient>()

  constructor(seed: number, options: ServerOptions = {}) {
    super(seed, {
      namesrv: SECURED,
      values: { ...SECURED, haAllowedPeers: '10.0.0.0/16' },
      ...options,
    })
  }

  /** Starts the NameServers, and a broker for each of `values`. By default each broker has a name of its own. */
  async start(...values: Values[]): Promise<BrokerNode[]> {
    await this.startNameServers()
    const nodes = values.map((own, i) =>
      this.node(brokerHost(i + 1), { brokerName: `b${i}`, ...own }),
    )
    for (const node of nodes) await node.start()
    await this.pass(100)
    return nodes
  }

  override nodeStarts({ address }: BrokerNode): void {
    for (const client of this.clients.values()) client.peek(address)?.abort('restarted')
  }

  ask(
    address: string,
    code: number,
    fields: Record<string, string> = {},
    body: Buffer = Buffer.alloc(0),
    as: Signing = 'admin',
  ): Promise<Response> {
    const key = JSON.stringify(as)
    const client =
      this.clients.get(key) ?? signedClient(this, `10.0.8.${this.clients.size + 1}`, as)
    this.clients.set(key, client)
    const request = { code, fields: new Map(Object.entries(fields)), body }
    return this.settle(client.invoke(address, request, 10_000))
  }

  /** Creates a user with the password of `credentialsFor`. */
  create(
    address: string,
    name: string,
    info: Partial<UserInfo> = {},
    as?: Signing,
  ): Promise<Response> {
    const body = userBody({ password: credentialsFor(name).secretKey, ...info })
    return this.ask(address, RequestCode.AUTH_CREATE_USER, { username: name }, body, as)
  }

  update(address: string, name: string, info: Partial<UserInfo>, as?: Signing): Promise<Response> {
    return this.ask(address, RequestCode.AUTH_UPDATE_USER, { username: name }, userBody(info), as)
  }

  delete(address: string, name: string, as?: Signing): Promise<Response> {
    return this.ask(address, RequestCode.AUTH_DELETE_USER, { username: name }, undefined, as)
  }

  /** Each grant is written like `Topic:orders=Pub,Sub`. */
  grant(address: string, name: string, grants: readonly string[], as?: Signing): Promise<Response> {
    const entries = grants.map((grant) => {
      const [resource = '', actions = ''] = grant.split('=')
      return { resource, actions: actions.split(','), sourceIps: [], decision: 'Allow' }
    })
    const subject = `User:${name}`
    const body = encodeBody(AclInfo, { subject, policies: [{ policyType: null, entries }] })
    return this.ask(address, RequestCode.AUTH_CREATE_ACL, { subject }, body, as)
  }

  /** Returns for each server the response code of a request that needs only a valid signature. */
  async signIn(addresses: readonly string[], as: Signing): Promise<number[]> {
    const codes: number[] = []
    const fields = { resource: 'Topic:t', actions: 'Pub' }
    for (const address of addresses) {
      codes.push(
        (await this.ask(address, ApogeeRequestCode.EXPLAIN_ACCESS, fields, undefined, as)).code,
      )
    }
    return codes
  }

  async status(address: string, as: Signing = 'admin'): Promise<AccessStatus> {
    return bodyOf(
      await this.ask(address, ApogeeRequestCode.GET_ACCESS_STATUS, {}, undefined, as),
      AccessStatus,
    )
  }
}

export function bodyOf<T>({ body, code, remark }: Response, codec: BodyCodec<T>): T {
  const value = decodeBody(codec, body, ACL_BODY_LIMITS)
  if (isMalformed(value)) throw new Error(`code ${code}: ${remark ?? value.detail}`)
  return value
}

function userBody(info: Partial<UserInfo>): Buffer {
  const unchanged = { username: null, password: null, userType: null, userStatus: null }
  return encodeBody(UserInfo, { ...unchanged, ...info })
}
