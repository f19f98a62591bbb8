// The lag of all groups, without a request for each group.

import { compareText, forEachSteps, insert, mapSteps, type Steps, sortSteps } from '@apogee/base'
import { inSlices } from '@apogee/env'
import {
  ApogeeRequestCode,
  type ConsumeStats,
  GetGroupSumsRequestHeader,
  type GroupHealth,
  type GroupSums,
  GroupSumsList,
  type HeaderInput,
  isRetryTopic,
  ResponseCode,
  type TopicSums,
} from '@apogee/protocol'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { type Answers, askServers, orNull } from './answers.ts'
import type { BrokerOperations } from './broker-operations.ts'
import type { ClusterOperations } from './cluster-operations.ts'
import { lagOf } from './group-lag.ts'
import { isBuiltInGroup } from './group-settings.ts'
import { merged } from './partial-results.ts'
import { readPages, rowsByName } from './table-pages.ts'
import type { TopicOperations } from './topic/topic-operations.ts'
import type { Where } from './where.ts'

/** A lag, summed over queues and brokers. */
export interface LagSum {
  /** Null when nothing of it is known, for example because the group has no offsets. */
  readonly lag: number | null
  /** False when `lag` is a lower bound. */
  readonly isLagExact: boolean
}

/** The figures of a group on all brokers. Its retries count for the group, but for none of its topics. */
export interface GroupOverview extends LagSum {
  readonly group: string
  readonly isSystem: boolean
  /** Null when unknown. Apache's brokers report neither this figure nor the next four. */
  readonly inflight: number | null
  /** Age of the oldest unfinished message; 0 if there is none. */
  readonly oldestAgeMs: number | null
  /** Queues whose offset has not moved for a minute although the group is online and a message is waiting. */
  readonly stuckQueues: number | null
  /** Open dead letters: all of them, and those from the last 24 hours. */
  readonly deadLetters: number | null
  readonly newDeadLetters: number | null
  /** Messages a second in the last minute. */
  readonly consumeTps: number
  /** The most consumers that are connected to one broker. Null unless all brokers tell it, which Apache's do not. */
  readonly members: number | null
  readonly topics: readonly (LagSum & { readonly topic: string })[]
}

export interface GroupSumsDeps {
  readonly transport: AdminTransport
  readonly cluster: ClusterOperations
  readonly brokers: BrokerOperations
  readonly topics: TopicOperations
}

/** The answer of one broker about one group. */
export type BrokerSums = Omit<GroupSums, 'members'> & { readonly members: number | null }

/** Returns every group with its lag in each topic, sorted by name. */
export async function groupOverviews(
  deps: GroupSumsDeps,
  where: Where,
): Promise<Answers<GroupOverview>> {
  const targets = await deps.cluster.readers(where)
  const [answers, topics] = await Promise.all([
    askServers(targets, ({ address }) => sumsAt(deps, address)),
    targets.length > 1 ? deps.topics.list(where) : null,
  ])
  const problems = merged(answers.problems, deps.transport.scope?.problems)
  const brokersOf = new Map(topics?.results.map(({ brokers, topic }) => [topic, brokers]))
  const isComplete = problems.length === 0 && (topics?.problems.length ?? 0) === 0
  const byGroup = new Map<string, BrokerSums[]>()
  function* overviews(): Steps<GroupOverview[]> {
    for (const groups of answers.results) {
      yield* forEachSteps(groups, ([group, sums]) => {
        const parts = byGroup.get(group) ?? insert(byGroup, group, [])
        parts.push(sums)
      })
    }
    const all = yield* mapSteps(byGroup, ([group, parts]) =>
      overviewOf(group, parts, brokersOf, isComplete),
    )
    return yield* sortSteps(all, (a, b) => compareText(a.group, b.group))
  }
  return { results: await inSlices(deps.transport.clock, overviews()), problems }
}

/** GET_GROUP_SUMS by group, or GET_BROKER_CONSUME_STATS (317) at a broker that does not know that request. */
export async function sumsAt(
  { brokers, transport }: Pick<GroupSumsDeps, 'brokers' | 'transport'>,
  address: string,
  values: HeaderInput<typeof GetGroupSumsRequestHeader> = {},
): Promise<Map<string, BrokerSums>> {
  const request = {
    code: ApogeeRequestCode.GET_GROUP_SUMS,
    header: GetGroupSumsRequestHeader,
    values,
  }
  const pages = await orNull(
    readPages(transport, address, request, GroupSumsList),
    ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
  )
  if (pages === null) return await sumsOfQueues({ brokers }, address)
  const sums = new Map<string, BrokerSums>()
  for (const [group, rows] of rowsByName(pages, (row) => row.group)) sums.set(group, joined(rows))
  return sums
}

