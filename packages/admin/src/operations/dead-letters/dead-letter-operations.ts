import { shellWord } from '@apogee/base'
import { dlqTopicOf, OffsetRanges, originTopicOf } from '@apogee/protocol'
import { AdminError, AdminErrorCode, usageError } from '../../admin-error.ts'
import { askServers, type Problem } from '../answers.ts'
import type { FoundMessage } from '../message/found-message.ts'
import { isSameQueue, type QueueAt } from '../offset-operations.ts'
import { isMatch, newestFirst, Positions, type QueuePosition } from '../search/queue-ends.ts'
import { type DeadLetterMark, DeadLetterQueue, type DeadLetterState } from './dead-letter-queue.ts'
import {
  type DeadLetterOutcomes,
  type ResolveOptions,
  ResolveRun,
  type ResolveRunDeps,
  type SelectedLetters,
} from './resolve-run.ts'

/** Selects dead letters of a group. Without any member, it selects all that are open. */
export interface DeadLetterFilter {
  /** Only those that became dead letters at this time or later, milliseconds. */
  readonly beginMs?: number | undefined
  /** Only those that became dead letters before this time, milliseconds. */
  readonly endMs?: number | undefined
  /** Only those that were sent to this topic. */
  readonly topic?: string | undefined
  /** Only those with one of these message ids or offset ids. */
  readonly ids?: readonly string[] | undefined
  /** Only those at these offsets of the dead-letter topic. */
  readonly positions?: readonly QueuePosition[] | undefined
  /** Only those with this text in the body or in a property, such as the ID, key, tag or original topic. */
  readonly text?: string | undefined
  /** The `asOf` of an earlier selection. Dead letters that have arrived or been resolved since are left alone. */
  readonly asOf?: readonly DeadLetterMark[] | undefined
  /** Also those that were resent or resolved. */
  readonly includesResolved?: boolean | undefined
  /** At most so many, the oldest of each broker first. */
  readonly max?: number | undefined
  readonly signal?: AbortSignal | undefined
}

/** The dead letters that a filter has selected. Later dead letters do not belong to it. */
export interface DeadLetterSelection extends SelectedLetters {
  /** Number of the dead letters that match the filter without its `max`. */
  readonly total: number
  /** The state of the queues, for repeating this selection. */
  readonly asOf: readonly DeadLetterMark[]
  /** The ids of the filter that no dead letter among these has. */
  readonly missingIds: readonly string[]
  /** The brokers that did not answer. Their dead letters are missing. */
  readonly problems: readonly Problem[]
}

export interface DeadLetter extends FoundMessage {
  /** The topic to which the message was sent; null when the dead letter does not say. */
  readonly originTopic: string | null
  readonly state: DeadLetterState
}

/** One page of dead letters, newest first. */
export interface DeadLetterPage {
  readonly letters: readonly DeadLetter[]
  /** The cursor of the next page; null behind the last one. */
  readonly next: readonly QueuePosition[] | null
}

/**
 * Lists, resends and resolves the dead letters of a group. Brokers remember which ones are resolved, so a run that was
 * interrupted continues when it is selected and started again.
 *
 *     const selection = await admin.deadLetters.select('billing')
 *     for await (const { outcomes } of admin.deadLetters.resolve(selection, { to: 'group' })) console.log(outcomes)
 */
export class DeadLetterOperations {
  private readonly deps: ResolveRunDeps

  constructor(deps: ResolveRunDeps) {
    this.deps = deps
  }

  /**
   * Selects matching dead letters. Messages are read only to filter by `topic`, `text` or `ids`. Rejects with
   * ADMIN_GROUP_NOT_FOUND, ADMIN_NO_PERMISSION.
   */
  async select(group: string, filter: DeadLetterFilter = {}): Promise<DeadLetterSelection> {
    const { asOf, includesResolved = false, max = Number.POSITIVE_INFINITY } = filter
    if (max < 0) throw usageError('--max: must not be negative')
    const missingIds = new Set(filter.ids)
    const { problems, results } = await askServers(await this.queuesOf(group), async (at) => {
      const queue = await DeadLetterQueue.load(this.deps, group, at)
      if (asOf !== undefined)
        queue.mark = asOf.find((one) => isSameQueue(one, at)) ?? { ...queue.mark, offset: 0 }
      return { queue, offsets: await matching(queue, filter, missingIds) }
    })
    let total = 0
    const parts = results.map(({ offsets, queue }) => {
      const left = max - total
      total += offsets.size
      return { queue, offsets: offsets.first(left) }
    })
    return {
      group,
      includesResolved,
      parts,
      asOf: parts.map(({ queue }) => queue.mark),
      count: Math.min(total, max),
      total,
      missingIds: [...missingIds],
      problems,
    }
  }

