import { type Decoded, Malformed } from '@apogee/base'
import { type Answer, success } from '@apogee/remoting'
import {
  type DeletedGroups,
  type GroupDeletion,
  groupDeletionsOf,
} from '../subscription/deleted-groups.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import { answerTable } from '../versions/table-version.ts'

/**
 * Field of request code 21: the slave asks for the deletions that the master has recorded, instead of its topics. The value
 * is the log offset from which deletions of topics are wanted. Only brokers that tell their store id know the field. The
 * body of the response is `{"topics":[["orders",4096]],"groups":[["billing",[1700000000000,0]]]}`.
 */
export const DELETION_RECORDS_FIELD = 'deletionRecordsFrom'

export interface DeletionRecords {
  /** The end of the log at the last deletion of each topic. */
  readonly topics: ReadonlyMap<string, number>
  readonly groups: ReadonlyMap<string, GroupDeletion>
}

export interface DeletionTables {
  deleted: DeletedTopics
  deletedGroups: DeletedGroups
  store: { readonly maxPhysicalOffset: number }
}

/** Returns the response to a request for the recorded deletions; null for other requests. */
export function answerDeletionRecords(
  fields: ReadonlyMap<string, string>,
  { deleted, deletedGroups, store }: DeletionTables,
): Answer | null {
  const from = fields.get(DELETION_RECORDS_FIELD)
  if (from === undefined) return null
  return answerTable(fields, {
    // A slave compares versions only within one connection, so counters that begin at each start are enough.
    version: `${deleted.changes}.${deletedGroups.changes}`,
    logEnd: store.maxPhysicalOffset,
    fullTable: () => {
      const topics = [...deleted.entries()].filter(([, end]) => end >= Number(from))
      return success(Buffer.from(JSON.stringify({ topics, groups: [...deletedGroups.entries()] })))
    },
  })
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
