import { ApogeeError, isMalformed, silentLogger } from '@apogee/base'
import { type Clock, type ConnectOptions, type Env, inSlices } from '@apogee/env'
import {
  type BodyCodec,
  type ClusterAddresses,
  ClusterInfo,
  decodeBody,
  decodeBodySteps,
  decodeHeader,
  type ExtFields,
  encodeHeader,
  type HeaderInput,
  type HeaderOf,
  type HeaderTable,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import {
  type ClientRequest,
  NameServerFailover,
  RemotingClient,
  RemotingError,
  type Response,
  Signer,
  type SigningCredentials,
} from '@apogee/remoting'
import { AdminError, AdminErrorCode, problemOf } from '../admin-error.ts'
import { type AnsweringBroker, answeringBroker } from './broker-addresses.ts'
import type { AdminConnections } from './connections.ts'
import { Detours } from './detours.ts'
import { answerError, requestError } from './error-mapping.ts'
import { HangWatch, PROBE } from './hang-watch.ts'
import { OperationScope } from './operation-scope.ts'
import { ProxyRefusal } from './proxy-refusal.ts'

export interface AdminTransportOptions {
  /** NameServers, "host:port" each. */
  readonly namesrvAddrs: readonly string[]
  /** Time for one request, including the time to connect. Default 5,000, and more for requests that take long. */
  readonly timeoutMs?: number
  /** Signs a request: returns the fields to add to its own (ACL 1 and 2: AccessKey, Signature, SecurityToken). */
  readonly sign?: (request: ClientRequest) => ExtFields
  readonly tls?: NonNullable<ConnectOptions['tls']>
}

/** A request and the table of its header, from which the type of `values` follows. */
export interface AdminRequest<T extends HeaderTable> {
  readonly code: number
  readonly header: T
  readonly values: HeaderInput<T>
  readonly body?: Buffer
  readonly timeoutMs?: number
}

const DEFAULT_TIMEOUT_MS = 5_000
/** A broker saves a whole table before it acknowledges these requests, which takes seconds with 100,000 rows. */
const TABLE_CHANGES: ReadonlySet<number> = new Set([
  RequestCode.UPDATE_AND_CREATE_TOPIC,
  RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
  RequestCode.DELETE_TOPIC_IN_BROKER,
  RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
  RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
  RequestCode.DELETE_SUBSCRIPTIONGROUP,
])
const TABLE_CHANGE_TIMEOUT_MS = 30_000
/** Time for each request of the search for a detour, which delays the error of a broker that is down. */
const DETOUR_TIMEOUT_MS = 1_000
/** The limits of a `sparing` transport. A hung NameServer and a hung broker together take less than 3 s. */
const SPARING_MS = { server: 1_400, redundantNamesrv: 700, client: 2_000, probe: 30_000 }
const HUNG = new ApogeeError(RemotingError.TIMEOUT, 'the server did not answer a probe')

type Send = (signed: ClientRequest) => Promise<Response>

/**
 * Sends administration requests to NameServers and brokers by address. The NameServer that answered last is asked until it
 * fails, then the next one of the list. Errors are AdminErrors.
 */
export class AdminTransport {
  readonly clock: Clock
  readonly namesrvAddrs: readonly string[]
  readonly timeoutMs: number
  readonly usesTls: boolean
  /** @internal */
  scope: OperationScope | null = null
  private watch: HangWatch | null = null
  /** Whether the user has set `timeoutMs`. It then counts for requests with a time limit of their own, too. */
  private readonly isLimitGiven: boolean
  private tableChangeTimeoutMs: number
  private readonly env: Pick<Env, 'clock' | 'net'>
  private readonly connections: AdminConnections
  private readonly options: AdminTransportOptions
  private readonly detours: Detours
  private readonly failover: NameServerFailover

  constructor(
    options: AdminTransportOptions,
    env: Pick<Env, 'clock' | 'net'>,
    connections?: AdminConnections,
  ) {
    this.env = env
    this.clock = env.clock
    this.namesrvAddrs = options.namesrvAddrs
    this.failover = new NameServerFailover(env.clock)
    this.timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS
    this.isLimitGiven = options.timeoutMs !== undefined && connections === undefined
    this.tableChangeTimeoutMs = options.timeoutMs ?? TABLE_CHANGE_TIMEOUT_MS
    this.options = options
    this.usesTls = options.tls !== undefined
    const tls = options.tls === undefined ? {} : { tls: options.tls }
    this.connections = connections ?? new RemotingClient(tls, { env, log: silentLogger })
    this.detours = new Detours({
      clock: env.clock,
      addresses: () => this.brokerAddresses(DETOUR_TIMEOUT_MS),
      identify: (address) => this.identify(address, DETOUR_TIMEOUT_MS),
    })
  }

  /**
   * Sends a request and resolves to the answer, whatever its code. Rejects with ADMIN_BROKER_UNREACHABLE (no connection, no
   * answer in time), ADMIN_BUSY (too many of our requests are waiting) or ADMIN_ANSWER_INVALID. When no connection to a
   * broker can be made, the request goes to another address of that broker, if there is one that works.
   */
  async invoke(
    address: string,
    request: ClientRequest,
    timeoutMs: number = this.timeoutMs,
  ): Promise<Response> {
    // The broker forwards this request to a client, so a timeout says nothing about the broker.
    const isForClient = request.code === RequestCode.GET_CONSUMER_RUNNING_INFO
    const limitMs = isForClient && this.watch !== null ? SPARING_MS.client : timeoutMs
    try {
      return await this.unlessHung(address, request, (one) => this.send(address, one, limitMs))
    } catch (error) {
      if (!isForClient && !this.namesrvAddrs.includes(address))
        this.scope?.add(problemOf(address, error))
      throw error
    }
  }

  private async unlessHung(address: string, request: ClientRequest, send: Send): Promise<Response> {
    if (this.watch === null) return await send(this.withSignature(request))
    if (this.watch.isHung(address)) throw requestError(HUNG, address, PROBE.code)
    const probe = () => this.send(address, this.withSignature(PROBE), SPARING_MS.probe)
    const isRedundant = this.namesrvAddrs.length > 1 && this.namesrvAddrs.includes(address)
    const limitMs = isRedundant ? SPARING_MS.redundantNamesrv : SPARING_MS.server
    const answer = await this.watch.race(address, send(this.withSignature(request)), probe, limitMs)
    if (answer === null) throw requestError(HUNG, address, request.code)
    return answer
  }

  private async send(
    address: string,
    request: ClientRequest,
    timeoutMs: number,
  ): Promise<Response> {
    try {
      return await this.connections.invoke(this.detours.of(address), request, timeoutMs)
    } catch (error) {
      // Only a request that was never sent may be sent again.
      const isUnsent = error instanceof ApogeeError && error.code === RemotingError.CONNECT_FAILED
      const mayDetour = isUnsent && !this.namesrvAddrs.includes(address)
      const detour = mayDetour ? await this.detours.find(address) : null
      if (detour !== null) return await this.invokeAt(detour, request, timeoutMs)
      throw requestError(error, address, request.code)
    }
  }

  /** Sends a signed request to exactly this address. */
  private async invokeAt(
    address: string,
    request: ClientRequest,
    timeoutMs: number,
  ): Promise<Response> {
    try {
      return await this.connections.invoke(address, request, timeoutMs)
    } catch (error) {
      throw requestError(error, address, request.code)
    }
  }

  /** Asks the server at exactly this address which broker it is. Rejects like `call`. */
  async identify(address: string, timeoutMs: number): Promise<AnsweringBroker> {
    const send: Send = (request) => this.invokeAt(address, request, timeoutMs)
    const response = await this.unlessHung(address, { code: RequestCode.GET_BROKER_CONFIG }, send)
    if (response.code !== ResponseCode.SUCCESS) throw answerError(response, address)
    return answeringBroker(response)
  }

  /** Returns all addresses of all brokers; null when the NameServer does not tell them. Rejects like `askNamesrv`. */
  async brokerAddresses(timeoutMs: number = this.timeoutMs): Promise<ClusterAddresses | null> {
    const code = RequestCode.GET_BROKER_CLUSTER_INFO
    const header = { withAddresses: 'boolean?' } as const
    const request = { code, header, values: { withAddresses: true }, timeoutMs }
    return (await this.askNamesrvBody(request, ClusterInfo)).addresses ?? null
  }

  /** Like `invoke`, but an answer other than SUCCESS rejects with the AdminError for its code. */
  async call<T extends HeaderTable>(address: string, request: AdminRequest<T>): Promise<Response> {
    const response = await this.invoke(address, frameOf(request), this.limitOf(request))
    if (response.code !== ResponseCode.SUCCESS) throw answerError(response, address)
    return response
  }

  /** Like `call`, but accepts exactly the response codes that are keys of `good`. */
  async callFor<T extends HeaderTable>(
    address: string,
    request: AdminRequest<T>,
    good: Readonly<Record<number, unknown>>,
  ): Promise<Response> {
    const response = await this.invoke(address, frameOf(request), this.limitOf(request))
    if (!Object.hasOwn(good, response.code)) throw answerError(response, address)
    return response
  }

  /** Like `call`, for an answer with a JSON body, decoded by `codec`. A missing body is decoded like an empty object. */
  async callBody<T extends HeaderTable, B>(
    address: string,
    request: AdminRequest<T>,
    codec: BodyCodec<B>,
  ): Promise<B> {
    const { body } = await this.call(address, request)
    return await this.decode(codec, body, address)
  }

  /** @internal Like `bodyOf`, in time slices, because the process may have other work. */
  async decode<B>(codec: BodyCodec<B>, body: Uint8Array, address: string): Promise<B> {
    const steps = decodeBodySteps(codec, body.length === 0 ? EMPTY_OBJECT : body, BODY_LIMITS)
    const value = await inSlices(this.clock, steps)
    if (!isMalformed(value)) return value
    throw invalidAnswer(address, `${value.code}: ${value.detail}`)
  }

  /** Returns an address for each NameServer. One name in the list may stand for several of them. */
  allNamesrvs(addresses: readonly string[] = this.namesrvAddrs): Promise<string[]> {
    return this.connections.expand(addresses)
  }

  /**
   * Sends a request to the NameServers with failover. All attempts share the timeout of the request. Rejects with
   * ADMIN_NAMESRV_UNREACHABLE when none can be reached, otherwise like `call`.
   */
  async askNamesrv<T extends HeaderTable>(request: AdminRequest<T>): Promise<Response> {
    if (this.namesrvAddrs.length === 0) {
      const hint = 'specify one with -n host:port'
      throw new AdminError(AdminErrorCode.NAMESRV_UNREACHABLE, 'no NameServer address is set', {
        hint,
      })
    }
    const frame = frameOf(request)
    const { address, response } = await this.failover.ask(
      this.namesrvAddrs,
      this.limitOf(request),
      {
        send: async (to, shareMs) => unlessUnavailable(await this.invoke(to, frame, shareMs), to),
        isFatal: (error) => !isUnavailable(error),
        allFailed: (errors) => {
          const last = errors.at(-1) as AdminError
          // The last NameServer was reached but is busy: the caller may try again.
          return last.code === AdminErrorCode.BUSY ? last : this.noNamesrv(last)
        },
      },
    )
    if (response.code === ResponseCode.SUCCESS) return response
    const error = answerError(response, address)
    const isUnknown =
      error.code === AdminErrorCode.NOT_SUPPORTED && !(error instanceof ProxyRefusal)
    throw isUnknown ? maybeNoNamesrv(error) : error
  }

  async askNamesrvBody<T extends HeaderTable, B>(
    request: AdminRequest<T>,
    codec: BodyCodec<B>,
  ): Promise<B> {
    const { body } = await this.askNamesrv(request)
    return await this.decode(codec, body, this.failover.current)
  }

  /**
   * Returns a transport with the same connections, for work that asks every server several times. Each server must answer
   * within `timeoutMs`. A hung server is detected within 2 s, and further requests to it fail at once until it responds.
   * Closing this transport does not close the connections.
   */
  sparing(timeoutMs: number): AdminTransport {
    return this.derived({ timeoutMs }, this.watch ?? new HangWatch(this.clock))
  }

  /** @internal Undoes `sparing`: each request is sent, and has its whole timeout. */
  patient(): AdminTransport {
    return this.watch === null ? this : this.derived({}, null)
  }

  /** @internal Returns a view of this transport that records missed brokers in a new, nested scope. */
  scoped(): AdminTransport & { readonly scope: OperationScope } {
    const scope = new OperationScope(this.scope)
    return Object.assign(Object.create(this) as AdminTransport, { scope })
  }

  /**
   * Returns a transport with the same connections that signs as another user, and adds the fields of `added` to each
   * request. Closing either closes both.
   */
  signingWith(credentials: SigningCredentials, added: ExtFields = new Map()): AdminTransport {
    const signer = new Signer(credentials)
    const sign = ({ body, fields }: ClientRequest): ExtFields =>
      new Map([...added, ...signer.sign(new Map([...(fields ?? []), ...added]), body ?? null)])
    return this.derived({ sign }, this.watch)
  }

  /** @internal Returns a transport with the same connections and credentials for the NameServers of another site. */
  forNameServers(namesrvAddrs: readonly string[]): AdminTransport {
    return this.derived({ namesrvAddrs }, this.watch)
  }

  /** Returns a transport with the same options that opens its own connections. The caller must close it. */
  withNewConnections(): AdminTransport {
    return new AdminTransport(this.options, this.env)
  }

  close(): Promise<void> {
    return this.watch === null ? this.connections.close() : Promise.resolve()
  }

  private derived(added: Partial<AdminTransportOptions>, watch: HangWatch | null): AdminTransport {
    const transport = new AdminTransport({ ...this.options, ...added }, this.env, this.connections)
    transport.scope = this.scope
    transport.watch = watch
    transport.tableChangeTimeoutMs = this.tableChangeTimeoutMs
    return transport
  }

  private limitOf({ code, timeoutMs }: Pick<AdminRequest<never>, 'code' | 'timeoutMs'>): number {
    if (this.isLimitGiven) return this.timeoutMs
    if (timeoutMs !== undefined) return timeoutMs
    return TABLE_CHANGES.has(code) ? this.tableChangeTimeoutMs : this.timeoutMs
  }

  private withSignature(request: ClientRequest): ClientRequest {
    if (this.options.sign === undefined) return request
    const fields = new Map([...(request.fields ?? []), ...this.options.sign(request)])
    return { ...request, fields }
  }

  private noNamesrv(cause: AdminError): AdminError {
    const { length } = this.namesrvAddrs
    const message =
      length === 1
        ? `the NameServer ${cause.message}`
        : `none of the ${length} NameServers responded; last error: ${cause.message}`
    const hint =
      cause.hint ?? 'start one on this machine with `apogee start`, or specify another with -n'
    const details = { cause, retriable: true, hint }
    return new AdminError(AdminErrorCode.NAMESRV_UNREACHABLE, message, details)
  }
}

function isUnavailable(error: unknown): boolean {
  const { code } = error as AdminError
  return code === AdminErrorCode.BROKER_UNREACHABLE || code === AdminErrorCode.BUSY
}

/** Throws the response of a busy or stopping server as an error, so that the last attempt determines the error code. */
function unlessUnavailable(response: Response, address: string): Response {
  const error = response.code === ResponseCode.SUCCESS ? null : answerError(response, address)
  if (error !== null && isUnavailable(error)) throw error
  return response
}

/** Adds a hint to the answer of a server that does not know a request to NameServers: it may be a broker. */
function maybeNoNamesrv({ code, message, responseCode, address }: AdminError): AdminError {
  const hint = `-n requires a NameServer address, and ${address} may be a broker`
  return new AdminError(code, message, {
    hint,
    ...(responseCode === null ? {} : { responseCode }),
    ...(address === null ? {} : { address }),
  })
}

function frameOf<T extends HeaderTable>(request: AdminRequest<T>): ClientRequest {
  const { code, body } = request
  const fields = encodeHeader(request.header, request.values)
  return body === undefined ? { code, fields } : { code, fields, body }
}

const EMPTY_OBJECT = Buffer.from('{}')
/** More than a full frame of any table has. */
const BODY_LIMITS = { valuesMax: 5_000_000 } as const

/** Decodes the body of an answer. Throws ADMIN_ANSWER_INVALID. */
export function bodyOf<B>(
  codec: BodyCodec<B>,
  body: Uint8Array,
  address: string,
  limits: Parameters<typeof decodeBody>[2] = BODY_LIMITS,
): B {
  const value = decodeBody(codec, body.length === 0 ? EMPTY_OBJECT : body, limits)
  if (!isMalformed(value)) return value
  throw invalidAnswer(address, `${value.code}: ${value.detail}`)
}

/** Decodes the header of an answer. Throws ADMIN_ANSWER_INVALID. */
export function headerOf<T extends HeaderTable>(
  table: T,
  response: Response,
  address: string,
): HeaderOf<T> {
  const header = decodeHeader(table, response.fields)
  if (!isMalformed(header)) return header
  throw invalidAnswer(address, `${header.code}: ${header.detail}`)
}

export function invalidAnswer(address: string, detail: string): AdminError {
  const message = `${address} returned a malformed response: ${detail}`
  return new AdminError(AdminErrorCode.ANSWER_INVALID, message, { address })
}
