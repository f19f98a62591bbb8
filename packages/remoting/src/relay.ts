import type { TlsIdentity } from '@apogee/env'
import { clientTraits, type ExtFields, type Frame, ResponseCode } from '@apogee/protocol'
import {
  type Connection,
  type FrameBytes,
  Pause,
  PIPE_BYTES,
  WRONG_PEER,
} from './connection/connection.ts'
import type { Response } from './connection/requests-in-flight.ts'
import type { RemotingClientOptions } from './options.ts'

const HANDSHAKE_MS = 2000

/**
 * Java before 5.2 lets its pending requests time out when the server closes their connection. Later versions do so when
 * another thread reconnects before the close event is handled. After a frame that it cannot decode, every version
 * closes the connection itself and retries them at once.
 */
const BAD_FRAME = Buffer.from([0, 0, 0, 4, 0xff, 0, 0, 1])

/** A request for which a client still expects a response. */
export interface OpenRequest {
  readonly opaque: number
  readonly serializeType: number
  /** Whether the broker may hold the request until a message arrives. */
  readonly isPoll: boolean
}

/** `unsupported`: the broker does not know the handshake. */
type RelayState = 'connecting' | 'open' | 'unsupported' | 'closed'

interface RelayOptions<T> {
  /** The request that tells the broker which client the connection is for. */
  readonly handshake: { readonly code: number; readonly fields: ExtFields }
  /** Called after each change of `state` that the broker has caused. */
  changed(): void
  /** Whether a refusal of the handshake shows that the address leads to another broker than expected. */
  isWrongPeer?(refusal: Response): boolean
  /** Sees each frame of the broker, with the request that it answers. Returns false to keep it from the client. */
  passes?(frame: Frame, request: T | undefined): boolean
}

/** Passes frames between one client and one broker, unchanged, over a connection of their own. */
export class Relay<T extends OpenRequest = OpenRequest> {
  state: RelayState = 'connecting'
  /** The broker's response to the handshake. */
  accepted: Response | null = null
  refusal: Response | null = null
  /** Why the broker has not accepted the connection. */
  failure = ''
  /** By opaque, in the order of sending. The broker's limits for one connection bound their number. */
  readonly unanswered: Map<number, T> = new Map()
  readonly broker: Connection
  private readonly client: Connection
  private readonly options: RelayOptions<T>

  constructor(client: Connection, broker: Connection, options: RelayOptions<T>) {
    this.client = client
    this.broker = broker
    this.options = options
    broker.onClose(() => {
      if (this.state === 'closed') return
      this.state = 'closed'
      options.changed()
    })
    const { code, fields } = options.handshake
    broker.request(code, fields, null, HANDSHAKE_MS, (error, response) => {
      if (this.state === 'closed') return
      if (response?.code === ResponseCode.SUCCESS) {
        this.accepted = response
        this.open()
      } else if (response?.code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED) {
        this.state = 'unsupported'
      } else {
        this.refusal = response
        this.failure = error?.message ?? response?.remark ?? ''
        const isWrongPeer = response !== null && options.isWrongPeer?.(response) === true
        this.close(isWrongPeer ? WRONG_PEER : 'refused')
      }
      options.changed()
    })
  }

  /** Whether the broker owes a response to a request other than a long poll. */
  get isBusy(): boolean {
    for (const { isPoll } of this.unanswered.values()) if (!isPoll) return true
    return false
  }

  /** Whether so much output waits for the broker that `toBroker` stops reading from the client. */
  get isCongested(): boolean {
    return this.broker.pendingOutput >= PIPE_BYTES
  }

  /** Begins to relay. The owner calls this to use a broker that does not support the handshake. */
  open(): void {
    this.state = 'open'
    this.broker.intercept = (frame) => this.toClient(frame)
  }

  /** `request` is null for a frame that gets no response. */
  toBroker(frame: FrameBytes, request: T | null): void {
    if (request !== null) this.unanswered.set(request.opaque, request)
    this.client.pipeFrame(frame, this.broker)
  }

  /** Reads from the client again although the relay is congested. The owner must not call `toBroker` meanwhile. */
  resumeClient(): void {
    this.client.resume(Pause.PIPE)
  }

  close(reason = 'relay_ended'): void {
    this.state = 'closed'
    this.broker.close(reason)
  }

  private toClient(frame: Frame): true {
    const request = frame.isResponse ? this.unanswered.get(frame.opaque) : undefined
    if (request !== undefined) this.unanswered.delete(frame.opaque)
    const { options } = this
    if (options.passes?.(frame, request) === false) return true
    if (frame.isResponse && this.client.withheld.drops(frame.opaque, frame.code)) return true
    this.broker.pipeFrame(frame, this.client)
    return true
  }
}

/** The TLS options that keep the traffic of a TLS client encrypted when TLS between servers is not configured. */
export function unverifiedTls(
  identity: TlsIdentity | null | undefined,
): RemotingClientOptions['tls'] {
  const own = identity?.requireClientCert ? { cert: identity.cert, key: identity.key } : {}
  return { rejectUnauthorized: false, ...own }
}

/**
 * Whether `closeForRetry` makes a client of this version retry its pending requests. They must get no response then,
 * which would make it waste an attempt on the closing connection.
 */
export function retriesAfterClose(client: Connection, version: number): boolean {
  return clientTraits(client.peerLanguage, version).closesOnBadFrame
}

/** Closes a client's connection in a way that fails its pending requests at once, if the client allows that. */
export function closeForRetry(client: Connection, version: number, reason: string): void {
  if (retriesAfterClose(client, version)) {
    const output = client.reserve(BAD_FRAME.length)
    client.commit(BAD_FRAME.copy(output, client.outputEnd))
  }
  client.close(reason)
}
