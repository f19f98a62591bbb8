// Finds replicas whose log starts after messages that are still needed. Such a replica has no replication lag.
import { KVTable, RequestCode, SystemTopic } from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { problemOf } from '../../admin-error.ts'
import { inParallel, tryEach } from '../../operations/answers.ts'
import { isApogee } from '../../operations/broker-identity.ts'
import { firstNames } from '../../operations/first-names.ts'
import { runtimeNumber } from '../../operations/runtime-values.ts'
import { siteOf } from '../../operations/standby/site-status.ts'
import {
  isInternal,
  type QueueRange,
  queueKey,
  StoreReader,
} from '../../operations/store-reader.ts'
import type { BrokerStatus } from '../../operations/where.ts'
import {
  type Need,
  needsOf,
  poppedMessages,
  RECORDS_MAX,
  rollWindowMs,
  timerCount,
  timersBelow,
} from '../needed-messages.ts'
import {
  brokerTarget,
  type Check,
  type ConfiguredBroker,
  ok,
  problem,
  skipped,
  warning,
} from './check.ts'

export type Member = ConfiguredBroker & BrokerStatus

interface Gap {
  readonly admin: Admin
  readonly nowMs: number
  readonly master: Member
  /** The member whose log starts first. */
  readonly longest: Member
  readonly short: Member
}

const ID = 'replica-log'
const HOUR_MS = 3_600_000
const STANDBY_TIMEOUT_MS = 2000
const WAITING: Partial<Record<Need['kind'], string>> = {
  delayed: 'delayed messages or retries',
  transactions: 'open transactions',
  pop: 'POP checkpoints',
}

/** Sends no request for a replica set if all its logs start at the same offset and the master's retention explains it. */
export async function examineReplicaLogs(
  admin: Admin,
  brokers: readonly Member[],
  nowMs: number,
): Promise<Check[]> {
  const withLog = brokers.filter((one) => startOf(one) >= 0)
  const sets = [...Map.groupBy(withLog, (one) => one.brokerName).values()]
  const gaps = await inParallel(sets, async (set): Promise<Gap[]> => {
    const master = set.find(({ brokerId }) => brokerId === 0)
    if (master === undefined) return []
    const standbys = mayLackFirstFiles(master, nowMs) ? await standbysOf(admin, master) : []
    const longest = [...set, ...standbys]
      .filter(hasFirstRecord)
      .reduce((a, b) => (startOf(b) < startOf(a) ? b : a), master)
    const shorter = set.filter((one) => startOf(one) > startOf(longest))
    return shorter.map((short) => ({ admin, nowMs, master, longest, short }))
  })
  return await inParallel(gaps.flat(), (gap) =>
    examineGap(gap).catch((error: unknown) => {
      const text = `${gapText(gap)}, and the older messages could not be checked`
      return skipped(ID, brokerTarget(gap.short), `${text}: ${problemOf('', error).message}`)
    }),
  )
}

/**
 * Whether the master's log starts later than its retention explains. Only then is it compared with the standbys, because a
 * standby that merely has a longer retention period must not cause a finding.
 */
function mayLackFirstFiles(master: Member, nowMs: number): boolean {
  const expiredBelow = runtimeNumber(master.runtime, 'commitLogExpiredBelow') ?? Infinity
  return expiredBelow < startOf(master) && !startsAtRetention(master, master.config, nowMs)
}

/** Omits a standby that does not respond, because the other site may be unreachable from where `doctor` runs. */
async function standbysOf({ transport }: Admin, master: Member): Promise<Member[]> {
  const connected = siteOf(master.runtime)?.standbys.filter((one) => one.isConnected) ?? []
  const brief = transport.sparing(STANDBY_TIMEOUT_MS)
  brief.scope = null
  const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO, header: {}, values: {} }
  const addresses = connected.map(({ address }) => address)
  const { results } = await tryEach(addresses, String, async (address) => {
    const { table } = await brief.callBody(address, request, KVTable)
    return { ...master, address, runtime: table }
  })
  return results.filter((one) => startOf(one) >= 0)
}

function startOf({ runtime }: Member): number {
  return runtimeNumber(runtime, 'commitLogMinOffset') ?? -1
}

/** False for a replica that is still trying to fetch its lost first files: it has no record at its reported log start. */
function hasFirstRecord({ runtime }: Member): boolean {
  return runtime?.get('earliestMessageTimeStamp') !== '-1'
}

function gapText({ longest, short }: Gap): string {
  return `its log starts at ${startOf(short)}, but at ${startOf(longest)} on ${longest.address}`
}

/** Whether everything before the start of a broker's log is older than the retention period in `config`. */
export function startsAtRetention(
  { runtime }: BrokerStatus,
  config: Member['config'],
  nowMs: number,
): boolean {
  const firstMs = runtimeNumber(runtime, 'earliestMessageTimeStamp') ?? 0
  const hours = runtimeNumber(config, 'fileReservedTime')
  return firstMs > 0 && hours !== null && firstMs <= nowMs - hours * HOUR_MS
}

async function examineGap(gap: Gap): Promise<Check> {
  const { nowMs, short } = gap
  const target = brokerTarget(short)
  const hint = hintOf(gap)
  // Consumer offsets cannot show which messages are needed here, because the master advances them to its log start.
  if (hasLostFirstFiles(gap)) {
    const text = `${gapText(gap)}, so it lacks unexpired messages, which consumers, timers and transactions skip`
    return problem(ID, target, text, hint)
  }
  const { needed, unclaimed, timers } = await readGap(gap)
  if (timers === 'missing') needed.unshift('timer messages')
  if (needed.length > 0)
    return problem(ID, target, `${gapText(gap)}, so it lacks ${firstNames(needed, ', ')}`, hint)
  if (timers === 'unknown') {
    const text = `${gapText(gap)}, and only ${RECORDS_MAX} of the older timer messages were checked`
    return skipped(ID, target, text, hint)
  }
  if (unclaimed.length > 0 && !startsAtRetention(short, short.config, nowMs)) {
    const text = `${gapText(gap)}, so it lacks unexpired messages for which no group has an offset`
    return warning(ID, target, `${text}: ${firstNames(unclaimed, ', ')}`, hint)
  }
  return ok(ID, target, `${gapText(gap)}; the older messages are consumed or expired`)
}

