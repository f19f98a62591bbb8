import { compareText, insert, mapSteps, sortSteps } from '@apogee/base'
import { inSlices } from '@apogee/env'
import { type GroupListing, isRetryTopic, type TopicSums } from '@apogee/protocol'
import { permittedAt } from './access/own-rights.ts'
import { type Answers, askServers, inParallel, tryEach } from './answers.ts'
import {
  type ClientOperations,
  type GroupConnections,
  mergedConnections,
} from './client-operations.ts'
import { statsOfTopics } from './group-lag.ts'
import { isBuiltInGroup } from './group-settings.ts'
import { type BrokerSums, type GroupSumsDeps, lagSumOf, sumsAt, topicSumsOf } from './group-sums.ts'
import { merged } from './partial-results.ts'
import { groupTable } from './table-pages.ts'
import { trafficAt } from './topic/topic-traffic.ts'
import type { BrokerTarget, Where } from './where.ts'

/** A group, summed up over all brokers that have it. */
export interface GroupSummary {
  readonly group: string
  readonly brokers: readonly string[]
  readonly isSystem: boolean
  readonly consumeEnable: boolean
  readonly consumeMessageOrderly: boolean
  readonly retryMaxTimes: number
  /** Null when nothing of it is known, for example because the group has no offsets. */
  readonly lag: number | null
  /** False when `lag` is a lower bound; `lag()` tells why. */
  readonly isLagExact: boolean
  readonly consumeTps: number
  /** Null when connections were not asked for. */
  readonly connections: GroupConnections | null
}

type ListDeps = Omit<GroupSumsDeps, 'topics'> & { readonly clients: ClientOperations }

type Listed = BrokerSums & { readonly settings: GroupListing }

interface BrokerList {
  readonly broker: BrokerTarget
  readonly groups: ReadonlyMap<string, Listed>
}

/** See GroupOperations.list. */
export async function listGroups(
  deps: ListDeps,
  where: Where,
  withConnections: boolean,
): Promise<Answers<GroupSummary>> {
  const { clock, scope } = deps.transport
  const answers = await askServers(await deps.cluster.readers(where), async (broker) => ({
    broker,
    groups: await listAt(deps, broker.address, withConnections),
  }))
  const lists = answers.results
  const unsorted = [...new Set(lists.flatMap(({ groups }) => [...groups.keys()]))]
  const names = await inSlices(clock, sortSteps(unsorted, compareText))
  const problems = merged(answers.problems, scope?.problems)
  const unbegun = new Set(
    (await inParallel(lists, (list) => unbegunAt(deps, list, lists, names))).flat(),
  )
  const connections = withConnections
    ? await inParallel(names, (group) => connectionsOf(deps, group, lists))
    : []
  const summaries = mapSteps(names.entries(), ([at, group]) => ({
    ...summaryOf(group, lists, problems.length === 0 && !unbegun.has(group)),
    connections: connections[at] ?? null,
  }))
  return { results: await inSlices(clock, summaries), problems }
}

/** Apache's brokers and earlier versions send the settings separately. */
async function listAt(
  deps: ListDeps,
  address: string,
  withConnections: boolean,
): Promise<ReadonlyMap<string, Listed>> {
  const { transport } = deps
  const sums = await sumsAt(deps, address, { forList: true, withConnections })
  if ([...sums.values()].every(({ settings }) => settings !== undefined)) {
    return sums as Map<string, Listed>
  }
  const permitted = await permittedAt(transport, address, 'Group')
  const configs = permitted?.groups ?? (await groupTable(transport, address)).values()
  const groups = new Map<string, Listed>()
  for (const settings of configs) {
    const group = settings.groupName
    groups.set(group, { group, members: null, topics: [], ...sums.get(group), settings })
  }
  return groups
}

/**
 * Returns the groups that have begun a topic on other brokers only, while this one has messages of it. A broker does not
 * list a topic of which the group has no offset there, so the sum would lack these messages without saying so.
 */
async function unbegunAt(
  { transport }: ListDeps,
  { broker: { address }, groups }: BrokerList,
  lists: readonly BrokerList[],
  names: readonly string[],
): Promise<string[]> {
  // Apache's brokers report nothing about a topic without offsets.
  if (lists.length === 1 || groups.values().next().value?.members === null) return []
  const missing = new Map<string, string[]>()
  for (const group of names) {
    const listed = new Set(groups.get(group)?.topics.map(({ topic }) => topic))
    for (const { topic } of topicsOf(group, lists)) {
      if (isRetryTopic(topic) || listed.has(topic)) continue
      listed.add(topic)
      const topics = missing.get(group) ?? insert(missing, group, [])
      topics.push(topic)
    }
  }
  if (missing.size === 0) return []
  // A failure is reported below, as a lag that is not exact.
  const traffic = await trafficAt(transport, address).catch(() => null)
  const { problems, results } = await tryEach(
    [...missing],
    ([group]) => group,
    async ([group, topics]) => {
      if (traffic !== null) {
        return topics.some((topic) => (traffic.get(topic)?.stored ?? 0) !== 0) ? [group] : []
      }
      const offsetTable = await statsOfTopics(transport, address, group, topics)
      const sums = topicSumsOf(group, { offsetTable, consumeTps: 0 })
      return sums.every(({ isExact }) => isExact) ? [] : [group]
    },
  )
  return [...results.flat(), ...problems.map(({ target }) => target)]
}

function topicsOf(group: string, lists: readonly BrokerList[]): TopicSums[] {
  return lists.flatMap(({ groups }) => groups.get(group)?.topics ?? [])
}

/** Asks about this group only if a broker may have members that its list does not include. */
async function connectionsOf(
  { clients }: ListDeps,
  group: string,
  lists: readonly BrokerList[],
): Promise<GroupConnections> {
  const parts = lists.map(({ broker, groups }) => ({ broker, sums: groups.get(group) }))
  if (parts.some(({ sums }) => sums && sums.members !== 0 && sums.connections === undefined)) {
    return await clients.consumersAt(
      group,
      lists.map(({ broker }) => broker),
    )
  }
  const infos = parts.map(({ broker, sums }) => ({
    address: broker.address,
    info: sums?.connections ?? null,
  }))
  const found: GroupConnections & Pick<Answers<never>, 'problems'> = {
    ...mergedConnections(group, infos),
    problems: [],
  }
  return found
}

function summaryOf(
  group: string,
  lists: readonly BrokerList[],
  isComplete: boolean,
): Omit<GroupSummary, 'connections'> {
  const having = lists.filter(({ groups }) => groups.has(group))
  const { settings } = having[0]!.groups.get(group)!
  const topics = topicsOf(group, having)
  return {
    group,
    brokers: having.map(({ broker }) => broker.brokerName || broker.address).sort(compareText),
    isSystem: isBuiltInGroup(group),
    consumeEnable: settings.consumeEnable,
    consumeMessageOrderly: settings.consumeMessageOrderly,
    retryMaxTimes: settings.retryMaxTimes,
    ...lagSumOf(topics, isComplete),
    consumeTps: topics.reduce((sum, { consumeTps }) => sum + consumeTps, 0),
  }
}
