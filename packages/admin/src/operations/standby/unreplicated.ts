// Lists and resends the messages that only the former primary site had.
import { OPEN_TAILS_KEY, topicOfLiteQueue } from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { type Problem, problemOf } from '../answers.ts'
import type { FoundMessage } from '../message/found-message.ts'
import { missing } from '../missing-brokers.ts'
import { runtimeNumber } from '../runtime-values.ts'
import { Deletions } from './deletions.ts'
import { ResendTarget } from './resend-target.ts'
import { type SavedEntry, SavedLog } from './saved-log.ts'
import { asSent, readDecisions, type SkipReason } from './saved-records.ts'
import { isActiveMaster, readOtherSites, readSite, type SiteSelection } from './sites.ts'

export interface UnreplicatedOptions extends SiteSelection {
  /** Topics whose messages are not resent. */
  readonly excludedTopics?: readonly string[]
  /** Ends the work after the current page. */
  readonly signal?: AbortSignal
}

export interface UnreplicatedRecord {
  /** With the topic and queue that it was sent to. A delayed message has `dueMs`. */
  readonly message: FoundMessage
  /** `failed` and `held` stay pending. A held message must not overtake a failed one. */
  readonly status: 'pending' | 'resent' | 'dismissed' | 'failed' | 'held' | SkipReason
}

export interface UnreplicatedPage {
  readonly records: readonly UnreplicatedRecord[]
  readonly problems: readonly Problem[]
}

type Status = UnreplicatedRecord['status']
type Outcome = 'pending' | 'resent' | 'dismissed'

const PAGE_RECORDS = 100
/** Each failure can last a whole timeout, so the pass over a broker name ends after this many in a row. */
const UNANSWERED_MAX = 3
/** The pass also ends after failures in this many topics or message groups, because each one is kept in memory. */
const FAILURES_MAX = 100_000

/** Applies `outcome` to every pending message that needs it. A message that fails stays pending. */
export async function* walkUnreplicated(
  transport: AdminTransport,
  outcome: Outcome,
  options: UnreplicatedOptions,
): AsyncGenerator<UnreplicatedPage> {
  // The messages of a retired broker go to the other masters.
  const selection = { ...options, withRetired: true }
  const local = await readSite(transport, selection)
  if (local.names.length + local.brokers.length === 0)
    throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, 'no selected broker is registered')
  const others = await readOtherSites(transport, local, selection)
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
    if (log.isResolved && sites.some(({ retired }) => retired.includes(name))) continue
    const unknown = waiting.map(({ address }) =>
      missing(address, 'is not replicating yet, so it may have further messages'),
    )
    const missed = [...log.problems, ...unknown]
    if (missed.length > 0) yield { records: [], problems: missed }
    const master = current.find(isActiveMaster)
    if (master === undefined) {
      yield { records: [], problems: [missing(name, 'has no master at its primary site')] }
      continue
    }
    const { nameservers } = sites.find((site) => site.brokers.includes(master))!
    const target = new ResendTarget(transport.forNameServers(nameservers), master)
    yield* new LogWalk(log, target, outcome, options).pages()
  }
}

/**
 * One pass over the saved log of a broker name. The brokers store only the offset of the first pending message, so a later
 * pass checks at the primary whether the messages after it were already resent.
 */
class LogWalk {
  private readonly log: SavedLog
  private readonly target: ResendTarget
  private readonly deletions: Deletions
  private readonly outcome: Outcome
  private readonly options: UnreplicatedOptions
  private readonly records: UnreplicatedRecord[] = []
  private readonly problems: Problem[] = []
  /** The ordered sequences that have a failed message. */
  private readonly blocked = new Set<string>()
  private readonly reported = new Set<string>()
  private unanswered = 0
  private reached = 0
  private firstFailed = Number.POSITIVE_INFINITY

