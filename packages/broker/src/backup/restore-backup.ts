import { ApogeeError, silentLogger } from '@apogee/base'
import type { Disk, DiskFile, Random } from '@apogee/env'
import { RAFT_STATE_MIRROR } from '@apogee/ha'
import {
  CONFIG_CHECKSUMS,
  MessageStore,
  markLogSynced,
  messageStoreDefaults,
  prepareFolders,
  REHEARSAL_MARK,
  RESTORE_FOLDER,
  type RehearsalMark,
  removeTree,
  SUMS_FILE,
  writeRehearsalMark,
} from '@apogee/store'
import { BrokerConfig } from '../config/broker-config.ts'
import { FILE_SIZES_PATH, fileSizesText } from '../persist/file-sizes.ts'
import { deletedTopicTable } from '../persist/tables.ts'
import { LogBreaks } from '../position/log-breaks.ts'
import { identityTable } from '../replication/replica-tables.ts'
import { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import { DeletedTopics } from '../topic/deleted-topics.ts'
import { StoreIdentity } from '../versions/store-identity.ts'
import { TopicDeletions } from './apache/topic-deletions.ts'
import { BackupError } from './backup-error.ts'
import { syncFile, writeAt, writeFile } from './files.ts'
import type { Manifest } from './manifest.ts'
import { ACCESS_TABLE, offsetName, pointsOf, QUEUES_TABLE, USERS_TABLE } from './manifest.ts'
import { rehearsalSettings } from './rehearsal-settings.ts'
import type { QueueRow } from './snapshot.ts'
import type { BackupWork } from './take-backup.ts'
import { openBackup, readBackup, unexpired } from './verify-backup.ts'

/** The parts of a store that a restore makes, and those that only a broker does. Other files in the folder stay. */
const RESTORED = ['commitlog', 'consumequeue', 'config', 'checkpoint', 'apogee.checkpoint']
const STORE_PARTS = [...RESTORED, 'index', 'raft', 'abort']

export interface RestoreWork extends BackupWork {
  readonly random: Random
  /** Whether the store gets a rehearsal mark. By default, the backup of an Apache broker does. */
  readonly isRehearsal?: boolean | undefined
}

/**
 * Makes a store from a backup, which it checks as it reads. The store is built in RESTORE_FOLDER, whose parts are then
 * moved up: no broker starts while that folder exists, and a restore that finds it begins again. `root` is absolute.
 * Rejects with STORE_LOCKED, a BackupError, a DiskError or the reason of the signal.
 *
 * The store has no state of a Raft group, so it can become a single master, a slave, or a member at any address.
 */
export async function restoreBackup(
  folder: string,
  root: string,
  work: RestoreWork,
  atMs?: number,
): Promise<Manifest> {
  const { disk } = work
  const newest = await openBackup(folder, work)
  const manifest = atMs === undefined ? newest : pointAt(newest, atMs)
  const staging = `${root}/${RESTORE_FOLDER}`
  prepareFolders(disk, [root])
  const lock = disk.lock(`${root}/lock`)
  if (lock === null) {
    throw new ApogeeError('STORE_LOCKED', `${root} is in use by a broker or by another restore`)
  }
  try {
    if (disk.exists(staging)) discard(disk, root)
    const part = STORE_PARTS.find((name) => disk.exists(`${root}/${name}`))
    if (part !== undefined) {
      throw new BackupError(
        'RESTORE_STORE_NOT_EMPTY',
        `${root} already contains a store: found ${part}`,
      )
    }
    await build(folder, root, manifest, work).catch((error: unknown) => {
      discard(disk, root)
      throw error
    })
    return manifest
  } finally {
    lock.release()
  }
}

/** Selects by time rather than by order, so that every point is reachable after the clock was set back. */
function pointAt(newest: Manifest, atMs: number): Manifest {
  const points = pointsOf(newest).sort((a, b) => a.origin.takenAtMs - b.origin.takenAtMs)
  const point = points.findLast(({ origin }) => origin.takenAtMs <= atMs)
  if (point !== undefined) return { ...point, earlier: [] }
  const oldest = new Date(points[0]!.origin.takenAtMs).toISOString()
  throw new BackupError('RESTORE_POINT_NOT_FOUND', `the oldest restore point is from ${oldest}`)
}

/** Removes what an unfinished restore has made. */
function discard(disk: Disk, root: string): void {
  for (const name of [...RESTORED, SUMS_FILE, REHEARSAL_MARK]) removeTree(disk, `${root}/${name}`)
  disk.syncDirectory(root)
  removeTree(disk, `${root}/${RESTORE_FOLDER}`)
}

async function build(
  folder: string,
  root: string,
  manifest: Manifest,
  work: RestoreWork,
): Promise<void> {
  const { disk, random } = work
  const staging = `${root}/${RESTORE_FOLDER}`
  prepareFolders(disk, [`${staging}/commitlog`, `${staging}/config`])
  const tables = await copyLog(folder, `${staging}/commitlog`, manifest, work)
  // Each restored store gets an id of its own, because several members may be restored from one backup.
  const identity = new StoreIdentity(random)
  const isApache = manifest.origin.apache !== undefined
  const isRehearsal = work.isRehearsal ?? isApache
  // A rehearsal is a new replica set, so that its backups are not accepted as those of the original.
  identity.load(identity.newId(), isApache || isRehearsal ? null : manifest.origin.replicaSetId)
  tables.set('config/identity.json', Buffer.from(identityTable(identity).encode()))
  const sizes = fileSizesText(manifest.origin)
  if (sizes !== null) tables.set(FILE_SIZES_PATH, Buffer.from(sizes))
  const breaks = new LogBreaks()
  const breaksFile = `config/${breaks.name}.json`
  // A consumer may still have a position from before an earlier restore.
  if (tables.has(breaksFile)) breaks.decode(String(tables.get(breaksFile)))
  breaks.markLoss('restored')
  tables.set(breaksFile, Buffer.from(breaks.encode()))
  for (const [name, bytes] of tables) {
    if (!name.startsWith('config/')) continue
    await writeFile(disk, `${staging}/${name}`, bytes, name === USERS_TABLE)
  }
  disk.syncDirectory(`${staging}/config`)
  await buildQueues(staging, manifest, tables, work)
  work.signal?.throwIfAborted()
  const access = tables.get(ACCESS_TABLE)
  if (access !== undefined && !disk.exists(`${root}/${ACCESS_TABLE}`)) {
    await writeFile(disk, `${staging}/access.conf`, access, true)
    prepareFolders(disk, [`${root}/secrets`])
    disk.rename(`${staging}/access.conf`, `${root}/${ACCESS_TABLE}`)
    disk.syncDirectory(`${root}/secrets`)
  }
  // These describe the store that was in this folder before.
  for (const name of [CONFIG_CHECKSUMS, RAFT_STATE_MIRROR, REHEARSAL_MARK])
    disk.remove(`${root}/${name}`)
  if (isRehearsal) await writeRehearsalMark(disk, root, rehearsalMarkOf(manifest))
  // A store without messages has no queue checksums.
  const sums = disk.exists(`${staging}/${SUMS_FILE}`) ? [SUMS_FILE] : []
  for (const name of [...RESTORED, ...sums]) disk.rename(`${staging}/${name}`, `${root}/${name}`)
  disk.syncDirectory(staging)
  disk.syncDirectory(root)
  removeTree(disk, staging)
  disk.syncDirectory(root)
}

function rehearsalMarkOf({ origin }: Manifest): RehearsalMark {
  const { brokerName, clusterName: brokerClusterName, messageDelayLevel } = origin
  const all = { brokerName, brokerClusterName, messageDelayLevel, ...origin.settings }
  const settings = rehearsalSettings(new Map(Object.entries(all)))
  return { source: brokerName, copiedAtMs: origin.takenAtMs, settings }
}

/** Writes and syncs the files of the commit log, and resolves to the tables by name. */
async function copyLog(
  folder: string,
  logFolder: string,
  manifest: Manifest,
  work: BackupWork,
): Promise<Map<string, Buffer>> {
  const { disk } = work
  const size = manifest.origin.mappedFileSizeCommitLog
  const open = (start: number): DiskFile =>
    disk.open(`${logFolder}/${offsetName(start)}`, { create: true, size })
  const tables = new Map<string, Buffer>()
  const { apache } = manifest.origin
  const deletions = apache && new TopicDeletions(apache.dispatched)
  let file = open(manifest.min)
  const sink = {
    table: (name: string, bytes: Buffer) => Promise.resolve(void tables.set(name, bytes)),
    records: async (offset: number, bytes: Buffer) => {
      if (offset % size === 0 && offset > manifest.min) {
        await syncFile(file)
        const full = file
        file = open(offset)
        full.close()
      }
      deletions?.scan(bytes)
      await writeAt(file, offset % size, bytes)
    },
  }
  try {
    const damaged = await readBackup(folder, manifest, work, sink).next()
    if (damaged.done !== true) {
      await unexpired(folder, [{ ...manifest, damagedFiles: [damaged.value] }], work)
      const { file: path, problem } = damaged.value
      const advice = manifest.earlier.length > 0 ? '; select an intact restore point with --at' : ''
      throw new BackupError('BACKUP_DAMAGED', `${path} ${problem}${advice}`)
    }
    await syncFile(file)
  } finally {
    file.close()
  }
  disk.syncDirectory(logFolder)
  if (deletions !== undefined) {
    const deleted = new DeletedTopics(() => Number.POSITIVE_INFINITY)
    deleted.load(deletions.finish(queueRows(tables)))
    const table = deletedTopicTable(deleted)
    tables.set(`config/${table.name}.json`, Buffer.from(table.encode()))
  }
  return tables
}

function queueRows(tables: ReadonlyMap<string, Buffer>): QueueRow[] {
  return JSON.parse(tables.get(QUEUES_TABLE)?.toString() ?? '[]') as QueueRow[]
}

/** Lets recovery derive the consume queues from the log. The broker builds the key index while it runs. */
async function buildQueues(
  root: string,
  manifest: Manifest,
  tables: ReadonlyMap<string, Buffer>,
  { clock, disk }: BackupWork,
): Promise<void> {
  const { mappedFileSizeCommitLog, mappedFileSizeConsumeQueue, messageDelayLevel } = manifest.origin
  const levels = ScheduleMessageService.levelsOf(BrokerConfig.of({ messageDelayLevel }))
  const options = {
    ...messageStoreDefaults,
    root,
    storeHost: new Uint8Array(4),
    storePort: 0,
    commitLogFileSize: mappedFileSizeCommitLog,
    consumeQueueFileSize: mappedFileSizeConsumeQueue,
    delayMs: Array.from({ length: levels.maxLevel }, (_, i) => levels.delayMs(i + 1)),
    indexEnabled: false,
  }
  const deleted = new DeletedTopics(() => Number.POSITIVE_INFINITY)
  const deletions = deletedTopicTable(deleted)
  deletions.decode(tables.get(`config/${deletions.name}.json`)?.toString() ?? '{}')
  await markLogSynced(root, disk, manifest)
  const store = new MessageStore(options, { clock, disk, log: silentLogger })
  const { end } = store.open(deleted.entries())
  try {
    // Only Apogee's logs have holes, behind which a queue with records must be advanced.
    const logOffset = manifest.origin.apache === undefined ? end : -1
    for (const [topic, queueId, offset] of queueRows(tables)) {
      if (offset > 0) store.advanceQueue(topic, queueId, offset, logOffset)
    }
  } finally {
    await store.close()
  }
}
