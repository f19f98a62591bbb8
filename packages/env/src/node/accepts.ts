// Node.js accepts only one connection per port in each turn of the event loop. While thousands of clients connect, long
// turns therefore let the backlog overflow. All listeners and clocks of a thread share one event loop, and this state.

const RECENT_MS = 10

let acceptedMs = Number.NEGATIVE_INFINITY

export function noteAccept(): void {
  acceptedMs = performance.now()
}

export function hasAcceptedRecently(): boolean {
  return performance.now() - acceptedMs < RECENT_MS
}
