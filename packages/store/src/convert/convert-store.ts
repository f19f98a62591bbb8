import { ApogeeError } from '@apogee/base'
import type { Disk, DiskLock } from '@apogee/env'
import { prepareFolders, removeTree } from '../folders.ts'
import { REHEARSAL_MARK, writeRehearsalMark } from '../lifecycle/rehearsal-mark.ts'
import { markLogSynced } from '../lifecycle/restored-store.ts'
import { lockStore } from '../lifecycle/store-parts.ts'
import { RESTORE_FOLDER } from '../recovery/unfinished-restore.ts'
import { type Conversion, type Converted, isLive, StartOver } from './conversion.ts'
import {
  type ConversionState,
  loadState,
  newState,
  saveState,
  statePath,
} from './conversion-state.ts'
import { copyTables, writeOwnTables } from './copy-tables.ts'
import { LogCopy } from './log-copy.ts'
import { PartialStore } from './partial-store.ts'
import { checkQueues, countMessages, settleLosses, settleQueues } from './settle-queues.ts'
import { listLogFiles } from './source-files.ts'
import { SourceQueues } from './source-queues.ts'

const FOLDERS = ['commitlog', 'consumequeue', 'index', 'config']
const FINAL_FILES = ['apogee.checkpoint', REHEARSAL_MARK]
const PARTS = [...FOLDERS, ...FINAL_FILES, 'apogee.index', 'apogee.index.tmp']
const IGNORED = [RESTORE_FOLDER, 'lock', 'lock.owner']
/** Attempts in one run. Retention can overtake the first ones, because it also begins with the oldest file. */
const ATTEMPTS_MAX = 10

/** Builds a store from a DLedger store, which it only reads. No broker opens the target until it is complete. */
export async function convertStore(work: Conversion): Promise<Converted> {
  const { disk, source } = work
  const { root } = work.target
  listLogFiles(work, Infinity)
  const lockedMs = disk.stat(`${source.root}/lock`)?.modifiedMs
  checkEmpty(disk, root)
  prepareFolders(disk, [root])
  const lock = lockStore(disk, root)
  try {
    checkEmpty(disk, root)
    prepareFolders(disk, [`${root}/${RESTORE_FOLDER}`])
    const result = await build(work, lock)
    if (!result.complete) return result
    if (!isLive(work) && disk.stat(`${source.root}/lock`)?.modifiedMs !== lockedMs) {
      throw new ApogeeError('CONVERT_SOURCE_RUNNING', `a broker has started on ${source.root}`)
    }
    for (const name of [...FOLDERS, '']) disk.syncDirectory(`${root}/${name}`)
    // A removal has several steps, and a kill between them would leave an unfinished target without its state.
    disk.rename(`${root}/${RESTORE_FOLDER}`, `${root}/converted.tmp`)
    disk.syncDirectory(root)
    removeTree(disk, `${root}/converted.tmp`)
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

async function build(work: Conversion, lock: DiskLock): Promise<Converted> {
  let saved = loadState(work)
  const kind = { isResumable: saved !== null || isLive(work), isMemberSpecific: false }
  for (let attempt = 1; ; attempt++) {
    let store: PartialStore | undefined
    try {
      const files = listLogFiles(work, saved?.cursor.offset ?? 0)
      if (saved === null) emptyTarget(work)
      store = new PartialStore(work, saved ?? newState(work, files[0]!.start, kind), lock, files)
      return await (work.isAhead ? convertAhead(work, store) : finish(work, store))
    } catch (error) {
      if (!(error instanceof StartOver)) throw error
      if (attempt === ATTEMPTS_MAX) {
        const text = `${error.message}: run the command again, with a higher --rate`
        throw new ApogeeError('CONVERT_SOURCE_EXPIRED', text)
      }
      work.onStartOver?.(error.message)
      kind.isMemberSpecific ||= error.isMemberSpecific
      saved = null
    } finally {
      await store?.stop()
    }
  }
}

function emptyTarget(work: Conversion): void {
  const { disk, target } = work
  disk.remove(statePath(work))
  disk.syncDirectory(`${target.root}/${RESTORE_FOLDER}`)
  for (const name of PARTS) removeTree(disk, `${target.root}/${name}`)
  for (const name of FOLDERS) prepareFolders(disk, [`${target.root}/${name}`])
}

async function convertAhead(work: Conversion, store: PartialStore): Promise<Converted> {
  const { state } = store
  const copy = new LogCopy(work, store)
  const caughtUp = await copy.catchUp()
  checkQueues(store, new SourceQueues(work, state.cursor), state.cursor.offset)
  const records = countMessages(store)
  await store.close()
  if (state.anchor !== null) saveState(work, { ...state, isClean: true })
  return { records, ...summaryOf(state, copy), complete: false, caughtUp }
}

async function finish(work: Conversion, store: PartialStore): Promise<Converted> {
  const { clock, disk, rehearsal, source, target } = work
  const { state } = store
  const readQueues = (): SourceQueues => new SourceQueues(work, state.cursor)
  const copy = new LogCopy(work, store)
  for (const name of FINAL_FILES) disk.remove(`${target.root}/${name}`)
  if (rehearsal) await copy.catchUp()
  const copiedAtMs = Math.floor(clock.wallMs())
  // The tables come first, so that no consumer offset of a running broker lies beyond the copy.
  copyTables(work)
  await copy.run(rehearsal ? { offset: readQueues().dispatched } : {})
  await store.writer.sync()
  const old = readQueues()
  checkQueues(store, old, rehearsal || old.crashed ? state.cursor.offset : Infinity)
  settleQueues(store, old)
  const records = countMessages(store)
  const lostMessages = old.crashed ? settleLosses(store, old) : 0
  writeOwnTables(work, store)
  await store.close()
  await markLogSynced(target.root, disk, { min: state.end, end: state.end })
  if (rehearsal) {
    await writeRehearsalMark(disk, target.root, { ...rehearsal, source: source.root, copiedAtMs })
  }
  return { records, ...summaryOf(state, copy), lostMessages }
}

function summaryOf(state: ConversionState, copy: LogCopy): Omit<Converted, 'records'> {
  return {
    bytes: state.end - state.min,
    lostMessages: 0,
    skipped: state.skipped.map(({ records, topic }) => ({ topic, records })),
    complete: true,
    convertedBytes: copy.bytes,
    caughtUp: true,
    memberSpecific: state.isMemberSpecific,
  }
}
