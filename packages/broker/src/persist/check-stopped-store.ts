import { ApogeeError } from '@apogee/base'
import { TopicConfigSerializeWrapper } from '@apogee/protocol'
import {
  ConfigFile,
  checkStore,
  readOnlyDisk,
  type StoreCheckJob,
  type StoreCheckResult,
} from '@apogee/store'
import { DeletedTopics } from '../topic/deleted-topics.ts'
import { decodeFileSizes } from './file-sizes.ts'
import { decodeTable, deletedTopicTable } from './tables.ts'

/** Checks all files of a stopped broker, and writes nothing. Rejects as `checkStore` does. */
export async function checkStoppedStore(
  job: Omit<StoreCheckJob, 'topics'>,
): Promise<StoreCheckResult> {
  const deleted = new DeletedTopics(() => Number.POSITIVE_INFINITY)
  const deletions = deletedTopicTable(deleted)
  load(job, deletions.name, (text) => deletions.decode(text))
  const topics = load(job, 'topics', (text) => decodeTable(TopicConfigSerializeWrapper, text))
  const sizes = load(job, 'fileSizes', decodeFileSizes)
  return await checkStore({
    ...job,
    commitLogFileSize: job.commitLogFileSize ?? sizes?.mappedFileSizeCommitLog,
    consumeQueueFileSize: job.consumeQueueFileSize ?? sizes?.mappedFileSizeConsumeQueue,
    topics: {
      deletedEnds: new Map(deleted.entries()),
      exists: (topic) => topics?.topicConfigTable.has(topic) === true,
    },
  })
}

/** Returns null for a missing or damaged table. The check of the tables reports those. */
function load<T>(
  { clock, disk, root }: Omit<StoreCheckJob, 'topics'>,
  name: string,
  decode: (text: string) => T,
): T | null {
  const deps = { clock, disk: readOnlyDisk(disk), onError: () => {} }
  try {
    return new ConfigFile(`${root}/config/${name}.json`, deps).load(decode)
  } catch (error) {
    if (error instanceof ApogeeError && error.code === 'CONFIG_FILE_DAMAGED') return null
    throw error
  }
}
