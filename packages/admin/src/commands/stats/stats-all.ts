import { compareText } from '@apogee/base'
import {
  type BrokerStatsData,
  type MessageRate,
  retryTopicNamesOf,
  type TopicSums,
} from '@apogee/protocol'
import { AdminError } from '../../admin-error.ts'
import { inParallel, tryEach } from '../../operations/answers.ts'
import type { StatsName } from '../../operations/broker-operations.ts'
import { lagSumOf, sumsAt } from '../../operations/group-sums.ts'
import { kindOf } from '../../operations/topic/topic-settings.ts'
import { mayHaveMessages, trafficOf } from '../../operations/topic/topic-traffic.ts'
import type { BrokerTarget } from '../../operations/where.ts'
import { type AdminCommand, type CommandContext, command, type Row } from '../command.ts'
import { OPTIONAL_TOPIC_ARGUMENT, optional, TOPIC } from '../shared/options.ts'
import { column, numbers, table } from '../shared/output.ts'

interface Options {
  readonly isActiveOnly?: boolean
  readonly topic?: string
}

const COLUMNS = [
  column('topic', 'TOPIC'),
  column('group', 'GROUP'),
  numbers('lag', 'LAG'),
  numbers('inTps', 'IN/S'),
  numbers('outTps', 'OUT/S'),
  numbers('inToday', 'IN 24 H'),
  numbers('outToday', 'OUT 24 H'),
]

const NO_GROUP = { group: null, lag: null, outTps: null, outToday: null }

/** Java: StatsAllSubCommand. Codes 105, 206, 208, 300, 315; for all topics GET_TOPIC_TRAFFIC and GET_GROUP_SUMS. */
export const statsAll: AdminCommand = command<Options>({
  name: 'statsAll',
  path: ['topic', 'traffic'],
  summary: 'Show inbound throughput per topic and outbound throughput per group',
  options: [
    {
      flags: '-a, --activeTopic',
      key: 'isActiveOnly',
      help: 'only topics with traffic',
    },
    { ...optional(TOPIC), help: 'only this topic' },
  ],
  arguments: [OPTIONAL_TOPIC_ARGUMENT],
  examples: ['topic traffic', 'statsAll -n 10.0.0.1:9876 -a -t orders'],
  async run(context, { isActiveOnly = false, topic }) {
    const names = topic === undefined ? await context.admin.topics.names() : [topic]
    const wanted = names.filter((name) => name === topic || !/^(?:retry|dlq)$/.test(kindOf(name)))
    context.progress?.(`querying ${wanted.length} topics`)
    // A topic that the user named must exist. Of all topics, some may be deleted in the meantime.
    if (topic !== undefined) await context.admin.topics.route(topic)
    const inBulk = topic === undefined ? await bulkRows(context) : null
    const { results, problems } = await tryEach(
      wanted,
      (name) => name,
      async (name) => inBulk?.(name) ?? (await rowsOf(context, name)),
    )
    const rows = results
      .flat()
      .filter(
        ({ inToday, outToday }) => !isActiveOnly || Number(inToday) > 0 || Number(outToday) > 0,
      )
    return table(COLUMNS, rows, { problems })
  },
})

/** Reads the figures of all topics, and returns the function that makes the rows of one. Null unless all brokers can. */
async function bulkRows({ admin }: CommandContext): Promise<((topic: string) => Row[]) | null> {
  const brokers = await admin.cluster.readers({})
  const traffic = await trafficOf(admin.transport, brokers)
  if (traffic === null) return null
  const sums = await inParallel(brokers, async ({ address }) => {
    const groups = (await sumsAt(admin, address, { forList: true })).values()
    const pairs = [...groups].flatMap(({ group, topics }) =>
      topics.map((one) => [`${one.topic}@${group}`, one] as const),
    )
    return new Map<string, TopicSums>(pairs)
  })
  const isWhole = (admin.transport.scope?.problems.length ?? 0) === 0
  const lagIn = (group: string, topic: string): number | null => {
    const keys = [topic, ...retryTopicNamesOf({ group, topic })].map((name) => `${name}@${group}`)
    const parts = sums.flatMap((pairs) => keys.flatMap((key) => pairs.get(key) ?? []))
    const isUnbegun = traffic.some(
      (one, at) => mayHaveMessages([one], topic) && !sums[at]!.has(keys[0]!),
    )
    const { isLagExact, lag } = lagSumOf(parts, isWhole && !isUnbegun)
    return isLagExact ? lag : null
  }
  return (topic) => {
    const parts = traffic.flatMap((one) => one.get(topic) ?? [])
    const put = totalOf(parts)
    const common = { topic, inTps: put.tps, inToday: put.today }
    const byGroup = Map.groupBy(
      parts.flatMap(({ groups }) => groups),
      ({ group }) => group,
    )
    if (byGroup.size === 0) return [{ ...common, ...NO_GROUP }]
    return [...byGroup.keys()].sort(compareText).map((group) => {
      const got = totalOf(byGroup.get(group)!)
      return { ...common, group, lag: lagIn(group, topic), outTps: got.tps, outToday: got.today }
    })
  }
}

function totalOf(rates: readonly MessageRate[]): MessageRate {
  return {
    tps: rates.reduce((sum, { tps }) => sum + tps, 0),
    today: rates.reduce((sum, { today }) => sum + today, 0),
  }
}

async function rowsOf(context: CommandContext, topic: string): Promise<Row[]> {
  const { admin } = context
  const brokers = await admin.topics.brokersOf(topic)
  const put = await sumOf(context, brokers, 'TOPIC_PUT_NUMS', topic)
  const common = { topic, inTps: put.tps, inToday: put.today }
  const { results } = await admin.topics.groups(topic)
  if (results.length === 0) return [{ ...common, ...NO_GROUP }]
  const rows: Row[] = []
  for (const group of results) {
    const got = await sumOf(context, brokers, 'GROUP_GET_NUMS', `${topic}@${group}`)
    const lag = await lagOf(context, group, topic)
    rows.push({ ...common, group, lag, outTps: got.tps, outToday: got.today })
  }
  return rows
}

async function sumOf(
  { admin }: CommandContext,
  brokers: readonly BrokerTarget[],
  name: StatsName,
  key: string,
): Promise<MessageRate> {
  const { results } = await tryEach(
    brokers,
    ({ address }) => address,
    ({ address }) => admin.brokers.stats(address, name, key),
  )
  const known = results.filter((one): one is BrokerStatsData => one !== null)
  return totalOf(known.map((stats) => ({ tps: stats.statsMinute.tps, today: todayOf(stats) })))
}

/**
 * Returns the count of the last day. Brokers count days only after an hour, and hours only after a minute; until then, the
 * shorter period has all there is.
 */
function todayOf({ statsDay, statsHour, statsMinute }: BrokerStatsData): number {
  return statsDay.sum || statsHour.sum || statsMinute.sum
}

async function lagOf(
  { admin }: CommandContext,
  group: string,
  topic: string,
): Promise<number | null> {
  try {
    const { totalLag, unknown } = await admin.groups.lag(group, { topic })
    return unknown.length === 0 ? totalLag : null
  } catch (error) {
    // The group may be gone, or it may only pull. Then there is no lag to show.
    if (!(error instanceof AdminError)) throw error
    return null
  }
}
