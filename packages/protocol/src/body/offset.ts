import {
  type BodyCodec,
  type BodyEntry,
  bool,
  entriesOf,
  int,
  intMapOf,
  list,
  long,
  mapOf,
  nullable,
  record,
  text,
} from './codec.ts'
import { MessageQueue } from './message-queue.ts'
import { DataVersion } from './topic-config.ts'

/** RESET_CONSUMER_CLIENT_OFFSET (220) for Java clients, and the answer to INVOKE_BROKER_TO_RESET_OFFSET (222). */
export interface ResetOffsetBody {
  offsetTable: BodyEntry<MessageQueue, number>[]
}
export const ResetOffsetBody: BodyCodec<ResetOffsetBody> = record<ResetOffsetBody>({
  offsetTable: entriesOf(MessageQueue, long()),
})

/** Java: MessageQueueForC. */
export interface MessageQueueForC extends MessageQueue {
  offset: number
}
export const MessageQueueForC: BodyCodec<MessageQueueForC> = record<MessageQueueForC>({
  topic: text(),
  brokerName: text(),
  queueId: int(),
  offset: long(),
})

/** RESET_CONSUMER_CLIENT_OFFSET (220) for clients in other languages (C++), which expect a list. */
export interface ResetOffsetBodyForC {
  offsetTable: MessageQueueForC[]
}
export const ResetOffsetBodyForC: BodyCodec<ResetOffsetBodyForC> = record<ResetOffsetBodyForC>({
  offsetTable: list(MessageQueueForC),
})

/** GET_CONSUMER_STATUS_FROM_CLIENT (221), INVOKE_BROKER_TO_GET_CONSUMER_STATUS (223). */
export interface GetConsumerStatusBody {
  messageQueueTable: BodyEntry<MessageQueue, number>[]
  /** The keys are client ids. */
  consumerTable: Map<string, BodyEntry<MessageQueue, number>[]>
}
export const GetConsumerStatusBody: BodyCodec<GetConsumerStatusBody> =
  record<GetConsumerStatusBody>({
    messageQueueTable: entriesOf(MessageQueue, long()),
    consumerTable: mapOf(entriesOf(MessageQueue, long())),
  })

/** GET_ALL_CONSUMER_OFFSET (43), and the file config/consumerOffset.json. */
export interface ConsumerOffsetSerializeWrapper {
  /** `topic@group` → queue id → offset. */
  offsetTable: Map<string, Map<number, number>>
  dataVersion: DataVersion | null
}
export const ConsumerOffsetSerializeWrapper: BodyCodec<ConsumerOffsetSerializeWrapper> =
  record<ConsumerOffsetSerializeWrapper>({
    offsetTable: mapOf(intMapOf(long())),
    dataVersion: nullable(DataVersion),
  })

/** The file config/lmqConsumerOffset.json (Java: LmqConsumerOffsetManager). */
export interface LmqConsumerOffsetWrapper {
  offsetTable: Map<string, Map<number, number>>
  /** `topic@group` → offset, for groups whose names start with `%LMQ%`. */
  lmqOffsetTable: Map<string, number>
  /** Only Apogee writes this field. */
  isCopy: boolean
}
export const LmqConsumerOffsetWrapper: BodyCodec<LmqConsumerOffsetWrapper> =
  record<LmqConsumerOffsetWrapper>({
    offsetTable: mapOf(intMapOf(long())),
    lmqOffsetTable: mapOf(long()),
    isCopy: bool(),
  })

/** GET_ALL_DELAY_OFFSET (45), and the file config/delayOffset.json (Java: DelayOffsetSerializeWrapper). */
export interface DelayOffsetSerializeWrapper {
  /** Delay level → offset in the queue of that level. */
  offsetTable: Map<number, number>
  dataVersion: DataVersion | null
}
export const DelayOffsetSerializeWrapper: BodyCodec<DelayOffsetSerializeWrapper> =
  record<DelayOffsetSerializeWrapper>({
    offsetTable: intMapOf(long()),
    dataVersion: nullable(DataVersion),
  })

/** QUERY_CORRECTION_OFFSET (308). The keys are queue ids. */
export interface QueryCorrectionOffsetBody {
  correctionOffsets: Map<number, number>
}
export const QueryCorrectionOffsetBody: BodyCodec<QueryCorrectionOffsetBody> =
  record<QueryCorrectionOffsetBody>({ correctionOffsets: intMapOf(long()) })
