import { type Decoded, Malformed } from '@apogee/base'
import { type GroupDeletion, groupDeletionsOf } from '../subscription/deleted-groups.ts'

/**
 * Field of request code 21: the slave asks for the deletions that the master has recorded, instead of its topics. The value
 * is the log offset from which deletions of topics are wanted. Only brokers that tell their store id know the field. The
 * body of the response is `{"topics":[["orders",4096]],"groups":[["billing",[1700000000000,0]]]}`.
 * It comes in pages if the slave asks for them.
 */
export const DELETION_RECORDS_FIELD = 'deletionRecordsFrom'

export interface DeletionRecords {
  /** The end of the log at the last deletion of each topic. */
  readonly topics: ReadonlyMap<string, number>
  readonly groups: ReadonlyMap<string, GroupDeletion>
}

export function decodeDeletionRecords(body: Buffer): Decoded<DeletionRecords> {
  try {
    const { groups, topics } = JSON.parse(body.toString()) as {
      groups: unknown
      topics: [string, number][]
    }
    const ends = topics.filter(
      ([name, end]) => typeof name === 'string' && Number.isSafeInteger(end),
    )
    return { topics: new Map(ends), groups: new Map(groupDeletionsOf(groups)) }
  } catch (error) {
    return new Malformed('DELETION_RECORDS_MALFORMED', (error as Error).message)
  }
}
