/** How long a request waits for a leader. Clients give up after 3 s, and a request must not be served after that. */
export const HOLD_MS = 2500
/** How long a replaced leader has to respond, so that a planned change neither duplicates nor reorders requests. */
export const DRAIN_MS = 500
/** A broker that has been down for this long is no longer waited for. */
export const OUTAGE_MS = 5000

export interface HeldRequest {
  /** Increases in the order of arrival. */
  readonly sequence: number
  /** When the request arrived. */
  readonly sinceMs: number
}

/**
 * Requests that wait for a leader, in their order of arrival. Clients retry without a pause, so refusing a request during
 * an election would use up its attempts. The owner bounds the memory, and responds to the requests that it takes out.
 */
export class HeldRequests<T extends HeldRequest> {
  private readonly deadlineOf: (request: T) => number
  private requests: T[] = []

  /** The result of `deadlineOf` may change while a request waits. */
  constructor(deadlineOf: (request: T) => number = holdDeadlineMs) {
    this.deadlineOf = deadlineOf
  }

  get length(): number {
    return this.requests.length
  }

  /** The deadline of the oldest request, or Infinity. */
  get deadlineMs(): number {
    const oldest = this.requests[0]
    return oldest === undefined ? Number.POSITIVE_INFINITY : this.deadlineOf(oldest)
  }

  some(matches: (request: T) => boolean): boolean {
    return this.requests.some(matches)
  }

  /** Adds a request. One that was sent to the previous leader returns to its place before all later ones. */
  hold(request: T): void {
    const { requests } = this
    let low = 0
    let high = requests.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (requests[middle]!.sequence < request.sequence) low = middle + 1
      else high = middle
    }
    requests.splice(low, 0, request)
  }

  /**
   * Offers the oldest requests to `send`, which returns false if it cannot send one yet. That request either has expired,
   * or blocks all later ones. The callbacks may hold only newer requests.
   */
  dispatch(nowMs: number, send: (request: T) => boolean, expired: (request: T) => void): void {
    let count = 0
    for (const request of this.requests) {
      if (!send(request)) {
        if (nowMs < this.deadlineOf(request)) break
        expired(request)
      }
      count++
    }
    this.requests.splice(0, count)
  }

  takeExpired(nowMs: number): T[] {
    return this.take((request) => nowMs >= this.deadlineOf(request))
  }

  takeAll(): T[] {
    return this.requests.splice(0)
  }

  take(matches: (request: T) => boolean): T[] {
    const taken: T[] = []
    const kept: T[] = []
    for (const request of this.requests) (matches(request) ? taken : kept).push(request)
    this.requests = kept
    return taken
  }
}

export function holdDeadlineMs({ sinceMs }: HeldRequest): number {
  return sinceMs + HOLD_MS
}
