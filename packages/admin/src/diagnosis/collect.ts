import type { Clock } from '@apogee/env'
import {
  ApogeeRequestCode,
  dlqTopicOf,
  isReadable,
  isRetryTopic,
  KVTable,
  RequestCode,
  retryTopicOf,
  SilentFailureSummaries,
  SilentFailuresHeader,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../admin-error.ts'
import { viewable } from '../operations/access/own-rights.ts'
import { type Answers, inParallel, type Problem, tryEach } from '../operations/answers.ts'
import { BrokerOperations } from '../operations/broker-operations.ts'
import { ClientOperations, type ConnectedClient } from '../operations/client-operations.ts'
import { ClusterOperations } from '../operations/cluster-operations.ts'
import { type QueueLag, queueKey, totalsOf } from '../operations/group-lag.ts'
import { GroupOperations } from '../operations/group-operations.ts'
import { damageOf } from '../operations/integrity-status.ts'
import type { RunningInfo } from '../operations/running-info.ts'
import { TopicOperations } from '../operations/topic/topic-operations.ts'
import type { Where } from '../operations/where.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'
import type { BrokerFailure, GroupSnapshot, GroupSwitch, TopicRead } from './snapshot.ts'
import { uncommittedQueues } from './uncommitted-queues.ts'

/** Takes the snapshots of one diagnosis. A server or consumer that has not answered once is not waited for again. */
export class Collector {
  readonly clock: Clock
  private readonly transport: AdminTransport
  private readonly sparing: AdminTransport
  private readonly cluster: ClusterOperations
  readonly topics: TopicOperations
  readonly groups: GroupOperations
  readonly clients: ClientOperations
  /** Asks consumers, and does not remember failures: a silent consumer says nothing about the broker in between. */
  private readonly asker: ClientOperations
  private readonly silentClients = new Map<string, Problem>()

  constructor(transport: AdminTransport) {
    const sparing = transport.sparing(Math.min(transport.timeoutMs, ANSWER_MS))
    this.transport = transport
    this.clock = transport.clock
    const cluster = new ClusterOperations(sparing)
    const brokers = new BrokerOperations(sparing, cluster)
    const topics = new TopicOperations(sparing, cluster)
    const clients = new ClientOperations(sparing, cluster, brokers, topics)
    this.sparing = sparing
    this.cluster = cluster
    this.topics = topics
    this.clients = clients
    this.asker = new ClientOperations(transport, cluster, brokers, topics)
    this.groups = new GroupOperations(sparing, { cluster, brokers, topics, clients })
  }

  /**
   * Asks brokers and consumers for everything that `diagnose` needs. Those that do not answer are in `problems`. Rejects
   * with ADMIN_GROUP_NOT_FOUND when no broker knows the group and none of its members is online.
   */
  async snapshot(group: string, where: Where = {}): Promise<GroupSnapshot> {
    const [connections, switches, lag, silentFailures] = await Promise.all([
      this.clients.consumers(group, where),
      configOf(this, group, where),
      lagOf(this, group, where),
      this.silentFailures(group, where),
    ])
    // A broker that creates groups by itself may have no configuration of this one. Online members show that it exists.
    const isKnown = connections.clients.length > 0 || switches.problems.length > 0
    if (switches.error !== null && !isKnown && silentFailures.length === 0) throw switches.error
    const subscribed = connections.subscriptions.map(({ topic }) => topic)
    const wanted = new Set([...subscribed, ...lag.queues.map(({ topic }) => topic)])
    const visible = await viewable(this.transport, 'Topic', [...wanted, dlqTopicOf(group)])
    const names = [...wanted].filter((one) => !isRetryTopic(one) && visible.includes(one)).sort()
    const [running, topics, retryMessages, dlqMessages] = await Promise.all([
      this.running(group, connections.clients),
      inParallel(names, (topic) => readTopic(this, topic, where)),
      messagesIn(this, retryTopicOf(group)),
      visible.includes(dlqTopicOf(group)) ? messagesIn(this, dlqTopicOf(group)) : null,
    ])
    const isBroadcasting = connections.messageModel === 'BROADCASTING'
    const reads = topics.map(({ read }) => read)
    // Members of a broadcasting group keep their offsets themselves, each its own.
    const progress = progressOf(lag, isBroadcasting ? [] : running.results, reads)
    return {
      group,
      takenMs: this.clock.wallMs(),
      clients: connections.clients,
      isBroadcasting,
      switches: switches.results,
      topics: reads,
      ...progress,
      running: running.results,
      retryMessages: withPopRetries(group, retryMessages, progress.retryLags),
      dlqMessages,
      silentFailures,
      missingLogFiles: await this.missingLogFiles(reads, where),
      problems: unique([
        ...connections.problems,
        ...switches.problems,
        ...lag.problems,
        ...running.problems,
        ...topics.flatMap(({ problems }) => problems),
      ]),
    }
  }

  /** Errors are not problems: older brokers lack the request, and the other requests report an unreachable broker. */
  private async silentFailures(group: string, where: Where): Promise<BrokerFailure[]> {
    const code = ApogeeRequestCode.GET_SILENT_FAILURES
    const request = { code, header: SilentFailuresHeader, values: { group } }
    const brokers = await this.cluster.readers(where)
    const { results } = await tryEach(
      brokers,
      ({ address }) => address,
      async ({ address, brokerName }) => {
        const failures = await this.sparing.callBody(address, request, SilentFailureSummaries)
        return failures.map((failure) => ({ ...failure, brokerName }))
      },
    )
    return results.flat()
  }

  /** Asks only brokers with a queue that has lost its beginning, and only with permission to view their cluster. */
  private async missingLogFiles(reads: readonly TopicRead[], where: Where): Promise<string[]> {
    const trimmed = reads.flatMap(({ queues }) => queues).filter(({ minOffset }) => minOffset > 0)
    if (trimmed.length === 0) return []
    const names = new Set(trimmed.map(({ brokerName }) => brokerName))
    const brokers = (await this.cluster.readers(where)).filter((one) => names.has(one.brokerName))
    const clusters = [...new Set(brokers.map(({ clusterName }) => clusterName))]
    const visible = await viewable(this.transport, 'Cluster', clusters)
    const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO, header: {}, values: {} }
    const { results } = await tryEach(
      brokers.filter(({ clusterName }) => visible.includes(clusterName)),
      ({ address }) => address,
      async ({ address, brokerName }) => {
        const damage = damageOf((await this.sparing.callBody(address, request, KVTable)).table)
        const unrepaired = damage === null || damage === 'malformed' ? [] : damage.unrepaired
        return unrepaired.some(({ kind }) => kind === 'log_file') ? [brokerName] : []
      },
    )
    return results.flat()
  }

  private async running(
    group: string,
    clients: readonly ConnectedClient[],
  ): Promise<Answers<RunningInfo>> {
    const asked = clients.filter(({ clientId }) => !this.silentClients.has(clientId))
    const { results, problems } = await tryEach(
      asked,
      ({ clientId }) => clientId,
      (client) => this.asker.runningInfo(group, client, false, ANSWER_MS),
    )
    for (const problem of problems) this.silentClients.set(problem.target, problem)
    const silent = clients.flatMap(({ clientId }) => this.silentClients.get(clientId) ?? [])
    return { results, problems: silent }
  }
}

