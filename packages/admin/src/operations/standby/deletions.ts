// Finds the saved messages whose topic or group was deleted after they were stored, at either site.
import {
  DELETION_RECORDS_FIELD,
  DeletionRecordsPage,
  isRetryTopic,
  RAFT_CONTROL_TOPIC,
  RequestCode,
  ResponseCode,
  SystemTopic,
  sentTopicOf,
  topicOfLiteQueue,
  ViewMessageRequestHeader,
} from '@apogee/protocol'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { orNull } from '../answers.ts'
import { type FoundMessage, foundMessages } from '../message/found-message.ts'
import { runtimeNumber } from '../runtime-values.ts'
import { readPages } from '../table-pages.ts'
import type { BrokerStatus } from '../where.ts'
import type { SavedEntry } from './saved-log.ts'
import { failedGroupOf } from './saved-records.ts'

/** The last record of the saved log that deletes a topic. */
interface SavedDeletion {
  readonly offset: number
  readonly storeMs: number
  /** The offset of the next record. */
  end: number
}

interface Recorded {
  /** The end of the primary's log at the last deletion of each topic. */
  readonly topics: ReadonlyMap<string, number>
  /** The time of the last deletion of each group. */
  readonly groups: ReadonlyMap<string, number>
}

export class Deletions {
  private readonly transport: AdminTransport
  private readonly master: BrokerStatus
  private readonly saved = new Map<string, SavedDeletion>()
  private readonly primaryRecords = new Map<number, FoundMessage | null>()
  private last: SavedDeletion | null = null
  private recorded: Promise<Recorded> | null = null

  constructor(transport: AdminTransport, master: BrokerStatus) {
    this.transport = transport
    this.master = master
  }

  /** Must be called for every record of the saved log, in order, before the first query. */
  note(record: FoundMessage): void {
    const { physicalOffset: offset, storeMs } = record
    if (this.last?.end === Number.POSITIVE_INFINITY) this.last.end = offset
    const topics = topicsDeletedBy(record)
    if (topics.length === 0) return
    this.last = { offset, storeMs, end: Number.POSITIVE_INFINITY }
    for (const topic of topics) this.saved.set(topic, this.last)
  }

  /** Whether a deletion would have removed this message. A retry is deleted with its topic, but a dead letter is not. */
  async voids({ forkAt, record }: SavedEntry): Promise<boolean> {
    const { physicalOffset, properties, storeMs, topic } = record
    const group = failedGroupOf(record)
    if (group !== null && ((await this.read()).groups.get(group) ?? 0) > storeMs) return true
    const origin = isRetryTopic(topic) ? [sentTopicOf(topic, properties)] : []
    for (const name of [topicOfLiteQueue(topic), ...origin]) {
      const own = this.saved.get(name)
      // After several switches, a higher offset can belong to an earlier range.
      if (own !== undefined && own.offset > physicalOffset && own.storeMs >= storeMs) return true
      if ((await this.isDeletedAtPrimary(name, forkAt)) && !(await this.predates(name, storeMs)))
        return true
    }
    return false
  }

  /** Whether `voids` is reliable. Deletion records expire with the log, and a full disk can prevent writing one. */
  async isComplete({ forkAt, record }: SavedEntry): Promise<boolean> {
    const { runtime } = this.master
    if ((runtimeNumber(runtime, 'commitLogMinOffset') ?? 0) > forkAt) return false
    return runtime!.has('raftMembers') || (await this.read()).topics.get(record.topic) !== forkAt
  }

  private async isDeletedAtPrimary(topic: string, forkAt: number): Promise<boolean> {
    const end = (await this.read()).topics.get(topic) ?? -1
    if (end < forkAt) return false
    // A saved range can begin with records that both logs have.
    const own = this.saved.get(topic)
    if (own !== undefined && own.offset <= end && end <= own.end) {
      // If the primary has lost its deletion record, the matching log offset shows that both sites have the same deletion.
      const theirs = await this.primaryRecordAt(own.offset)
      return theirs !== null && theirs.storeMs !== own.storeMs
    }
    // A deletion in an empty log writes no record and is forgotten at a restart, so it happened after the switch.
    if (end > forkAt || end === 0) return true
    // A Raft group stores the end of the deleting record, and other brokers its start.
    const record = await this.primaryRecordAt(forkAt)
    return record !== null && topicsDeletedBy(record).includes(topic)
  }

  /** Whether the primary's deletion is older than a message, which then belongs to the recreated topic. */
  private async predates(topic: string, storeMs: number): Promise<boolean> {
    const { runtime } = this.master
    const end = (await this.read()).topics.get(topic)!
    const isExpired = end < (runtimeNumber(runtime, 'commitLogMinOffset') ?? 0)
    const deletedMs = isExpired
      ? 0
      : ((await this.primaryRecordAt(end))?.storeMs ?? Number.POSITIVE_INFINITY)
    return deletedMs < storeMs
  }

  private async primaryRecordAt(offset: number): Promise<FoundMessage | null> {
    if (!this.primaryRecords.has(offset)) {
      const { address, brokerName } = this.master
      const code = RequestCode.VIEW_MESSAGE_BY_ID
      const request = { code, header: ViewMessageRequestHeader, values: { offset } }
      const answer = await orNull(this.transport.call(address, request), ResponseCode.SYSTEM_ERROR)
      const [record = null] = answer === null ? [] : foundMessages(answer.body, address, brokerName)
      this.primaryRecords.set(offset, record)
    }
    return this.primaryRecords.get(offset)!
  }

  private read(): Promise<Recorded> {
    this.recorded ??= readRecorded(this.transport, this.master.address)
    return this.recorded
  }
}

async function readRecorded(transport: AdminTransport, address: string): Promise<Recorded> {
  const request = {
    code: RequestCode.GET_ALL_TOPIC_CONFIG,
    header: { [DELETION_RECORDS_FIELD]: 'long' } as const,
    values: { [DELETION_RECORDS_FIELD]: 0 },
  }
  const pages = await readPages(transport, address, request, DeletionRecordsPage)
  const tableOf = (table: keyof DeletionRecordsPage): Map<string, number> =>
    new Map(
      pages
        .flatMap((page) => page[table])
        .map(([name, at]) => [name as string, Number(Array.isArray(at) ? at[0] : at)]),
    )
  return { topics: tableOf('topics'), groups: tableOf('groups') }
}

/** Reads the deleting record of a Raft group (`topics-gone`) or of another broker (`delete-topics`). */
function topicsDeletedBy(record: FoundMessage): string[] {
  if (record.topic !== RAFT_CONTROL_TOPIC && record.topic !== SystemTopic.GROUP_FENCE) return []
  const text = Buffer.from(record.body).toString()
  const list = /^(?:topics-gone\n|\{"kind":"delete-topics","topics":)\["(.*?)"\]/.exec(text)
  return list?.[1]?.split('","') ?? []
}
