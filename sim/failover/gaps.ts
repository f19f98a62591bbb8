import type { Applications } from './applications.ts'
import { CLIENTS, type Client, type Ledger } from './ledger.ts'
import type { Topology } from './topology.ts'

export const SEND_GAP_MS = 3000
export const CONSUME_GAP_MS = 5000
/** The limit when a broker fails behind a proxy, which spares Java its pause after a failed pull. */
export const PROXIED_CONSUME_GAP_MS = 3000
const POLL_MS = 50
const SEND_PAUSE_MS = 200

/**
 * Lets both clients send continuously until `step` ends. Neither may go without a successful send, or without receiving a
 * new message, for longer than its limit.
 */
export async function limitGaps(
  step: Promise<void>,
  consumeGapMs: number,
  {
    applications,
    cluster,
    ledger,
  }: { applications: Applications; cluster: Topology; ledger: Ledger },
): Promise<void> {
  let isWatching = true
  let isSending = true
  const sent = { java: 0, apogee: 0 }
  const send = async (client: Client): Promise<void> => {
    while (isSending) {
      if ((await applications.send(client)) === null) sent[client]++
      await cluster.sleep(SEND_PAUSE_MS)
    }
  }
  const watch = async (what: string, limitMs: number, count: () => number): Promise<void> => {
    while (isWatching) {
      const before = count()
      const sinceMs = cluster.nowMs
      while (count() === before && cluster.nowMs - sinceMs <= limitMs) await cluster.sleep(POLL_MS)
      if (cluster.nowMs - sinceMs > limitMs) ledger.fail(`gap: ${what} nothing for ${limitMs} ms`)
    }
  }
  const senders = CLIENTS.map(send)
  const watchers = CLIENTS.flatMap((client) => [
    watch(`${client} sent`, SEND_GAP_MS, () => sent[client]),
    watch(`${client} received`, consumeGapMs, () => ledger.receivedCount(client)),
  ])
  await step
  isWatching = false
  await Promise.all(watchers)
  isSending = false
  await Promise.all(senders)
}
