import { ApogeeError } from '@apogee/base'
import {
  type ClientRequest,
  type Connection,
  type RemotingClient,
  RemotingError,
  type Response,
} from '@apogee/remoting'
import type { Addressee } from '../../peers/addressee.ts'
import type { PeerClient } from '../../peers/peer-client.ts'

/** A master that does not tell who it is within this time counts as gone. */
const TIMEOUT_MS = 3000

export interface MasterSessionDeps {
  peers: Pick<PeerClient, 'invokeOn' | 'verify'>
  /** Called when the connection to the master's main port has closed, unless the session had ended before. */
  closed: () => void
}

/**
 * The requests of a slave to its master while one connection for the log and one to the main port last. All answers of a
 * session therefore come from one process, whose log the slave copies. Once the session has ended, requests and the answers
 * that are still under way fail with REMOTING_CLOSED.
 */
export class MasterSession implements Pick<RemotingClient, 'invoke'> {
  readonly address: string
  readonly addressee: Addressee
  /** Whether the master tells the deletions that it has recorded. Known once `open` has resolved. */
  hasDeletionRecords = false
  private readonly deps: MasterSessionDeps
  private connection: Connection | null = null
  private hasEnded = false

  constructor(address: string, addressee: Addressee, deps: MasterSessionDeps) {
    this.address = address
    this.addressee = addressee
    this.deps = deps
  }

  get isOver(): boolean {
    return this.hasEnded
  }

  end(): void {
    this.hasEnded = true
  }

  /** Verifies the master, unless that is done. Rejects with the codes of PeerClient.verify. */
  async open(): Promise<Connection> {
    if (this.connection !== null) return this.connection
    const { closed, peers } = this.deps
    const { connection, peer } = await peers.verify(this.address, this.addressee, TIMEOUT_MS)
    this.connection = connection
    this.hasDeletionRecords = peer.claim.storeId !== null
    connection.onClose(() => {
      if (!this.hasEnded) closed()
    })
    return connection
  }

  async invoke(_address: string, request: ClientRequest, timeoutMs: number): Promise<Response> {
    const connection = await this.open()
    this.throwIfOver()
    const response = await this.deps.peers.invokeOn(connection, this.addressee, request, timeoutMs)
    this.throwIfOver()
    return response
  }

  private throwIfOver(): void {
    if (!this.hasEnded) return
    throw new ApogeeError(RemotingError.CLOSED, `the slave no longer follows ${this.address}`)
  }
}
