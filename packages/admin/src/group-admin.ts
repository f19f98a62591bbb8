import { ApogeeRequestCode, type MessageQueue, SkipMessageRequestHeader } from '@apogee/protocol'
import { Collector } from './diagnosis/collect.ts'
import { diagnose } from './diagnosis/diagnose.ts'
import type { DiagnosisLimits, Finding } from './diagnosis/finding.ts'
import type { GroupSnapshot } from './diagnosis/snapshot.ts'
import type { Answers } from './operations/answers.ts'
import type { ClientOperations, GroupConnections } from './operations/client-operations.ts'
import { GroupOperations } from './operations/group-operations.ts'
import { type GroupOverview, groupOverviews } from './operations/group-sums.ts'
import type {
  OffsetOperations,
  ResetAnswers,
  ResetRequest,
  ResetTarget,
} from './operations/offset-operations.ts'
import type { TopicOperations } from './operations/topic/topic-operations.ts'
import { wait } from './operations/wait.ts'
import type { Where } from './operations/where.ts'
import type { AdminTransport } from './transport/admin-transport.ts'

/** The result of a diagnosis: why a group is behind. */
export interface Diagnosis {
  readonly group: string
  readonly findings: readonly Finding[]
  /** The two snapshots that were compared. A queue whose offset has not moved between them is stuck. */
  readonly first: GroupSnapshot
  readonly later: GroupSnapshot
}

interface WhyOptions extends Where {
  /** Time between the two snapshots, milliseconds. Default 6,000, because Java consumers commit offsets every 5 s. */
  readonly intervalMs?: number | undefined
  readonly limits?: Partial<DiagnosisLimits> | undefined
  readonly signal?: AbortSignal | undefined
}

const WHY_INTERVAL_MS = 6_000

/** All operations on consumer groups: `GroupOperations`, offsets and the diagnosis. */
export class GroupAdmin extends GroupOperations {
  private readonly deps: ConstructorParameters<typeof GroupOperations>[1] & {
    transport: AdminTransport
    clients: ClientOperations
    offsets: OffsetOperations
    topics: TopicOperations
  }

  constructor(
    transport: AdminTransport,
    deps: ConstructorParameters<typeof GroupOperations>[1] & { offsets: OffsetOperations },
  ) {
    super(transport, deps)
    this.deps = { ...deps, transport }
  }

  /**
   * Returns every group with its lag in each topic, sorted by name. It sends no request for a single group: a lag that
   * would require one is returned as a lower bound.
   */
  overview(where: Where = {}): Promise<Answers<GroupOverview>> {
    return groupOverviews(this.deps, where)
  }

  /**
   * Resets a group's offsets in a topic to the beginning, the end, a timestamp, or an offset in one queue. `dryRun`
   * returns the same list without applying it. The group's retries and in-flight messages from these queues are dropped
   * and counted in `dropped`. Rejects with ADMIN_TOPIC_NOT_FOUND, ADMIN_GROUP_NOT_FOUND, ADMIN_QUEUE_NOT_FOUND.
   */
  async resetOffset(
    group: string,
    topic: string,
    to: ResetTarget,
    options: { dryRun?: boolean } & Omit<ResetRequest, 'group' | 'topic' | 'to'> = {},
  ): Promise<ResetAnswers> {
    const { dryRun = false, ...rest } = options
    const request = { ...rest, group, topic, to }
    return dryRun ? this.deps.offsets.preview(request) : this.deps.offsets.reset(request)
  }

  /**
   * Skips the message that blocks a queue: `blocking` in a finding of `why`. Retries and other queues are not
   * affected; later messages that were already received from this queue are redelivered. Rejects with ADMIN_REFUSED if
   * the message is not blocking the group, and with ADMIN_NOT_SUPPORTED on Apache's brokers.
   */
  async skipMessage(group: string, at: MessageQueue & { readonly offset: number }): Promise<void> {
    const { brokerName, offset, queueId, topic } = at
    const { address } = await this.deps.offsets.queue(topic, brokerName, queueId)
    await this.deps.transport.call(address, {
      code: ApogeeRequestCode.SKIP_MESSAGE,
      header: SkipMessageRequestHeader,
      values: { group, topic, queueId, offset },
    })
  }

  /** Returns the online members of a group and their subscriptions. See `clients.consumers`. */
  connections(
    group: string,
    where: Where = {},
  ): Promise<GroupConnections & Pick<Answers<never>, 'problems'>> {
    return this.deps.clients.consumers(group, where)
  }

  /**
   * Takes two snapshots of a group and returns the causes of its lag. This takes a little longer than `intervalMs`. Rejects
   * with ADMIN_GROUP_NOT_FOUND, ADMIN_ABORTED.
   */
  async why(group: string, options: WhyOptions = {}): Promise<Diagnosis> {
    const { intervalMs = WHY_INTERVAL_MS, limits = {}, signal, ...where } = options
    const collector = new Collector(this.deps.transport)
    const first = await collector.snapshot(group, where)
    await wait(collector.clock, intervalMs, signal)
    const later = await collector.snapshot(group, where)
    return { group, findings: diagnose(first, later, limits), first, later }
  }
}
