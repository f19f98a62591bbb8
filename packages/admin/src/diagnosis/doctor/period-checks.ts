// Compares the retention periods of brokers with each other and with their topics. It sends no request.
import { forEachSteps, insert, type Steps } from '@apogee/base'
import { firstNames } from '../../operations/first-names.ts'
import { exceededText, retentionHoursOf } from '../../operations/topic/topic-retention.ts'
import type { TopicSummary } from '../../operations/topic/topic-settings.ts'
import { type Check, type ConfiguredBroker, warning } from './check.ts'

const RECIPE = 'see "Retention by topic" in docs/operating/servers.md'

/** Returns only warnings: at most two for each broker name, and one for all topics whose brokers differ. */
export function* checkPeriods(
  brokers: readonly ConfiguredBroker[],
  topics: readonly TopicSummary[],
): Steps<Check[]> {
  const { checks, periods } = periodsOf(brokers)
  const mixed: string[] = []
  const exceeding = new Map<string, string[]>()
  yield* forEachSteps(topics, ({ brokers: names, lifetimeHours = 0, topic }) => {
    const seen = new Set<number>()
    for (const name of names) {
      const hours = periods.get(name)
      if (hours === undefined) continue
      seen.add(hours)
      if (lifetimeHours <= hours) continue
      const list = exceeding.get(name) ?? insert(exceeding, name, [])
      list.push(topic)
    }
    if (seen.size > 1) mixed.push(`${topic} (${Math.min(...seen)} to ${Math.max(...seen)} h)`)
  })
  if (mixed.length > 0) {
    const text = `on brokers with different retention periods: ${firstNames(mixed, ', ')}`
    const hint = `how long a message is kept depends on its queue; \`apogee topic describe TOPIC\` shows the periods; ${RECIPE}`
    checks.push(warning('retention', 'topics', text, hint))
  }
  for (const [name, exceeded] of exceeding) {
    const hint = `these attributes do not extend retention: lower them, raise fileReservedTime, or move the topics; ${RECIPE}`
    checks.push(
      warning('retention', 'topics', exceededText(name, periods.get(name)!, exceeded), hint),
    )
  }
  return checks
}

/** The period of a replica set is the shortest among its brokers, because any of them may become the master. */
function periodsOf(brokers: readonly ConfiguredBroker[]): {
  checks: Check[]
  periods: Map<string, number>
} {
  const checks: Check[] = []
  const periods = new Map<string, number>()
  for (const [name, replicas] of Map.groupBy(brokers, ({ brokerName }) => brokerName)) {
    const known = replicas.flatMap(({ address, config }) => {
      const hours = retentionHoursOf(config)
      return hours === null ? [] : [{ address, hours }]
    })
    if (known.length === 0) continue
    const shortest = Math.min(...known.map(({ hours }) => hours))
    periods.set(name, shortest)
    if (known.every(({ hours }) => hours === shortest)) continue
    const list = known.map(({ address, hours }) => `${hours} h on ${address}`).join(', ')
    const hint = 'set the same fileReservedTime on every replica, or a failover changes the period'
    checks.push(
      warning('retention', name, `its replicas have different retention periods: ${list}`, hint),
    )
  }
  return { checks, periods }
}
