import type { UnreadMessages, UnreadOutlook } from '../lag/unread-messages.ts'

const EXPIRY = 'apogee_retention_unread_expiry_seconds'
const DELETED = 'apogee_retention_unread_deleted_messages_total'

export interface UnreadNumber {
  readonly name: typeof EXPIRY | typeof DELETED
  readonly type: 'gauge' | 'counter'
  readonly labels: Record<string, string>
  readonly value: number
}

/** The metrics about retention and unread messages. Groups that keep up have no series. */
export function* unreadNumbers(
  unread: UnreadMessages,
  outlooks: Iterable<UnreadOutlook>,
): Generator<UnreadNumber> {
  const counted = new Set<string>()
  for (const { count, group, topic } of unread.losses()) {
    counted.add(`${topic}@${group}`)
    yield { name: DELETED, type: 'counter', labels: { topic, consumer_group: group }, value: count }
  }
  for (const { expiry, group, topic } of outlooks) {
    if (expiry === null) continue
    const labels = { topic, consumer_group: group }
    yield { name: EXPIRY, type: 'gauge', labels, value: Math.round(expiry.inMs / 1000) }
    // Prometheus sees the first increase of a counter only if it has seen the zero before.
    if (!counted.has(`${topic}@${group}`))
      yield { name: DELETED, type: 'counter', labels, value: 0 }
  }
}
