// Lists and resends the messages that only the former primary site had.
import { isMalformed } from '@apogee/base'
import {
  type DelayLevels,
  isDlqTopic,
  isRetryTopic,
  MessageConst,
  OPEN_TAILS_KEY,
  parseDelayLevels,
  SystemTopic,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { type AdminTransport, invalidAnswer } from '../../transport/admin-transport.ts'
import { type Problem, problemOf } from '../answers.ts'
import { ClusterOperations } from '../cluster-operations.ts'
import type { FoundMessage } from '../message/found-message.ts'
import { queryBroker } from '../message/key-query.ts'
import { MessageSender, type SendPlace, writablePlaces } from '../message/message-sender.ts'
import { resentMessage, resentPlace } from '../message/resent-place.ts'
import { missing } from '../missing-brokers.ts'
import { runtimeNumber } from '../runtime-values.ts'
import { configAt } from '../server-config.ts'
import { TopicOperations } from '../topic/topic-operations.ts'
import { SavedLog } from './saved-log.ts'
import { readDecisions, realTopicOf, type SkipReason } from './saved-records.ts'
import {
  isActiveMaster,
  readOtherSites,
  readSite,
  type Site,
  type SiteBroker,
  type SiteSelection,
} from './sites.ts'

export interface UnreplicatedOptions extends SiteSelection {
  /** Topics whose messages are not resent. */
  readonly excludedTopics?: readonly string[]
  /** Ends the work after the current page. */
  readonly signal?: AbortSignal
}

export interface UnreplicatedRecord {
  /** With the topic and queue that it was sent to. A delayed message has `dueMs`. */
  readonly message: FoundMessage
  readonly status: 'pending' | 'resent' | 'dismissed' | SkipReason
}

export interface UnreplicatedPage {
  readonly records: readonly UnreplicatedRecord[]
  readonly problems: readonly Problem[]
}

type Outcome = 'pending' | 'resent' | 'dismissed'

const PAGE_RECORDS = 100
const SAME_ID_MAX = 32

/** Gives every message that needs it this outcome. A failure ends the work on its broker name, which keeps the order. */
export async function* walkUnreplicated(
  transport: AdminTransport,
  outcome: Outcome,
  options: UnreplicatedOptions,
): AsyncGenerator<UnreplicatedPage> {
  const local = await readSite(transport, options)
  if (local.names.length === 0)
    throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, 'no selected broker is registered')
  const others = await readOtherSites(transport, local, options)
  const sites = [local, ...others.results]
  const problems = [others, ...sites].flatMap((one) => one.problems)
  if (problems.length > 0) yield { records: [], problems }
  const all = sites.flatMap(({ brokers }) => brokers)
  for (const [name, brokers] of Map.groupBy(all, ({ brokerName }) => brokerName)) {
    const latestMs = Math.max(...brokers.map(({ site }) => site?.switchedAtMs ?? 0))
    const mayHaveSaved = brokers.some(
      ({ runtime, site }) => site !== null || runtimeNumber(runtime, OPEN_TAILS_KEY),
    )
    if (!mayHaveSaved || options.signal?.aborted) continue
    const current = brokers.filter(
      ({ runtime, site }) => runtime !== null && (site?.switchedAtMs ?? 0) === latestMs,
    )
    const log = await SavedLog.open(
      transport,
      name,
      current.map(({ address }) => address),
    )
    const waiting = brokers.filter(
      (one) =>
        one.runtime !== null &&
        (!current.includes(one) || (one.site?.role === 'standby' && one.site.source === null)),
    )
    const unknown = waiting.map(({ address }) =>
      missing(address, 'is not replicating yet, so it may have further messages'),
    )
    const missed = [...log.problems, ...unknown]
    if (missed.length > 0) yield { records: [], problems: missed }
    const master = current.find(isActiveMaster)
    if (master === undefined)
      yield { records: [], problems: [missing(name, 'has no master at its primary site')] }
    else yield* walkLog(log, new Primary(transport, sites, master), outcome, options)
  }
}

