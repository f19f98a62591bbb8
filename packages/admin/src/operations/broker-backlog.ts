import {
  type ConsumeStats,
  DLQ_GROUP_TOPIC_PREFIX,
  isRetryTopic,
  KVTable,
  RequestCode,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../admin-error.ts'
import { inParallel, tryEach } from './answers.ts'
import type { ClientOperations } from './client-operations.ts'
import type { DeadLetterOperations } from './dead-letters/dead-letter-operations.ts'
import { consumeStatsAt, type GroupLag, lagOf, type QueueLag, totalsOf } from './group-lag.ts'
import { isBuiltInGroup } from './group-operations.ts'
import { type GroupSumsDeps, sumsAt } from './group-sums.ts'
import { mayHaveMessages, trafficOf } from './topic/topic-traffic.ts'

export type BacklogDeps = GroupSumsDeps & {
  readonly clients: ClientOperations
  readonly deadLetters: DeadLetterOperations
}
type BacklogKind = 'unread' | 'inflight' | 'retries' | 'scheduled' | 'transactions'
/** The messages that a master has yet to deliver. A pull consumer's delayed retry also counts as scheduled. */
export type BrokerBacklog = Record<BacklogKind, number>

/** If more groups are behind, all groups are read in pages. */
const SINGLE_REQUESTS_MAX = 1000

/** Rejects with a retriable error while a figure is unknown. */
export async function backlogOf(
  { brokers, clients, cluster, transport }: BacklogDeps,
  brokerName: string,
): Promise<{ stage: number; backlog: BrokerBacklog; lags: GroupLag[]; read: Set<string> }> {
  const master = (await cluster.targets({ brokerName }))[0]!
  const { address } = master
  const header = { withUnread: 'boolean' } as const
  const query = { code: RequestCode.GET_BROKER_RUNTIME_INFO, header, values: { withUnread: true } }
  const { table } = await transport.callBody(address, query, KVTable)
  if (!table.has('retirementStage')) {
    const message = `${brokerName} is an Apache or older Apogee broker: drain it with brokerPermission=4, stop it, and then retire it with --accept-loss`
    throw new AdminError(AdminErrorCode.NOT_SUPPORTED, message)
  }
  const backlog = { unread: 0, inflight: 0, retries: 0, scheduled: 0, transactions: 0 }
  for (const [key, text] of table) {
    const [value = 0, end = 0] = text.split(',').map(Number)
    if (key.startsWith('scheduleMessageOffset_')) backlog.scheduled += end - value
    if (key === 'timerCongestNum' || key === 'timerOffsetBehind') backlog.scheduled += value
    if (key === 'openTransactions') backlog.transactions = value
  }
  const { groups, read } = await groupsBehind({ brokers, transport }, address)
  const lags: GroupLag[] = []
  for (const [group, all] of groups) {
    if (isBuiltInGroup(group)) continue
    const lag = lagOf(group, all)
    const online = lag.totalInflight > 0 ? await clients.consumersAt(group, [master]) : null
    const isBroadcasting = online?.messageModel === 'BROADCASTING'
    const awaited = lag.queues.map((queue) => deliverable(queue, isBroadcasting))
    lags.push({ ...lag, queues: awaited, ...totalsOf(awaited, []) })
  }
  const queues = lags.flatMap((lag) => lag.queues).filter(({ unknown }) => unknown !== 'no-offset')
  if (table.get('brokerActive') !== 'true' || queues.some(({ unknown }) => unknown))
    throw new AdminError(AdminErrorCode.BUSY, 'the backlog is not known yet', { retriable: true })
  for (const { inflight, ready = 0, topic, waiting = 0 } of queues) {
    backlog[isRetryTopic(topic) ? 'retries' : 'unread'] += ready
    backlog.inflight += inflight
    backlog.retries += waiting
  }
  return { stage: Number(table.get('retirementStage')), backlog, lags, read }
}

/** Returns the queues of at least the groups that may have lag, and the topics that any group reads. */
async function groupsBehind(
  deps: Pick<BacklogDeps, 'brokers' | 'transport'>,
  address: string,
): Promise<{ groups: [string, ConsumeStats[]][]; read: Set<string> }> {
  const read = new Set<string>()
  const behind: string[] = []
  for (const { group, topics } of (await sumsAt(deps, address, { forList: true })).values()) {
    if (isBuiltInGroup(group)) continue
    const begun = topics.filter(({ hasOffsets }) => hasOffsets)
    for (const { topic } of begun) read.add(topic)
    if (begun.some(({ isExact, lag }) => lag > 0 || !isExact)) behind.push(group)
  }
  if (behind.length > SINGLE_REQUESTS_MAX) {
    const { consumeStatsList } = await deps.brokers.consumeStats(address)
    return { groups: consumeStatsList.flatMap((one) => [...one]), read }
  }
  const groups = await inParallel(
    behind,
    async (consumerGroup): Promise<[string, ConsumeStats[]]> => [
      consumerGroup,
      [await consumeStatsAt(deps.transport, address, { consumerGroup })],
    ],
  )
  return { groups, read }
}

/**
 * Leaves out the lag that never ends on a read-only broker, although nobody waits for it. LitePull commits only up to its
 * last matching message, and a broadcasting group never moves the offsets that it stored before it began to broadcast.
 */
function deliverable(queue: QueueLag, isBroadcasting: boolean): QueueLag {
  const { blockingOffset, brokerOffset, inflight, lag, waiting = 0 } = queue
  if (blockingOffset === brokerOffset) return { ...queue, ready: 0, inflight: 0, lag: waiting }
  return isBroadcasting ? { ...queue, inflight: 0, lag: lag - inflight } : queue
}

export async function lossWarnings(
  { cluster, deadLetters, topics, transport }: BacklogDeps,
  name: string,
  { lags, read }: { lags: readonly GroupLag[]; read: ReadonlySet<string> },
): Promise<string[]> {
  const traffic = await trafficOf(transport, await cluster.targets({ brokerName: name }))
  const hosted = (await topics.list()).results.filter(({ brokers }) => brokers.includes(name))
  const { problems, results } = await tryEach(
    hosted.filter(({ topic }) => mayHaveMessages(traffic, topic)),
    ({ topic }) => topic,
    async ({ kind, topic }) => {
      if (kind === 'dlq') {
        const { parts } = await deadLetters.select(topic.slice(DLQ_GROUP_TOPIC_PREFIX.length))
        const isOpen = parts.some((one) => one.queue.queue.brokerName === name && one.offsets.size)
        return isOpen ? `${topic} has open dead letters.` : []
      }
      if (kind !== 'normal' || read.has(topic)) return []
      const isUnread =
        traffic !== null ||
        (await topics.stats(topic)).results.some(
          (one) => one.brokerName === name && one.maxOffset > one.minOffset,
        )
      return isUnread ? `${topic} has messages that no group reads.` : []
    },
  )
  const only = hosted.filter(({ brokers, kind }) => kind === 'normal' && brokers.length === 1)
  return [
    ...lags.flatMap(({ group, totalLag }) => (totalLag > 0 ? `${group} has a backlog.` : [])),
    ...only.map(({ topic }) => `${topic} exists only on ${name}.`),
    ...results.flat(),
    ...problems.map(({ message, target }) => `${target} could not be checked: ${message}`),
  ]
}
