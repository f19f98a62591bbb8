import { ApogeeError, LimitedLog, type Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  type ClientRequest,
  type Connection,
  type RemotingClient,
  RemotingError,
  type Response,
  WRONG_PEER,
} from '@apogee/remoting'
import {
  type Addressee,
  address as addressed,
  IDENTITY_WRONG,
  isMisdirected,
  mismatch,
} from './addressee.ts'
import { askIdentity, type PeerIdentity } from './peer-identity.ts'

/** Timeout of a check that no request waits for. */
const CHECK_TIMEOUT_MS = 3000

export interface PeerClientDeps {
  client: Pick<RemotingClient, 'connection' | 'invoke'>
  clock: Clock
  log: Logger
  /** See FOR_COPIES_FIELD. */
  isForCopies?: boolean
}

/**
 * Sends the requests of this broker to other brokers, and only to those for which they are meant. An address says nothing
 * about that: another broker can have it after each reconnect.
 *
 * Before the first request on a connection, the peer is asked who it is. That covers peers that check nothing themselves.
 * Each request also names its addressee, so that a peer compares the facts that can change while it runs.
 */
export class PeerClient {
  private readonly deps: PeerClientDeps
  private readonly log: LimitedLog
  private readonly known = new WeakMap<Connection, PeerIdentity>()
  private readonly asking = new WeakMap<Connection, Promise<PeerIdentity>>()

  constructor(deps: PeerClientDeps) {
    this.deps = deps
    this.log = new LimitedLog(deps.log, () => deps.clock.monotonicMs())
  }

  /** Returns a client that also reaches a master during its tail recovery, which serves only copies of records. */
  forCopies(): PeerClient {
    return new PeerClient({ ...this.deps, isForCopies: true })
  }

  /** Returns a client whose requests reach only this addressee. It rejects as `invoke` does. */
  to(addressee: () => Addressee): Pick<RemotingClient, 'invoke'> {
    return {
      invoke: (address, request, timeoutMs) =>
        this.invoke(address, addressee(), request, timeoutMs),
    }
  }

  /** Rejects with the codes of `askIdentity`, or with BROKER_IDENTITY_WRONG: then the peer has not served the request. */
  async invoke(
    address: string,
    addressee: Addressee,
    request: ClientRequest,
    timeoutMs: number,
  ): Promise<Response> {
    const { connection } = await this.verify(address, addressee, timeoutMs)
    return await this.invokeOn(connection, addressee, request, timeoutMs)
  }

  /** Sends a request on a connection that `verify` has returned. Rejects with REMOTING_CLOSED instead of reconnecting. */
  async invokeOn(
    connection: Connection,
    addressee: Addressee,
    request: ClientRequest,
    timeoutMs: number,
  ): Promise<Response> {
    const { name: address } = connection
    if (!connection.open) throw new ApogeeError(RemotingError.CLOSED, `${address} is closed`)
    const fields = addressed(new Map(request.fields), addressee)
    const response = await this.deps.client.invoke(address, { ...request, fields }, timeoutMs)
    if (isMisdirected(response.fields)) throw this.wrong(address, response.remark ?? '')
    return response
  }

  /** Returns the connection to an address once its peer has proved to be the addressee. Rejects as `invoke` does. */
  async verify(
    address: string,
    addressee: Addressee,
    timeoutMs: number,
  ): Promise<{ connection: Connection; peer: PeerIdentity }> {
    const connection = this.deps.client.connection(address)
    const peer = this.known.get(connection) ?? (await this.identify(connection, timeoutMs))
    const difference = differenceOf(addressee, peer)
    if (difference === null) return { connection, peer }
    // The brokerId of a Raft member changes with an election.
    if (peer.claim.isElected === true) this.known.delete(connection)
    throw this.wrongPeer(connection, difference)
  }

  /**
   * Returns the connection to an address if its peer has proved to be the addressee. Otherwise returns null, and starts the
   * check. This is for callers that keep the order of their requests, and name the addressee in them.
   */
  verified(address: string, addressee: Addressee): Connection | null {
    let connection: Connection
    try {
      connection = this.deps.client.connection(address)
    } catch (error) {
      this.unknown(address, error as Error)
      return null
    }
    const peer = this.known.get(connection)
    if (peer !== undefined) {
      const difference = differenceOf(addressee, peer)
      if (difference === null) return connection
      this.wrongPeer(connection, difference)
    } else if (!this.asking.has(connection)) {
      this.identify(connection, CHECK_TIMEOUT_MS).catch((error) => this.unknown(address, error))
    }
    return null
  }

  private identify(connection: Connection, timeoutMs: number): Promise<PeerIdentity> {
    let answer = this.asking.get(connection)
    if (answer === undefined) {
      answer = askIdentity(this.deps.client, connection.name, timeoutMs, this.deps.isForCopies)
        .then((peer) => {
          this.known.set(connection, peer)
          return peer
        })
        .finally(() => this.asking.delete(connection))
      this.asking.set(connection, answer)
    }
    return answer
  }

  private unknown(address: string, { message: reason }: Error): void {
    this.deps.log.debug(
      { event: 'peer_identification_failed', address, reason },
      'The identity of another broker could not be fetched; the next request retries',
    )
  }

  private wrongPeer(connection: Connection, difference: string): ApogeeError {
    if (connection.hasOtherRoute) connection.abort(WRONG_PEER)
    return this.wrong(connection.name, difference)
  }

  private wrong(address: string, difference: string): ApogeeError {
    this.log.warn(
      'peer_identity_wrong',
      { code: IDENTITY_WRONG, address, difference },
      'An unexpected broker responds at this address; no requests are sent to it',
    )
    const message = `an unexpected broker responds at ${address}: ${difference}`
    return new ApogeeError(IDENTITY_WRONG, message)
  }
}

/** Compares the facts that last as long as a connection. A peer compares the replica set itself, which can change. */
function differenceOf(addressee: Addressee, peer: PeerIdentity): string | null {
  return mismatch(addressee, { ...peer, storeId: peer.claim.storeId })
}