async function* walkLog(
  log: SavedLog,
  primary: Primary,
  outcome: Outcome,
  { excludedTopics, signal }: UnreplicatedOptions,
): AsyncGenerator<UnreplicatedPage> {
  const records: UnreplicatedRecord[] = []
  const problems: Problem[] = []
  let handledBelow = 0
  const save = async (): Promise<void> => {
    if (outcome !== 'pending') await log.resolveBelow(handledBelow)
  }
  try {
    const judge = await readDecisions(log.records(signal))
    if (signal?.aborted) return
    for await (const record of log.records()) {
      handledBelow = record.physicalOffset
      if (records.length === PAGE_RECORDS) {
        await save()
        yield { records: records.splice(0), problems: [] }
        if (signal?.aborted) return
      }
      const message = await primary.asSent(record)
      let status: UnreplicatedRecord['status'] = judge(record) ?? outcome
      if (status === outcome && excludedTopics?.includes(message.topic)) status = 'excluded'
      if ((status === outcome || status === 'undecided') && (await primary.has(message)))
        status = 'present'
      if (status === 'resent') await primary.send(message)
      records.push({ message, status })
    }
    handledBelow = Number.POSITIVE_INFINITY
  } catch (error) {
    const problem = problemOf(log.brokerName, error)
    problems.push({
      ...problem,
      message: `${log.brokerName} stopped at offset ${handledBelow}: ${problem.message}`,
    })
  }
  await save().catch((error: unknown) => problems.push(problemOf(log.brokerName, error)))
  for (const [target, bytes] of log.damage) {
    const message = `${target} has ${bytes} damaged bytes, whose messages are lost unless another replica has them`
    problems.push({ target, code: AdminErrorCode.FILE, message, retriable: false })
  }
  yield { records, problems }
}

/** The current master of a broker name, at whichever site. */
class Primary {
  private readonly transport: AdminTransport
  private readonly master: SiteBroker
  private readonly sender: MessageSender
  private readonly places = new Map<string, SendPlace[]>()
  private levels: DelayLevels | null = null

  constructor(local: AdminTransport, sites: readonly Site[], master: SiteBroker) {
    const transport = local.forNameServers(
      sites.find(({ brokers }) => brokers.includes(master))!.nameservers,
    )
    this.transport = transport
    this.master = master
    this.sender = new MessageSender(
      transport,
      new TopicOperations(transport, new ClusterOperations(transport)),
    )
  }

  async asSent(record: FoundMessage): Promise<FoundMessage> {
    const { properties, queueId, storeMs } = record
    const topic = realTopicOf(record)
    if (topic === record.topic) return record
    const sent = {
      ...record,
      topic,
      queueId: Number(properties.get(MessageConst.REAL_QUEUE_ID)),
      queueOffset: -1,
    }
    if (record.topic === SystemTopic.TRANS_HALF) return sent
    if (record.topic === SystemTopic.TIMER)
      return { ...sent, dueMs: Number(properties.get(MessageConst.TIMER_OUT_MS)) + 1 }
    this.levels ??= await this.readLevels()
    return { ...sent, dueMs: storeMs + this.levels.delayMs(queueId + 1) }
  }

  /** Finds a producer's own retry, a transaction that was replicated, and a resend whose progress was not stored. */
  async has({ body, msgId: key, topic }: FoundMessage): Promise<boolean> {
    // An earlier retry has the same ID.
    if (isRetryTopic(topic)) return false
    const query = {
      topic,
      key,
      indexType: 'U',
      beginMs: 0,
      endMs: Number.MAX_SAFE_INTEGER,
      max: SAME_ID_MAX,
    } as const
    const { messages } = await queryBroker(this.transport, this.master, query)
    return messages.some(
      (one) => one.withheld === undefined && Buffer.compare(one.body, body) === 0,
    )
  }

  async send(message: FoundMessage): Promise<void> {
    const { msgId, topic } = message
    if (!this.places.has(topic))
      this.places.set(topic, writablePlaces(await this.sender.routeForSend(topic)))
    const place =
      resentPlace(this.places.get(topic)!, message, topic) ?? (await this.sender.placeFor(topic))
    const copy = resentMessage(message, topic)
    // A message without a UNIQ_KEY would otherwise get a new ID.
    const properties = new Map(copy.properties).set(MessageConst.UNIQ_KEY, msgId)
    const origin = message.properties.get(MessageConst.RETRY_TOPIC)
    if (origin !== undefined && (isRetryTopic(topic) || isDlqTopic(topic)))
      properties.set(MessageConst.RETRY_TOPIC, origin)
    await this.sender.send({ ...copy, properties }, place)
  }

  private async readLevels(): Promise<DelayLevels> {
    const { address } = this.master
    const levels = parseDelayLevels(
      (await configAt(this.transport, address)).get('messageDelayLevel') ?? '',
    )
    if (isMalformed(levels)) throw invalidAnswer(address, levels.detail)
    return levels
  }
}
