import type { Clock } from '@apogee/env'
import { ResponseCode } from '@apogee/protocol'
import type { Response } from './connection/requests-in-flight.ts'

/** Response codes of a server that is overloaded, starting or stopping. Another server may serve the same request. */
const BUSY_CODES: ReadonlySet<number> = new Set([
  ResponseCode.SYSTEM_BUSY,
  ResponseCode.SERVICE_NOT_AVAILABLE,
  ResponseCode.FLOW_CONTROL,
  ResponseCode.GO_AWAY,
])

interface FailoverRequest {
  /** Sends the request to one server. Must settle within `timeoutMs`. */
  send(address: string, timeoutMs: number): Promise<Response>
  /** Whether an error of `send` is thrown at once, without trying another server. By default none is. */
  isFatal?(error: unknown): boolean
  /** Returns the error to throw when `send` has failed for every server. `errors` are in the order of the attempts. */
  allFailed(errors: readonly unknown[]): Error
}

export interface NameServerAnswer {
  readonly address: string
  readonly response: Response
}

/** Sends requests to the NameServer that answered last, and fails over to the next when it is down, hung or busy. */
export class NameServerFailover {
  /** The server that is tried first. When it is not in the list, the first of the list is. */
  current = ''
  /** Called after a request has changed `current`. */
  onChange: (address: string) => void = () => {}
  private readonly clock: Clock

  constructor(clock: Clock) {
    this.clock = clock
  }

  /**
   * Tries each server at most once, and returns the first response that is not busy, or else the last busy response. Each
   * attempt gets an equal share of the time that is left, so that all servers are tried within `timeoutMs`.
   */
  async ask(
    addresses: readonly string[],
    timeoutMs: number,
    request: FailoverRequest,
  ): Promise<NameServerAnswer> {
    const deadlineMs = this.clock.monotonicMs() + timeoutMs
    const first = Math.max(0, addresses.indexOf(this.current))
    const errors: unknown[] = []
    let busy: NameServerAnswer | null = null
    for (let i = 0; i < addresses.length; i++) {
      const address = addresses[(first + i) % addresses.length]!
      const leftMs = i === 0 ? timeoutMs : deadlineMs - this.clock.monotonicMs()
      try {
        const response = await request.send(address, leftMs / (addresses.length - i))
        if (!BUSY_CODES.has(response.code)) {
          this.remember(address)
          return { address, response }
        }
        busy = { address, response }
      } catch (error) {
        if (request.isFatal?.(error)) throw error
        errors.push(error)
      }
    }
    if (busy === null) throw request.allFailed(errors)
    return busy
  }

  private remember(address: string): void {
    if (address === this.current) return
    this.current = address
    this.onChange(address)
  }
}
