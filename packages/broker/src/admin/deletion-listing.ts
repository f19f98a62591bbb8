import type { Steps } from '@apogee/base'
import { DELETION_RECORDS_FIELD } from '@apogee/protocol'
import { type Answer, type Request, success } from '@apogee/remoting'
import type { DeletedGroups } from '../subscription/deleted-groups.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import { answerTable, isKnown } from '../versions/table-version.ts'
import type { Listings } from './listings.ts'

interface DeletionTables {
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