/** Time for a server or consumer to answer, milliseconds. So two snapshots and their interval stay below ten seconds. */
const ANSWER_MS = 2_500

type Switches = Answers<GroupSwitch> & { readonly error: unknown }

async function configOf(deps: Collector, group: string, where: Where): Promise<Switches> {
  try {
    const { results, problems } = await deps.groups.describe(group, where)
    const switches = results.map(({ broker, value }) => ({
      brokerName: broker.brokerName,
      consumeEnable: value.consumeEnable,
    }))
    return { results: switches, problems, error: null }
  } catch (error) {
    if (!isCode(error, AdminErrorCode.GROUP_NOT_FOUND)) throw error
    return { results: [], problems: [], error }
  }
}

async function lagOf(
  deps: Collector,
  group: string,
  where: Where,
): Promise<Pick<Awaited<ReturnType<GroupOperations['lag']>>, 'queues' | 'problems'>> {
  try {
    return await deps.groups.lag(group, where)
  } catch (error) {
    if (!isCode(error, AdminErrorCode.GROUP_NOT_FOUND)) throw error
    return { queues: [], problems: [] }
  }
}

/** Joins the figures of the brokers with what members tell about queues in which the group has no offset. */
function progressOf(
  { problems, queues }: Awaited<ReturnType<typeof lagOf>>,
  running: readonly RunningInfo[],
  reads: readonly TopicRead[],
): Required<Pick<GroupSnapshot, 'lags' | 'retryLag' | 'retryLags' | 'totals'>> {
  const retryLags = queues.filter(({ topic }) => isRetryTopic(topic))
  const committed = queues.filter((one) => !isRetryTopic(one.topic) && one.unknown !== 'no-offset')
  const told = uncommittedQueues(running, reads, committed)
  const toldKeys = new Set(told.map(queueKey))
  const all = [...queues.filter((queue) => !toldKeys.has(queueKey(queue))), ...told]
  return {
    lags: [...committed, ...told],
    retryLag: retryLags.reduce((sum, { lag }) => sum + lag, 0),
    retryLags,
    totals: totalsOf(all, problems),
  }
}

