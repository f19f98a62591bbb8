import { checkStore, type StoreCheckJob, type StoreCheckResult } from '@apogee/store'
import { StoredTables } from './check-tables.ts'

/** Checks all files of a stopped broker, and writes nothing. Rejects as `checkStore` does. */
export async function checkStoppedStore(
  job: Omit<StoreCheckJob, 'role' | 'topics'>,
): Promise<StoreCheckResult> {
  const tables = new StoredTables(job)
  const { deleted, sizes, topics } = tables
  const result = await checkStore({
    ...job,
    commitLogFileSize: job.commitLogFileSize ?? sizes?.mappedFileSizeCommitLog,
    consumeQueueFileSize: job.consumeQueueFileSize ?? sizes?.mappedFileSizeConsumeQueue,
    indexSlots: job.indexSlots ?? sizes?.maxHashSlotNum,
    indexEntries: job.indexEntries ?? sizes?.maxIndexNum,
    role: tables.openRole,
    topics: {
      deletedEnds: new Map(deleted.entries()),
      exists: (topic) => topics?.topicConfigTable.has(topic) === true,
    },
  })
  const damage = [...result.damage, ...tables.damage]
  return { ...result, damage, notes: [...result.notes, ...tables.notes] }
}
