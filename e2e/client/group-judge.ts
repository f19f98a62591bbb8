// Checks the deliveries of a group. The rules hold whatever its members do.
import { setTimeout as sleep } from 'node:timers/promises'
import type { SentMessage } from '../harness/client-program.ts'
import type { Delivery } from './group-members.ts'

const POLL_MS = 200

export interface Verdict {
  /** Messages that were acknowledged but never delivered. */
  lost: string[]
  /** Messages that were delivered but never sent. */
  made: string[]
  /** Number of messages that were delivered more than once, which is allowed. */
  repeated: number
}

type SentBodies = readonly Pick<SentMessage, 'body'>[]
type DeliveredBodies = readonly Pick<Delivery, 'body'>[]

/**
 * Returns the bodies of the messages whose send has failed, so that nobody knows whether they were stored. `failed` is the
 * list that `stop-sender` returns, with texts such as `body: error`.
 */
export function unsureBodies(failed: readonly string[]): Set<string> {
  return new Set(failed.map((text) => text.split(':')[0] ?? ''))
}

/**
 * Waits until all acknowledged messages are in `deliveries`, which grows meanwhile, but at most `limitMs`. Then it judges
 * as `judgeDeliveries`.
 */
export async function judgeWhenDelivered(
  sent: SentBodies,
  unsure: ReadonlySet<string>,
  deliveries: DeliveredBodies,
  limitMs: number,
): Promise<Verdict> {
  const untilMs = Date.now() + limitMs
  for (;;) {
    const verdict = judgeDeliveries(sent, unsure, deliveries)
    if (verdict.lost.length === 0 || Date.now() >= untilMs) return verdict
    await sleep(POLL_MS)
  }
}

/** Checks that each acknowledged message was delivered at least once, and that nothing else was delivered. */
export function judgeDeliveries(
  sent: SentBodies,
  unsure: ReadonlySet<string>,
  deliveries: DeliveredBodies,
): Verdict {
  const counts = new Map<string, number>()
  for (const { body } of deliveries) counts.set(body, (counts.get(body) ?? 0) + 1)
  const known = new Set(sent.map(({ body }) => body))
  return {
    lost: [...known].filter((body) => !counts.has(body)),
    made: [...counts.keys()].filter((body) => !known.has(body) && !unsure.has(body)),
    repeated: [...counts.values()].filter((count) => count > 1).length,
  }
}

/**
 * Checks the order across members: in each queue, the first delivery of an offset must come after the first delivery of
 * the offset before. All times are from the clock of one machine, so equal milliseconds are no violation.
 */
export function judgeOrder(deliveries: readonly Delivery[]): string[] {
  const disordered: string[] = []
  const firsts = new Map<string, Map<number, Delivery>>()
  for (const delivery of deliveries) {
    let offsets = firsts.get(delivery.queue)
    if (offsets === undefined) {
      offsets = new Map()
      firsts.set(delivery.queue, offsets)
    }
    const known = offsets.get(delivery.queueOffset)
    if (known === undefined || delivery.at < known.at) offsets.set(delivery.queueOffset, delivery)
  }
  for (const [queue, offsets] of firsts) {
    const sorted = [...offsets.values()].toSorted((a, b) => a.queueOffset - b.queueOffset)
    for (let index = 1; index < sorted.length; index++) {
      const before = sorted[index - 1]!
      const now = sorted[index]!
      if (now.at < before.at) {
        disordered.push(
          `${queue}: ${now.queueOffset} at ${now.at} (${now.member}) before ${before.queueOffset} at ${before.at} (${before.member})`,
        )
      }
    }
  }
  return disordered
}
