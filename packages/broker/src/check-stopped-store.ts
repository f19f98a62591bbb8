import { ApogeeError, isMalformed } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { RAFT_STATE_MIRROR } from '@apogee/ha'
import { parseFastjson, TopicConfigSerializeWrapper } from '@apogee/protocol'
import {
  ConfigFile,
  checkStore,
  type Finding,
  readOnlyDisk,
  readWhole,
  type StoreCheckJob,
  type StoreCheckResult,
} from '@apogee/store'
import { checkStoredTables } from './check-tables.ts'
import { decodeFileSizes, FILE_SIZES_PATH } from './persist/file-sizes.ts'
import { decodeTable, deletedTopicTable } from './persist/tables.ts'
import { DeletedTopics } from './topic/deleted-topics.ts'

/** Checks all files of a stopped broker, and writes nothing. Rejects as `checkStore` does. */
export async function checkStoppedStore(
  job: Omit<StoreCheckJob, 'topics'>,
): Promise<StoreCheckResult> {
  const deleted = new DeletedTopics(() => Number.POSITIVE_INFINITY)
  const deletions = deletedTopicTable(deleted)
  load(job, deletions.name, (text) => deletions.decode(text))
  const topics = load(job, 'topics', (text) => decodeTable(TopicConfigSerializeWrapper, text))
  const tables = judgeTables(readOnlyDisk(job.disk), job.root)
  const hasSizes = !tables.damage.some(({ file }) => file.endsWith(FILE_SIZES_PATH))
  const sizes = hasSizes ? load(job, 'fileSizes', decodeFileSizes) : null
  const result = await checkStore({
    ...job,
    commitLogFileSize: job.commitLogFileSize ?? sizes?.mappedFileSizeCommitLog,
    consumeQueueFileSize: job.consumeQueueFileSize ?? sizes?.mappedFileSizeConsumeQueue,
    indexSlots: job.indexSlots ?? sizes?.maxHashSlotNum,
    indexEntries: job.indexEntries ?? sizes?.maxIndexNum,
    topics: {
      deletedEnds: new Map(deleted.entries()),
      exists: (topic) => topics?.topicConfigTable.has(topic) === true,
    },
  })
  const damage = [...result.damage, ...tables.damage]
  return { ...result, damage, notes: [...result.notes, ...tables.notes] }
}

function judgeTables(disk: Disk, root: string): { damage: Finding[]; notes: string[] } {
  const checks = checkStoredTables(disk, root)
  const states = checks.filter(({ kind }) => kind === 'raft_state')
  // The mirror and one of the two state files have the latest state.
  const mirror = states.find(({ file }) => file.endsWith(RAFT_STATE_MIRROR))
  const isOneDamaged = states.filter(({ result }) => result === 'damaged').length === 1
  const hasState = mirror !== undefined && (mirror.result === 'intact' || isOneDamaged)
  const damage: Finding[] = []
  const notes: string[] = []
  for (const { file, isRestorable, kind, mayBeEdited, reason, result } of checks) {
    const isEdited = mayBeEdited === true && states.length === 0 && isJson(disk, file)
    const isBroken = kind === 'table' && result === 'unchecked' && !isJson(disk, file)
    if (isEdited)
      notes.push(
        `${file} has changed since the broker saved it: if nobody has edited it, it is damaged`,
      )
    else if (result === 'damaged' || isBroken) {
      const repair = (kind === 'table' ? isRestorable : hasState) ? 'start' : 'replica'
      damage.push({ kind, file, problem: reason ?? 'is not valid JSON', repair, messages: [] })
    }
  }
  return { damage, notes }
}

/** A missing or empty file passes, because a crash in the middle of a save leaves one. */
function isJson(disk: Disk, path: string): boolean {
  const bytes = readWhole(disk, path, { readOnly: true })
  return bytes === null || !isMalformed(parseFastjson(bytes, { valuesMax: 50_000_000 }))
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
