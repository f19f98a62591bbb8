// Apogee's requests for lists of groups and topics, which replace several requests for each row.
import { TimeSlices } from '@apogee/env'
import {
  ApogeeRequestCode,
  type BodySource,
  encodeBodySteps,
  GetGroupSumsRequestHeader,
  type GroupSums,
  GroupSumsList,
  type GroupTraffic,
  type HeaderOf,
  type MessageRate,
  type TopicTraffic,
  TopicTrafficList,
} from '@apogee/protocol'
import { Action, type Caller, CLUSTER_GET, type Handler, handler } from '@apogee/remoting'
import { deadLettersOf, progressOf, sumsOf } from '../lag/group-sums.ts'
import { lagOfTopics } from '../lag/lag-answers.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { WindowCounter } from '../stats/window-counter.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import { connectionsOf } from './client-admin.ts'
import { type ConsumeStatsDeps, groupsOf, withSubscribed } from './consume-stats.ts'
import { Listings } from './listings.ts'
import { listedGroups } from './permitted-lists.ts'

type ListDeps = Omit<ConsumeStatsDeps, 'brokerAddr'>
type SumsRow = BodySource<GroupSums> & Pick<GroupSums, 'topics'>

/** After this time, the ages of the remaining groups are left unknown. */
const AGES_TIMEOUT_MS = 1000
const NO_DEAD_LETTERS = { deadLetters: 0, newDeadLetters: 0 }
/** Groups in one entry of a topic. */
const GROUPS_MAX = 256

/** GET_GROUP_SUMS, GET_TOPIC_TRAFFIC. */
export function listHandlers(deps: ListDeps): Handler[] {
  const sums = new Listings<SumsRow>(deps.clock)
  const traffic = new Listings<TopicTraffic>(deps.clock)
  return [
    handler({
      code: ApogeeRequestCode.GET_GROUP_SUMS,
      lane: 'admin',
      access: 'user',
      header: GetGroupSumsRequestHeader,
      handle: (request) =>
        sums.answer(request, {
          rows: () => sumsRows(deps, request.header, request.caller),
          bytesOf: ({ connections, group, members, topics }) =>
            80 + group.length + 90 * topics.length + (connections ? 100 + 70 * members : 0),
          encode: (rows) => encodeBodySteps(GroupSumsList, rows),
        }),
    }),
    handler({
      code: ApogeeRequestCode.GET_TOPIC_TRAFFIC,
      lane: 'admin',
      access: CLUSTER_GET,
      header: {},
      handle: (request) =>
        traffic.answer(request, {
          rows: () => trafficRows(deps),
          bytesOf: ({ groups, topic }) => 50 + topic.length + 30 * groups.length,
          encode: (rows) => encodeBodySteps(TopicTrafficList, rows),
        }),
    }),
  ]
}

async function* sumsRows(
  deps: ListDeps,
  { forList, withConnections }: HeaderOf<typeof GetGroupSumsRequestHeader>,
  caller: Caller,
): AsyncGenerator<SumsRow | null> {
  const { clock, consumers, lag } = deps
  await lag.whenLoaded()
  const slices = new TimeSlices(clock)
  const agesUntilMs = clock.monotonicMs() + AGES_TIMEOUT_MS
  for (const config of listedGroups(deps, caller)) {
    if (config === null) {
      yield null
      continue
    }
    const group = config.groupName
    const info = consumers.get(group)
    const members = info?.channels.size ?? 0
    const names = withSubscribed(deps, group)
    let isFirst = true
    for await (const lags of lagOfTopics(deps, group, names, slices)) {
      const row = { group, members, topics: lags.map((one) => sumsOf(deps, group, one)) }
      if (forList) {
        const isShown = isFirst && withConnections && info && caller.may('Group', group, Action.Get)
        yield { ...row, settings: config, connections: isShown ? connectionsOf(info) : undefined }
      } else {
        const progress = await progressOf(deps, group, lags, agesUntilMs)
        // Dead letters that cannot be read are reported as unknown.
        const dead = isFirst ? await deadLettersOf(deps, group).catch(() => ({})) : NO_DEAD_LETTERS
        yield { ...row, ...progress, ...dead }
      }
      isFirst = false
    }
  }
}

async function* trafficRows(deps: ListDeps): AsyncGenerator<TopicTraffic | null> {
  const { clock, stats, topics } = deps
  const slices = new TimeSlices(clock)
  for (const config of topics.all()) {
    const topic = config.topicName
    const stored = storedIn(deps, config)
    const sent = rateOf(config.counters.putNums, stats)
    let groups: GroupTraffic[] = []
    for (const group of groupsOf(deps, topic)) {
      if (slices.isOver()) await slices.next()
      if (group === null) continue
      if (groups.length === GROUPS_MAX) {
        yield { topic, stored, ...sent, groups }
        groups = []
      }
      groups.push({ group, ...rateOf(stats.findGroup(topic, group)?.getNums, stats) })
    }
    const isUnused = stored === 0 && sent.today === 0 && groups.length === 0
    yield isUnused ? null : { topic, stored, ...sent, groups }
    if (slices.isOver(config.readQueueNums)) await slices.next()
  }
}

function storedIn({ store }: ListDeps, config: TopicConfig): number {
  const { readQueueNums, topicName, writeQueueNums } = config
  let stored = 0
  try {
    for (let queueId = 0; queueId < Math.max(readQueueNums, writeQueueNums); queueId++) {
      stored += store.maxOffset(topicName, queueId) - store.minOffset(topicName, queueId)
    }
  } catch {
    return -1
  }
  return stored
}

function rateOf(counter: WindowCounter | undefined, stats: BrokerStats): MessageRate {
  if (counter === undefined) return { tps: 0, today: 0 }
  return { tps: stats.perSecond(counter), today: counter.window('day', stats.tick).sum }
}
