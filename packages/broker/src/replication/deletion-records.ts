import { type Decoded, Malformed } from '@apogee/base'
import { type GroupDeletion, groupDeletionsOf } from '../subscription/deleted-groups.ts'

/** The response to a request with DELETION_RECORDS_FIELD. */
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