  constructor(log: SavedLog, target: ResendTarget, outcome: Outcome, options: UnreplicatedOptions) {
    this.log = log
    this.target = target
    this.deletions = new Deletions(target.transport, target.master)
    this.outcome = outcome
    this.options = options
  }

  async *pages(): AsyncGenerator<UnreplicatedPage> {
    const { deletions, log, problems, records } = this
    const { signal } = this.options
    try {
      const judge = await readDecisions(log.entries(signal), (record) => deletions.note(record))
      if (signal?.aborted) return
      for await (const entry of log.entries()) {
        const skipped = judge(entry.record)
        if (entry.isResolved) continue
        this.reached = entry.record.physicalOffset
        if (records.length === PAGE_RECORDS) {
          await this.save()
          yield { records: records.splice(0), problems: problems.splice(0) }
          if (signal?.aborted) return
        }
        const message = asSent(entry.record, (await this.target.settings()).levels)
        const status = await this.handle({ ...entry, record: message }, skipped)
        records.push({ message, status })
      }
      this.reached = Number.POSITIVE_INFINITY
    } catch (error) {
      const problem = problemOf(log.brokerName, error)
      const message = `${log.brokerName} stopped at offset ${this.reached}: ${problem.message}`
      problems.push({ ...problem, message })
    }
    await this.save().catch((error: unknown) => problems.push(problemOf(log.brokerName, error)))
    for (const [target, bytes] of log.damage) {
      const message = `${target} has ${bytes} damaged bytes, whose messages are lost unless another replica has them`
      problems.push({ target, code: AdminErrorCode.FILE, message, retriable: false })
    }
    yield { records, problems }
  }

  private async save(): Promise<void> {
    if (this.outcome !== 'pending')
      await this.log.resolveBelow(Math.min(this.reached, this.firstFailed))
  }

  private async handle(entry: SavedEntry, skipped: SkipReason | null): Promise<Status> {
    const { deletions, outcome, target } = this
    const { record } = entry
    if (skipped !== null && skipped !== 'undecided') return skipped
    if (await deletions.voids(entry)) return 'deleted'
    const isExcluded = this.options.excludedTopics?.some(
      (topic) => topic === record.topic || topic === topicOfLiteQueue(record.topic),
    )
    if (skipped === null && isExcluded) return 'excluded'
    if (skipped !== null || outcome !== 'resent')
      return (await target.has(entry)) ? 'present' : (skipped ?? outcome)
    const sequence = await target.sequenceOf(record)
    try {
      if (await target.has(entry)) return 'present'
      if (sequence !== null && this.blocked.has(sequence)) return 'held'
      await target.send(record, await deletions.isComplete(entry))
      this.unanswered = 0
      return 'resent'
    } catch (error) {
      await this.keepPending(record, sequence, error)
      return 'failed'
    }
  }

  /** Reports the first failure of each kind in a topic. Throws `error` if the pass must end. */
  private async keepPending(
    { msgId, physicalOffset, topic }: FoundMessage,
    sequence: string | null,
    error: unknown,
  ): Promise<void> {
    const { blocked, log, reported } = this
    const problem = problemOf(log.brokerName, error)
    this.unanswered = problem.code === AdminErrorCode.BROKER_UNREACHABLE ? this.unanswered + 1 : 0
    // Without the index, a later pass would send the following messages again.
    const { hasKeyIndex } = await this.target.settings()
    const isFull = blocked.size + reported.size >= FAILURES_MAX
    if (!hasKeyIndex || isFull || this.unanswered === UNANSWERED_MAX) throw error
    this.firstFailed = Math.min(this.firstFailed, physicalOffset)
    if (sequence !== null) blocked.add(sequence)
    const kind = `${topicOfLiteQueue(topic)} ${problem.code} ${problem.responseCode}`
    if (reported.has(kind)) return
    reported.add(kind)
    const message = `${log.brokerName} could not resend ${msgId}: ${problem.message}`
    this.problems.push({ ...problem, message })
  }
}
