import { anyJson, type BodyCodec, list, record } from './codec.ts'
import type { JsonValue } from './json-value.ts'

/**
 * Field of request code 21: a caller asks for the deletions that the master has recorded, instead of its topics. The value
 * is the log offset from which deletions of topics are wanted. Only brokers that tell their store id know the field. The
 * body of the response is `{"topics":[["orders",4096]],"groups":[["billing",[1700000000000,0]]]}`.
 * It comes in pages if the caller asks for them.
 */
export const DELETION_RECORDS_FIELD = 'deletionRecordsFrom'

export type DeletionRecordsPage = Record<'topics' | 'groups', JsonValue[][]>

export const DeletionRecordsPage: BodyCodec<DeletionRecordsPage> = record<DeletionRecordsPage>({
  topics: list(list(anyJson())),
  groups: list(list(anyJson())),
})
