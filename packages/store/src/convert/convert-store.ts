import { ApogeeError, silentLogger } from '@apogee/base'
import { applyNow, asPromise, type Disk, type Env } from '@apogee/env'
import { RecordDispatcher } from '../dispatch/record-dispatcher.ts'
import { prepareFolders, removeTree } from '../folders.ts'
import { markLogSynced, RESTORE_FOLDER } from '../lifecycle/restored-store.ts'
import { createStoredParts, lockStore, type StoredParts } from '../lifecycle/store-parts.ts'
import type { MessageStoreOptions } from '../options.ts'
import { LogWriter } from './log-writer.ts'
import { RecordMover } from './record-mover.ts'
import { listLogFiles, readInto } from './source-files.ts'
import { SourceLog } from './source-log.ts'
import { SourceQueues } from './source-queues.ts'

const FOLDERS = ['commitlog', 'consumequeue', 'index', 'config']
const PARTS = [...FOLDERS, 'apogee.checkpoint']
const IGNORED = [RESTORE_FOLDER, 'lock', 'lock.owner', 'lost+found']
/** Queue and index entries that may wait in memory. */
const PENDING_BYTES = 16 << 20

export interface Conversion extends Pick<Env, 'clock' | 'disk'> {
  /** The old store. `logFolders` has its commitlog directory, and then those of DLedger. */
  readonly source: { root: string; logFolders: string[] }
  readonly target: MessageStoreOptions
  readonly signal?: AbortSignal
  readonly progress?: (doneBytes: number, totalBytes: number) => void
}

export type Converted = Record<'records' | 'bytes' | 'lostMessages', number> & {
  skipped: { topic: string; records: number }[]
}

/** Builds a store from a stopped DLedger store, which it only reads. Until it succeeds, no broker opens the target. */
export async function convertStore(work: Conversion): Promise<Converted> {
  const { disk, source, target } = work
  const { commitLogFileSize: fileSize, root } = target
  const log = new SourceLog(disk, listLogFiles(disk, source.logFolders, fileSize), fileSize)
  const lockedMs = disk.stat(`${source.root}/lock`)?.modifiedMs
  checkEmpty(disk, root)
  prepareFolders(disk, [root])
  const lock = lockStore(disk, root)
  try {
    checkEmpty(disk, root)
    prepareFolders(disk, [`${root}/${RESTORE_FOLDER}`])
    for (const name of PARTS) removeTree(disk, `${root}/${name}`)
    for (const name of FOLDERS) prepareFolders(disk, [`${root}/${name}`])
    const limits = { queueCacheBytesMax: PENDING_BYTES, indexPendingBytesMax: Infinity }
    const options = { ...target, ...limits, commitLogFolder: `${root}/commitlog`, replica: false }
    const parts = createStoredParts(options, { ...work, log: silentLogger }, lock)
    const result = await copy(log, parts, work)
    if (disk.stat(`${source.root}/lock`)?.modifiedMs !== lockedMs) {
      throw new ApogeeError('CONVERT_SOURCE_RUNNING', `a broker has started on ${source.root}`)
    }
    for (const name of [...FOLDERS, '']) disk.syncDirectory(`${root}/${name}`)
    removeTree(disk, `${root}/${RESTORE_FOLDER}`)
    disk.syncDirectory(root)
    return result
  } finally {
    lock.release()
  }
}

function checkEmpty(disk: Disk, root: string): void {
  const leftovers = disk.exists(`${root}/${RESTORE_FOLDER}`) ? PARTS : []
  const name = disk.list(root).find((it) => !IGNORED.includes(it) && !leftovers.includes(it))
  if (name === undefined) return
  throw new ApogeeError('CONVERT_TARGET_NOT_EMPTY', `${root} must be empty, but contains ${name}`)
}

/** Builds the queues and the key index in the same pass, because recovery would hold all queues in memory. */
async function copy(log: SourceLog, parts: StoredParts, work: Conversion): Promise<Converted> {
  const { disk, source, target } = work
  const { index, queues } = parts
  const [first, last] = [log.files[0]!, log.files.at(-1)!]
  const total = last.start - first.start + disk.stat(last.path)!.allocated
  const needed = Math.ceil(total * 1.1) + target.indexSlots * 4
  if (disk.space(target.root).free < needed) {
    throw new ApogeeError('CONVERT_NO_SPACE', `${target.root} needs ${needed} free bytes`)
  }
  // Clients still hold old log offsets, which must not refer to other records.
  const min = last.start + target.commitLogFileSize
  const writer = new LogWriter(parts, min)
  const mover = new RecordMover(new SourceQueues(disk, source.root), queues)
  const dispatcher = new RecordDispatcher(queues, index, target.delayMs)
  let records = 0
  try {
    while (log.next()) {
      if (log.view.totalSize > writer.room) {
        await writer.flush(log.view.totalSize)
        if (queues.dirtyBytes + index.pendingBytes > PENDING_BYTES) {
          await asPromise((done) => queues.flush({ sync: false, all: true }, done))
          await asPromise((done) => index.flushNow(done))
        }
        work.progress?.(Math.min(log.offset - first.start, total), total)
        work.signal?.throwIfAborted()
      }
      if (!mover.move(log, writer.end)) continue
      dispatcher.dispatch(log.buffer, log.view, target.indexEnabled)
      writer.append(log.buffer, log.view)
      records++
    }
    // The last chunk passes through three stages: write, sync and the check for errors.
    for (let stage = 0; stage < 3; stage++) await writer.flush(0)
  } finally {
    await writer.writing
    writer.file?.close()
  }
  const lostMessages = mover.finish(log, writer.end)
  await asPromise((done) => queues.close(done))
  await asPromise((done) => index.close(done))
  copyTables(work, writer)
  await markLogSynced(target.root, disk, { min: writer.end, end: writer.end })
  const skipped = [...mover.skipped].map(([topic, count]) => ({ topic, records: count }))
  return { records, bytes: writer.end - min, lostMessages, skipped }
}

function copyTables({ clock, disk, source, target }: Conversion, writer: LogWriter): void {
  const write = (name: string, bytes: Buffer): void =>
    applyNow(disk, [{ kind: 'replace', path: `${target.root}/config/${name}`, chunks: [bytes] }])
  for (const name of disk.list(`${source.root}/config`)) {
    const path = `${source.root}/config/${name}`
    const { isFolder, size } = disk.stat(path)!
    if (!isFolder) write(name, readInto(disk, path, 0, Buffer.alloc(size)))
  }
  const newestMs = Math.min(writer.lastMs, clock.wallMs())
  const ages = writer.fileTimes.map(([start, lastMs]) => [start, Math.max(0, newestMs - lastMs)])
  write('fileAges.json', Buffer.from(JSON.stringify(Object.fromEntries(ages))))
}
