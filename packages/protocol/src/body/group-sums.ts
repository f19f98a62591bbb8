// A request of Apogee's own for lists of groups. GET_BROKER_CONSUME_STATS (317) describes each queue of each group, which
// takes megabytes.
import { type BodyCodec, bool, double, int, list, long, optional, record, text } from './codec.ts'
import { ConsumerConnection } from './connection.ts'

export const GetGroupSumsRequestHeader = {
  /** The response has GroupListing in place of GroupHealth, which needs the disk. Earlier versions ignore this field. */
  forList: 'boolean=false',
  /** The response has the connections of each online group that the caller may view. */
  withConnections: 'boolean=false',
} as const

/** The figures of a group in one topic, summed over the queues of a broker. */
export interface TopicSums {
  topic: string
  lag: number
  inflight: number
  /** Messages that the group has received in a second, over the last minute. */
  consumeTps: number
  /** Without offsets in the topic, the other figures say nothing. */
  hasOffsets: boolean
  /** False when `lag` is a lower bound. */
  isExact: boolean
}

/** Unknown figures are omitted. Admin's GroupOverview defines them. */
export type GroupHealth = Partial<
  Record<'oldestAgeMs' | 'stuckQueues' | 'deadLetters' | 'newDeadLetters', number | undefined>
>

/** The settings that a list of groups shows. */
export interface GroupListing {
  consumeEnable: boolean
  consumeMessageOrderly: boolean
  retryMaxTimes: number
}

/** A group with many topics has several entries, whose figures add up. */
export interface GroupSums extends GroupHealth {
  group: string
  /** Number of the consumers that are connected to the broker. */
  members: number
  topics: TopicSums[]
  settings?: GroupListing | undefined
  connections?: ConsumerConnection | undefined
}
export const GroupSums: BodyCodec<GroupSums> = record<GroupSums>({
  group: text(),
  members: int(),
  oldestAgeMs: optional(long()),
  stuckQueues: optional(int()),
  deadLetters: optional(long()),
  newDeadLetters: optional(long()),
  settings: optional(
    record<GroupListing>({
      consumeEnable: bool(),
      consumeMessageOrderly: bool(),
      retryMaxTimes: int(),
    }),
  ),
  connections: optional(ConsumerConnection),
  topics: list(
    record<TopicSums>({
      topic: text(),
      lag: long(),
      inflight: long(),
      consumeTps: double(),
      hasOffsets: bool(),
      isExact: bool(),
    }),
  ),
})

export const GroupSumsList: BodyCodec<GroupSums[]> = list(GroupSums)
