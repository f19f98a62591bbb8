import {
  anyJson,
  type BodyCodec,
  bool,
  int,
  list,
  long,
  mapOf,
  name,
  nullable,
  optional,
  record,
  text,
} from './codec.ts'
import { ConsumeFromWhere, ConsumeType, MessageModel, SubscriptionData } from './heartbeat.ts'
import type { JsonValue } from './json-value.ts'

/** Apogee only: the entry of GET_BROKER_RUNTIME_INFO that describes duplicate client ids, if there are any. */
export const DUPLICATE_CLIENTS_KEY = 'duplicateClientIds'

/** Java: Connection. */
export interface Connection {
  clientId: string
  clientAddr: string
  /** Name of a LanguageCode. */
  language: string
  /** Ordinal of MQVersion. */
  version: number
  /** Apogee only: the addresses of the live consumers that use this client id, if there are several. */
  duplicateAddrs?: string[] | undefined
}
export const Connection: BodyCodec<Connection> = record<Connection>({
  clientId: text(),
  clientAddr: text(),
  language: text('OTHER'),
  version: int(),
  duplicateAddrs: optional(list(text())),
})

/** GET_CONSUMER_CONNECTION_LIST (203). */
export interface ConsumerConnection {
  connectionSet: Connection[]
  subscriptionTable: Map<string, SubscriptionData>
  consumeType: ConsumeType | null
  messageModel: MessageModel | null
  consumeFromWhere: ConsumeFromWhere | null
}
export const ConsumerConnection: BodyCodec<ConsumerConnection> = record<ConsumerConnection>({
  connectionSet: list(Connection),
  subscriptionTable: mapOf(SubscriptionData),
  consumeType: nullable(ConsumeType),
  messageModel: nullable(MessageModel),
  consumeFromWhere: nullable(ConsumeFromWhere),
})

/** GET_PRODUCER_CONNECTION_LIST (204). */
export interface ProducerConnection {
  connectionSet: Connection[]
}
export const ProducerConnection: BodyCodec<ProducerConnection> = record<ProducerConnection>({
  connectionSet: list(Connection),
})

/** Java: ProducerInfo. */
export interface ProducerInfo {
  clientId: string
  remoteIP: string
  language: string
  version: number
  lastUpdateTimestamp: number
}
export const ProducerInfo: BodyCodec<ProducerInfo> = record<ProducerInfo>({
  clientId: text(),
  remoteIP: text(),
  language: text('OTHER'),
  version: int(),
  lastUpdateTimestamp: long(),
})

/** GET_ALL_PRODUCER_INFO (328). The keys are producer groups. */
export interface ProducerTableInfo {
  data: Map<string, ProducerInfo[]>
}
export const ProducerTableInfo: BodyCodec<ProducerTableInfo> = record<ProducerTableInfo>({
  data: mapOf(list(ProducerInfo)),
})

/** GET_CONSUMER_RUNNING_INFO (307). The client writes this body, and a broker passes it on unchanged. */
export const ConsumerRunningInfo: BodyCodec<JsonValue> = anyJson()

/** The part of a Java client's ConsumerRunningInfo that its heartbeat also contains. Java 4 omits the client's identity. */
export interface ConsumerDescription {
  properties: {
    PROP_CONSUME_TYPE: ConsumeType | null
    messageModel: MessageModel | null
    consumeFromWhere: ConsumeFromWhere
    unitMode: boolean
    clientIP: string | null
    instanceName: string | null
    unitName: string
    enableStreamRequestType: boolean
  }
  subscriptionSet: SubscriptionData[]
}
export const ConsumerDescription: BodyCodec<ConsumerDescription> = record<ConsumerDescription>({
  properties: record<ConsumerDescription['properties']>({
    PROP_CONSUME_TYPE: nullable(ConsumeType),
    messageModel: nullable(MessageModel),
    consumeFromWhere: ConsumeFromWhere,
    unitMode: bool(),
    clientIP: nullable(text()),
    instanceName: nullable(text()),
    unitName: text(),
    enableStreamRequestType: bool(),
  }),
  subscriptionSet: list(SubscriptionData),
})

export type ConsumeResult =
  | 'CR_SUCCESS'
  | 'CR_LATER'
  | 'CR_ROLLBACK'
  | 'CR_COMMIT'
  | 'CR_THROW_EXCEPTION'
  | 'CR_RETURN_NULL'
const CONSUME_RESULTS: readonly ConsumeResult[] = [
  'CR_SUCCESS',
  'CR_LATER',
  'CR_ROLLBACK',
  'CR_COMMIT',
  'CR_THROW_EXCEPTION',
  'CR_RETURN_NULL',
]

/** CONSUME_MESSAGE_DIRECTLY (309). */
export interface ConsumeMessageDirectlyResult {
  order: boolean
  autoCommit: boolean
  consumeResult: ConsumeResult | null
  remark: string | null
  /** Milliseconds. */
  spentTimeMills: number
}
export const ConsumeMessageDirectlyResult: BodyCodec<ConsumeMessageDirectlyResult> =
  record<ConsumeMessageDirectlyResult>({
    order: bool(),
    autoCommit: bool(true),
    consumeResult: nullable(name(CONSUME_RESULTS, 'CR_SUCCESS')),
    remark: nullable(text()),
    spentTimeMills: long(),
  })
