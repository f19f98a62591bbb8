// Topics share their broker's commit log, so a topic's retention period is that of its brokers.
import type { TopicConfig } from '@apogee/protocol'
import { AdminError } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { permittedAt } from '../access/own-rights.ts'
import { inParallel } from '../answers.ts'
import type { OfBroker } from '../broker-operations.ts'
import { firstNames } from '../first-names.ts'
import { configAt } from '../server-config.ts'
import type { TopicSpec } from './topic-change.ts'
import { lifetimeHours } from './topic-settings.ts'

/** A topic's configuration on one broker, with that broker's retention period. */
export interface RetainedTopic extends OfBroker<TopicConfig> {
  /** The broker's fileReservedTime. Null if it is unknown, for example without Get permission on the cluster. */
  readonly retentionHours: number | null
  /** Whether the topic's `message.ttl` or `reserve.time` is longer than that. */
  readonly exceedsRetention: boolean
}

/** Returns the retention period in a broker's settings, or null if they have none. */
export function retentionHoursOf(settings: ReadonlyMap<string, string>): number | null {
  const hours = Number(settings.get('fileReservedTime'))
  return hours > 0 ? hours : null
}

/** Adds the retention period of each broker. */
export function withRetention(
  transport: AdminTransport,
  placed: readonly OfBroker<TopicConfig>[],
): Promise<RetainedTopic[]> {
  return inParallel(placed, async (one) => {
    const retentionHours = await retentionAt(transport, one.broker.address)
    const exceedsRetention =
      retentionHours !== null && lifetimeHours(one.value.attributes) > retentionHours
    return { ...one, retentionHours, exceedsRetention }
  })
}

/**
 * Returns one warning for each broker that deletes messages before the `message.ttl` or `reserve.time` of some of its
 * topics. Only brokers with such an attribute are queried.
 */
export async function retentionWarnings(
  transport: AdminTransport,
  placed: readonly OfBroker<readonly TopicSpec[]>[],
): Promise<string[]> {
  const warnings = await inParallel(placed, async ({ broker, value }) => {
    const limited = value.filter(({ attributes }) => lifetimeHours(attributes) > 0)
    const hours = limited.length === 0 ? null : await retentionAt(transport, broker.address)
    if (hours === null) return []
    const topics = limited.filter(({ attributes }) => lifetimeHours(attributes) > hours)
    if (topics.length === 0) return []
    const names = topics.map(({ topicName }) => topicName)
    return [exceededText(broker.brokerName || broker.address, hours, names)]
  })
  return warnings.flat()
}

export function exceededText(broker: string, hours: number, topics: readonly string[]): string {
  return `${broker} retains messages for only ${hours} h (fileReservedTime), less than the message.ttl or reserve.time of ${firstNames(topics, ', ')}`
}

async function retentionAt(transport: AdminTransport, address: string): Promise<number | null> {
  try {
    // A restricted user may not read the settings, and an attempt would be recorded as a denial.
    if ((await permittedAt(transport, address, 'Cluster')) !== null) return null
    return retentionHoursOf(await configAt(transport, address))
  } catch (error) {
    if (error instanceof AdminError) return null
    throw error
  }
}
