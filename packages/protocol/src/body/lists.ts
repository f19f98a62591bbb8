import { type BodyCodec, list, mapOf, nullable, record, text } from './codec.ts'

/** A list of topics. Body of the answers to 206, 224, 304, 305, 311–313 and 343. */
export interface TopicList {
  topicList: string[]
  /** Set only in the answers to 304 and 305. */
  brokerAddr: string | null
}
export const TopicList: BodyCodec<TopicList> = record<TopicList>({
  topicList: list(text()),
  brokerAddr: nullable(text()),
})

/** QUERY_TOPIC_CONSUME_BY_WHO (300). */
export interface GroupList {
  groupList: string[]
}
export const GroupList: BodyCodec<GroupList> = record<GroupList>({ groupList: list(text()) })

/** Apogee only: see ONLY_LISTED_FIELD. */
export const NameList: BodyCodec<string[]> = list(text())

/** A table of strings: REGISTER_BROKER (103), GET_KVLIST_BY_NAMESPACE (219), GET_BROKER_RUNTIME_INFO (28). */
export interface KVTable {
  table: Map<string, string>
}
export const KVTable: BodyCodec<KVTable> = record<KVTable>({ table: mapOf(text()) })

/** GET_CONSUMER_LIST_BY_GROUP (38). The entries are client ids. */
export interface GetConsumerListByGroupResponseBody {
  consumerIdList: string[]
}
export const GetConsumerListByGroupResponseBody: BodyCodec<GetConsumerListByGroupResponseBody> =
  record<GetConsumerListByGroupResponseBody>({ consumerIdList: list(text()) })