/** Adds the messages that were ever written to the retry topics of POP to those of the retry topic that the group pulls. */
function withPopRetries(
  group: string,
  pulled: number | null,
  retryLags: readonly QueueLag[],
): number | null {
  const popped = retryLags.filter(({ topic }) => topic !== retryTopicOf(group))
  if (popped.length === 0) return pulled
  return popped.reduce((sum, { brokerOffset }) => sum + brokerOffset, pulled ?? 0)
}

async function readTopic(
  deps: Collector,
  topic: string,
  where: Where,
): Promise<{ read: TopicRead; problems: readonly Problem[] }> {
  const nothing = { routedBrokers: [], readableQueues: [], queues: [] }
  const configured = await orEmpty(deps.topics.describe(topic, where))
  const configuredBrokers = configured.results.map(({ broker }) => broker.brokerName)
  try {
    const { queueDatas } = await deps.topics.route(topic)
    const { results, problems } = await deps.topics.stats(topic)
    const readableQueues = queueDatas.flatMap(({ brokerName, perm, readQueueNums }) =>
      isReadable(perm)
        ? Array.from({ length: readQueueNums }, (_, queueId) => ({ brokerName, queueId }))
        : [],
    )
    const routedBrokers = queueDatas.map(({ brokerName }) => brokerName)
    const read = { topic, routedBrokers, configuredBrokers, readableQueues, queues: results }
    return { read, problems: [...configured.problems, ...problems] }
  } catch (error) {
    if (!isCode(error, AdminErrorCode.TOPIC_NOT_FOUND)) throw error
    return { read: { topic, configuredBrokers, ...nothing }, problems: configured.problems }
  }
}

async function orEmpty<T>(answers: Promise<Answers<T>>): Promise<Answers<T>> {
  try {
    return await answers
  } catch (error) {
    if (!isCode(error, AdminErrorCode.TOPIC_NOT_FOUND)) throw error
    return { results: [], problems: [] }
  }
}

async function messagesIn(deps: Collector, topic: string): Promise<number | null> {
  try {
    const { results } = await deps.topics.stats(topic)
    return results.reduce((sum, { maxOffset }) => sum + maxOffset, 0)
  } catch (error) {
    if (!isCode(error, AdminErrorCode.TOPIC_NOT_FOUND)) throw error
    return null
  }
}

function isCode(error: unknown, code: AdminErrorCode): boolean {
  return error instanceof AdminError && error.code === code
}

function unique(problems: readonly Problem[]): Problem[] {
  return [...new Map(problems.map((one) => [`${one.target} ${one.code}`, one])).values()]
}
