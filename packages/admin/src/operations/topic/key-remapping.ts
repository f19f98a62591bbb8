// Finds the topics whose writable queues a change alters. Producers map a sharding key to a position in that list, and any
// topic can have sharding keys, whatever its type.

import { compareText } from '@apogee/base'
import { isWriteable, ResponseCode, type TopicConfig, type TopicRouteData } from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { AdminErrorCode } from '../../admin-error.ts'
import { inParallel, orNull, tryEach } from '../answers.ts'
import { firstNames } from '../first-names.ts'
import { ORDER_NAMESPACE } from '../namesrv-operations.ts'
import type { ChangedTopic } from './topic-changer.ts'
import { kindOf } from './topic-settings.ts'

/** Returns the warning for the results of the functions below; null if there are none. */
export function remapText(topics: readonly string[]): string | null {
  if (topics.length === 0) return null
  return `Sharding keys of ${firstNames([...new Set(topics)], ', ')} will map to different queues, so new messages may overtake old ones.`
}

function writable(config: Pick<TopicConfig, 'perm' | 'writeQueueNums'> | null): number {
  return config !== null && isWriteable(config.perm) ? config.writeQueueNums : 0
}

function routeOf(admin: Admin, topic: string): Promise<TopicRouteData | null> {
  return orNull(admin.topics.route(topic), ResponseCode.TOPIC_NOT_EXIST)
}

/** A topic that is new to the whole cluster has no keys yet. */
export async function remappedByTopics(
  admin: Admin,
  changes: readonly ChangedTopic[],
): Promise<string[]> {
  const resized = changes.filter(
    ({ before, value }) =>
      writable(before) !== writable(value) && kindOf(value.topicName) === 'normal',
  )
  const names = new Set(resized.map(({ value }) => value.topicName))
  const known = new Set(changes.flatMap(({ before }) => before?.topicName ?? []))
  const routed = await routedAmong(
    admin,
    [...names].filter((topic) => !known.has(topic)),
  )
  return [...names].filter((topic) => known.has(topic) || routed.has(topic))
}

async function routedAmong(admin: Admin, topics: readonly string[]): Promise<Set<string>> {
  // A NameServer can refuse to list its topics.
  const listed = await tryEach(topics.length > 1 ? ['list'] : [], String, () =>
    admin.topics.names(),
  )
  if (listed.results.length > 0) return new Set(listed.results[0])
  const { problems, results } = await tryEach(topics, String, async (topic) =>
    (await routeOf(admin, topic)) === null ? [] : [topic],
  )
  return new Set([...results.flat(), ...problems.map(({ target }) => target)])
}

/** For a broker that gains or loses its write permission. */
export async function remappedByBroker(
  admin: Admin,
  where: { readonly brokerName: string } | { readonly brokerAddr: string },
): Promise<string[]> {
  const { problems, results } = await tryEach([where], String, (one) => admin.topics.list(one))
  const isUnregistered = problems[0]?.code === AdminErrorCode.BROKER_NOT_FOUND
  if (isUnregistered && (await admin.cluster.absent(where)).length === 0) return []
  if (problems[0]?.code === AdminErrorCode.NAMESRV_UNREACHABLE) return []
  const topics = results[0]?.results.filter(({ kind }) => kind === 'normal')
  // The keys of a broker that is down are remapped too.
  return topics?.map(({ topic }) => topic) ?? [`any topic on ${Object.values(where)[0]}`]
}

/** `changes` has the new order configuration of each topic, or null to remove it. */
export async function remappedByOrderConf(
  admin: Admin,
  changes: ReadonlyMap<string, string | null>,
): Promise<string[]> {
  const remapped = await inParallel([...changes], async ([topic, conf]) => {
    const route = await routeOf(admin, topic)
    if (route === null) return []
    const unpinned = route.queueDatas
      .filter((queues) => writable(queues) > 0)
      .sort((a, b) => compareText(a.brokerName, b.brokerName))
      .map(({ brokerName, writeQueueNums }) => `${brokerName}:${writeQueueNums}`)
    const listOf = (text: string | null): string => text?.replace(/;$/, '') ?? unpinned.join(';')
    const old = await orNull(
      admin.namesrv.getKv(ORDER_NAMESPACE, topic),
      ResponseCode.QUERY_NOT_FOUND,
    )
    return listOf(old) === listOf(conf) ? [] : [topic]
  })
  return remapped.flat()
}
