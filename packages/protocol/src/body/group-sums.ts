// A request of Apogee's own for lists of groups. GET_BROKER_CONSUME_STATS (317) describes each queue of each group, which
// takes megabytes and reads the disk.
import { type BodyCodec, bool, double, int, list, long, record, text } from './codec.ts'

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

export interface GroupSums {
  group: string
  /** Number of the consumers that are connected to the broker. */
  members: number
  topics: TopicSums[]
}
export const GroupSums: BodyCodec<GroupSums> = record<GroupSums>({
  group: text(),
  members: int(),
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
