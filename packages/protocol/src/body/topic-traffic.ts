// An Apogee request for lists of topics. Apache's protocol needs several requests for each topic and group.
import { type BodyCodec, double, list, long, record, text } from './codec.ts'

export interface MessageRate {
  /** Messages per second in the last minute. */
  tps: number
  /** Messages in the last 24 hours. */
  today: number
}

/** A group that subscribes to a topic or has offsets in it, with the messages that it has received. */
export interface GroupTraffic extends MessageRate {
  group: string
}

/** A topic on one broker, with the messages that were sent to it. A topic with many groups has several entries. */
export interface TopicTraffic extends MessageRate {
  topic: string
  /** The messages in its queues; −1 if a queue cannot be loaded. */
  stored: number
  groups: GroupTraffic[]
}

export const TopicTrafficList: BodyCodec<TopicTraffic[]> = list(
  record<TopicTraffic>({
    topic: text(),
    stored: long(),
    tps: double(),
    today: long(),
    groups: list(record<GroupTraffic>({ group: text(), tps: double(), today: long() })),
  }),
)
