import { type Decoded, Malformed, type Steps } from '@apogee/base'
import { type Answer, type Request, success } from '@apogee/remoting'
import type { Listings } from '../admin/listings.ts'
import {
  type DeletedGroups,
  type GroupDeletion,
  groupDeletionsOf,
} from '../subscription/deleted-groups.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import { answerTable, isKnown } from '../versions/table-version.ts'

/**
 * Field of request code 21: the slave asks for the deletions that the master has recorded, instead of its topics. The value
 * is the log offset from which deletions of topics are wanted. Only brokers that tell their store id know the field. The
 * body of the response is `{"topics":[["orders",4096]],"groups":[["billing",[1700000000000,0]]]}`, in pages if the slave asks for them.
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

/** One deletion, encoded. */
export interface DeletionRow {
  readonly table: 'topics' | 'groups'
  readonly json: string
}

/** Responds to a request that has DELETION_RECORDS_FIELD. */
export async function answerDeletionRecords(
  request: Request<unknown>,
  tables: DeletionTables,
  listings: Listings<DeletionRow>,
): Promise<Answer> {
  const { deleted, deletedGroups, store } = tables
  const { fields } = request
  // A slave compares versions only within one connection, so counters that begin at each start are enough.
  const version = `${deleted.changes}.${deletedGroups.changes}`
  const logEnd = store.maxPhysicalOffset
  const answer = isKnown(fields, version)
    ? success()
    : await listings.answer(request, {
        rows: () => rowsOf(tables, Number(fields.get(DELETION_RECORDS_FIELD))),
        bytesOf: ({ json }) => json.length,
        encode: encodeRows,
      })
  return answerTable(fields, { version, logEnd, fullTable: () => answer })
}

function* rowsOf(tables: DeletionTables, from: number): Generator<DeletionRow | null, undefined> {
  for (const entry of tables.deleted.entries()) {
    yield entry[1] >= from ? { table: 'topics', json: JSON.stringify(entry) } : null
  }
  for (const entry of tables.deletedGroups.entries()) {
    yield { table: 'groups', json: JSON.stringify(entry) }
  }
  return undefined
}

function* encodeRows(rows: readonly DeletionRow[]): Steps<Buffer> {
  const lists: Record<DeletionRow['table'], string[]> = { topics: [], groups: [] }
  for (const { json, table } of rows) {
    lists[table].push(json)
    yield
  }
  return Buffer.from(`{"topics":[${lists.topics.join()}],"groups":[${lists.groups.join()}]}`)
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