  /** Yields the selected dead letters, one queue at a time. */
  async *read({ group, parts }: DeadLetterSelection): AsyncGenerator<DeadLetter> {
    for (const { offsets, queue } of parts) {
      for await (const message of queue.read(offsets)) {
        // A copy of the message would decompress its body.
        yield Object.assign(message, {
          originTopic: originTopicOf(message.properties, group),
          state: queue.stateOf(message.queueOffset),
        })
      }
    }
  }

  /** Returns the newest `max` of the selected dead letters before the cursor. */
  async newest(
    selection: DeadLetterSelection,
    max: number,
    cursor: readonly QueuePosition[] = [],
  ): Promise<DeadLetterPage> {
    const positions = new Positions(cursor)
    let left = 0
    const parts = selection.parts.map(({ offsets, queue }) => {
      const shown = new OffsetRanges([positions.get(queue.queue) ?? Infinity, Infinity])
      const rest = offsets.without(shown)
      left += rest.size
      return { queue, offsets: rest.without(rest.first(Math.max(0, rest.size - max))) }
    })
    const read: DeadLetter[] = []
    for await (const letter of this.read({ ...selection, parts })) read.push(letter)
    const letters = read.sort(newestFirst).slice(0, max)
    for (const letter of letters) positions.set(letter, letter.queueOffset)
    return { letters, next: left > letters.length && read.length > 0 ? positions.list() : null }
  }

  /**
   * Resends the selected dead letters, or only marks them as resolved, and yields the outcomes in pages. When the signal
   * is aborted, it stops after the current page.
   */
  resolve(
    selection: DeadLetterSelection,
    options: ResolveOptions,
  ): AsyncGenerator<DeadLetterOutcomes> {
    return new ResolveRun(this.deps, selection, options).pages()
  }

  /** A group without a dead-letter topic has no dead letters, but the group must exist. */
  private async queuesOf(group: string): Promise<QueueAt[]> {
    const topic = dlqTopicOf(group)
    let queues: QueueAt[]
    try {
      queues = await this.deps.offsets.queues(topic)
    } catch (error) {
      if (!(error instanceof AdminError && error.code === AdminErrorCode.TOPIC_NOT_FOUND))
        throw error
      await this.deps.groups.describe(group)
      return []
    }
    if (queues.length > 0) return queues
    // Brokers of 4.x create the topic with the permission to write only.
    throw new AdminError(AdminErrorCode.NO_PERMISSION, `${topic} is not readable`, {
      hint: `run \`apogee topic perm ${shellWord(topic)} -p 6\` to make it readable`,
    })
  }
}

/** Returns the offsets that match a filter, and removes the ids that it finds from `missingIds`. */
async function matching(
  queue: DeadLetterQueue,
  filter: DeadLetterFilter,
  missingIds: Set<string>,
): Promise<OffsetRanges> {
  const { beginMs, endMs, ids, includesResolved, positions, signal, text, topic } = filter
  const all = await queue.stored(beginMs, endMs)
  const named = positions?.filter((one) => isSameQueue(one, queue.queue) && all.has(one.offset))
  const stored = named ? new OffsetRanges(named.flatMap(({ offset }) => [offset, offset + 1])) : all
  const candidates = includesResolved === true ? stored : queue.openAmong(stored)
  if (topic === undefined && ids === undefined && text === undefined) return candidates
  const wanted = new Set(ids)
  const offsets = new OffsetRanges()
  for await (const message of queue.read(candidates)) {
    const { msgId, offsetMsgId, properties, queueOffset } = message
    if (signal?.aborted === true) throw new AdminError(AdminErrorCode.ABORTED, 'stopped')
    if (topic !== undefined && originTopicOf(properties, queue.group) !== topic) continue
    if (ids !== undefined && !wanted.has(msgId) && !wanted.has(offsetMsgId)) continue
    if (!isMatch(message, { text })) continue
    missingIds.delete(msgId)
    missingIds.delete(offsetMsgId)
    offsets.add(queueOffset)
  }
  return offsets
}