function hasLostFirstFiles({ longest, master, nowMs, short }: Gap): boolean {
  const hasMessages = (runtimeNumber(longest.runtime, 'earliestMessageTimeStamp') ?? 0) > 0
  const isUnexpired = hasMessages && !startsAtRetention(longest, master.config, nowMs)
  return short === master && isUnexpired && mayLackFirstFiles(master, nowMs)
}

/** Prefers copying the missing files: a master rewinds its consumers when files are put back, but not after a reseed. */
function hintOf({ longest, master, nowMs, short }: Gap): string {
  if (mayLackFirstFiles(master, nowMs) && startOf(short) === startOf(master))
    return `stop this broker, copy the commit log files before offset ${startOf(short)} from ${longest.address} into its store, and start it; ${rewindHint(short)}`
  return `keep the store of ${longest.address}; give this broker a copy of it, or restart it as an Apogee replica with an empty store and the same fileReservedTime`
}

function rewindHint({ brokerName, config, runtime }: Member): string {
  if (runtime?.has('raftRole') !== true) return 'do so before any promotion or site switch'
  return `then make it the leader with \`apogee broker lead ${brokerName}/${config.get('dLegerSelfId')}\`, which rewinds the consumers`
}

type Timers = 'present' | 'missing' | 'unknown'

async function readGap(
  gap: Gap,
): Promise<{ needed: string[]; unclaimed: string[]; timers: Timers }> {
  const { admin, longest, master, nowMs, short } = gap
  const store = new StoreReader(admin, longest)
  // Retention deletes unread messages too, and replicas do not delete a file at the same moment.
  const isExpired = startsAtRetention(short, master.config, nowMs)
  const all = await admin.topics.configs(master.address)
  const topics = all.filter(({ topicName }) => !isExpired || isInternal(topicName, master))
  const queues = await store.ranges(topics, master.config)
  const byKey = new Map(queues.map((queue) => [queueKey(queue), queue]))
  const progress = await new StoreReader(admin, master).progress()
  const lacks = async (queue: QueueRange | undefined, offset: number): Promise<boolean> =>
    queue !== undefined &&
    offset >= queue.min &&
    offset < queue.max &&
    (await store.entry(queue, offset)).physicOffset < startOf(short)
  const [needed, unclaimed] = [new Set<string>(), new Set<string>()]
  await inParallel(queues, async (queue) => {
    const { topic } = queue
    const [need] = needsOf(queue, progress).sort((a, b) => a.from - b.from)
    if (need !== undefined && (await lacks(queue, need.from)))
      needed.add(WAITING[need.kind] ?? `unread messages of ${need.group} in ${topic}`)
    if (need === undefined && !isInternal(topic, master) && (await lacks(queue, queue.min)))
      unclaimed.add(topic)
    if (isExpired || (need?.kind !== 'pop' && topic !== SystemTopic.TIMER)) return
    for (const one of await poppedMessages(store, queue, need?.from ?? queue.min, nowMs)) {
      if (await lacks(byKey.get(queueKey(one)), one.offset))
        needed.add(`in-flight POP messages of ${one.group} in ${one.topic}`)
    }
  })
  const timerQueue = queues.find(({ topic }) => topic === SystemTopic.TIMER)!
  const timers = await readTimers(gap, store, timerQueue, (offset) => lacks(timerQueue, offset))
  return { needed: [...needed].sort(), unclaimed: [...unclaimed].sort(), timers }
}

async function readTimers(
  { admin, master, nowMs }: Gap,
  store: StoreReader,
  whole: QueueRange,
  lacks: (offset: number) => Promise<boolean>,
): Promise<Timers> {
  if (timerCount(master.runtime) === 0) return 'present'
  // No broker reports exactly which messages wait, so the missing records are read.
  const queue = { ...whole, min: Math.max(whole.min, await deliveredBelow(admin, master)) }
  let [end, high] = [queue.min, queue.max]
  while (end < high) {
    const middle = Math.floor((end + high) / 2)
    if (await lacks(middle)) end = middle + 1
    else high = middle
  }
  const deliveredMs = nowMs - (runtimeNumber(master.runtime, 'timerReadBehind') ?? 0) * 1000
  const rolledMs = isApogee(master.runtime) ? 0 : deliveredMs - rollWindowMs(master.config)
  if (end === queue.min || (await store.storedMs(queue, end - 1)) < rolledMs) return 'present'
  const records = await timersBelow(store, queue, end)
  if (records.some((one) => one.dueMs > deliveredMs && one.storedMs >= rolledMs)) return 'missing'
  const isAll = end - queue.min <= RECORDS_MAX || records.some((one) => one.storedMs < rolledMs)
  return isAll ? 'present' : 'unknown'
}

/** Returns an offset of the timer queue below which no message waits. */
async function deliveredBelow({ transport }: Admin, master: Member): Promise<number> {
  if (!isApogee(master.runtime)) return 0
  const request = { code: RequestCode.GET_TIMER_CHECK_POINT, header: {}, values: {} }
  const { fields } = await transport.call(master.address, request)
  return Number(/"from":(\d+)/.exec(fields.get('timerProgress') ?? '')?.[1] ?? 0)
}