/** Computes the sums from every queue of every group. */
async function sumsOfQueues(
  { brokers }: Pick<GroupSumsDeps, 'brokers'>,
  address: string,
): Promise<Map<string, BrokerSums>> {
  const sums = new Map<string, BrokerSums>()
  const { consumeStatsList } = await brokers.consumeStats(address)
  for (const [group, stats] of consumeStatsList.flatMap((byGroup) => [...byGroup])) {
    const topics = stats.flatMap((ofTopic) => topicSumsOf(group, ofTopic))
    sums.set(group, { group, members: null, topics })
  }
  return sums
}

/** Joins the entries of a group with many topics. The first has everything that does not depend on a topic. */
function joined(rows: readonly GroupSums[]): GroupSums {
  if (rows.length === 1) return rows[0]!
  const figure = (name: keyof GroupHealth, merge: (a: number, b: number) => number) => {
    const values = rows.map((row) => row[name])
    return values.every((value) => value !== undefined)
      ? values.reduce((a, b) => merge(a, b))
      : undefined
  }
  return {
    ...rows[0]!,
    oldestAgeMs: figure('oldestAgeMs', Math.max),
    stuckQueues: figure('stuckQueues', (a, b) => a + b),
    topics: rows.flatMap(({ topics }) => topics),
  }
}

export function topicSumsOf(group: string, stats: ConsumeStats): TopicSums[] {
  const { consumeTps, queues, totalInflight, totalLag } = lagOf(group, [stats])
  if (queues.length === 0) return []
  const hasOffsets = queues.some(({ unknown }) => unknown !== 'no-offset')
  const isExact = queues.every(
    ({ lag, unknown }) => !unknown || (unknown === 'no-offset' && lag === 0),
  )
  const { topic } = queues[0]!
  return [{ topic, lag: totalLag, inflight: totalInflight, consumeTps, hasOffsets, isExact }]
}

function overviewOf(
  group: string,
  parts: readonly BrokerSums[],
  brokersOf: ReadonlyMap<string, readonly string[]>,
  isComplete: boolean,
): GroupOverview {
  const all = parts.flatMap(({ topics }) => topics)
  const topics = Array.from(
    Map.groupBy(
      all.filter(({ topic }) => !isRetryTopic(topic)),
      ({ topic }) => topic,
    ),
    ([topic, sums]) => {
      // A broker does not list a topic in which an offline group has no offsets, although it may have messages of it.
      const isEverywhere = sums.length >= (brokersOf.get(topic)?.length ?? 0)
      return { topic, isEverywhere, ...lagSumOf(sums, isComplete && isEverywhere) }
    },
  )
  const sum = lagSumOf(all, isComplete && topics.every(({ isEverywhere }) => isEverywhere))
  const members = parts.map((part) => part.members)
  // While a broker's part is missing, a positive figure is a lower bound, and 0 is unknown.
  const figure = (name: keyof GroupHealth, merge = (a: number, b: number) => a + b) => {
    const value = parts.reduce((total, part) => merge(total, part[name] ?? 0), 0)
    const isExact = isComplete && parts.every((part) => part[name] !== undefined)
    return value > 0 || isExact ? value : null
  }
  const inflight = all.reduce((total, one) => total + one.inflight, 0)
  return {
    group,
    isSystem: isBuiltInGroup(group),
    ...sum,
    inflight: members.includes(null) || (inflight === 0 && !sum.isLagExact) ? null : inflight,
    oldestAgeMs: sum.lag === null ? null : figure('oldestAgeMs', Math.max),
    stuckQueues: figure('stuckQueues'),
    deadLetters: figure('deadLetters'),
    newDeadLetters: figure('newDeadLetters'),
    consumeTps: all.reduce((total, { consumeTps }) => total + consumeTps, 0),
    members: members.includes(null) ? null : Math.max(...(members as number[])),
    topics: topics
      .map(({ isLagExact, lag, topic }) => ({ topic, lag, isLagExact }))
      .sort((a, b) => compareText(a.topic, b.topic)),
  }
}

export function lagSumOf(sums: readonly TopicSums[], isComplete: boolean): LagSum {
  const lag = sums.reduce((total, one) => total + one.lag, 0)
  // A group has an offset in its retry topic from its first heartbeat on.
  const hasOffsets = lag > 0 || sums.some((one) => one.hasOffsets && !isRetryTopic(one.topic))
  const isLagExact = isComplete && hasOffsets && sums.every(({ isExact }) => isExact)
  return { lag: isLagExact || lag > 0 ? lag : null, isLagExact }
}
