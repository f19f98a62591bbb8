// Serves the log ranges that this broker gave up when the other site was promoted.
//
//   diverged/<offset>-<ms>-kept.log                     the bytes of the commit log from <offset> on; never deleted
//   diverged/<offset>-<ms>-kept.log.resolved-<offset>   empty; the records below this offset are resent or dismissed
import { asPromise, type Disk, type DiskChange } from '@apogee/env'
import {
  ApogeeRequestCode,
  encodeBody,
  endsWithTrailer,
  RecordView,
  ResponseCode,
  recordCrcHolds,
  type SavedTail,
  SavedTailList,
  SavedTailsRequestHeader,
  SavedTailsResponseHeader,
  trailerHolds,
} from '@apogee/protocol'
import { type Answer, type Handler, handler, refuse, succeedWith, success } from '@apogee/remoting'
import { holeEndOf, judgeRecord, type MessageStore, ReadFor } from '@apogee/store'

interface SavedTailsDeps {
  readonly disk: Disk
  readonly store: MessageStore
}

/** A page is larger only if its first record is. */
const PAGE_BYTES = 256 << 10
const TAIL_NAME = /^(\d+)-\d+-kept\.log$/

export function savedTailsHandler(deps: SavedTailsDeps): Handler {
  return handler({
    code: ApogeeRequestCode.SAVED_TAILS,
    lane: 'admin',
    access: 'super',
    header: SavedTailsRequestHeader,
    handle: async ({ header: { file, offset, resolvedTo } }) => {
      const tails = listTails(deps)
      if (file === null) return success(encodeBody(SavedTailList, { tails }))
      const tail = tails.find((one) => one.file === file)
      const at = resolvedTo ?? offset ?? -1
      if (tail === undefined || at < tail.from || at > tail.end) {
        const remark =
          '[STANDBY_TAIL_NOT_FOUND] diverged/ has no such file, or the offset is outside it'
        return refuse(ResponseCode.SYSTEM_ERROR, remark)
      }
      if (resolvedTo === null) return await readPage(deps, tail, at)
      if (resolvedTo > tail.resolvedTo) await saveProgress(deps, tail, resolvedTo)
      return success()
    },
  })
}

/**
 * Returns a function that counts the ranges that are not resolved to their end. Ranges are saved only while the store is
 * closed, so it no longer reads the directory once there are none.
 */
export function openTailCounter(deps: SavedTailsDeps): () => number {
  const count = (): number =>
    listTails(deps).filter(({ end, resolvedTo }) => resolvedTo < end).length
  let open = count()
  return () => {
    if (open > 0) open = count()
    return open
  }
}

function folderOf(store: MessageStore): string {
  return `${store.options.root}/diverged`
}

function listTails({ disk, store }: SavedTailsDeps): SavedTail[] {
  const names = disk.list(folderOf(store))
  return names.flatMap((file) => {
    const from = Number(TAIL_NAME.exec(file)?.[1])
    if (!Number.isSafeInteger(from)) return []
    const end = from + (disk.stat(`${folderOf(store)}/${file}`)?.size ?? 0)
    const prefix = `${file}.resolved-`
    const marks = names
      .filter((name) => name.startsWith(prefix))
      .map((name) => Number(name.slice(prefix.length)))
    return { file, from, end, resolvedTo: Math.max(from, ...marks.filter((mark) => mark <= end)) }
  })
}

/** The progress is a file name, so a crash cannot tear it. */
function saveProgress({ disk, store }: SavedTailsDeps, tail: SavedTail, to: number): Promise<void> {
  const prefix = `${folderOf(store)}/${tail.file}.resolved-`
  const changes: DiskChange[] = [
    { kind: 'replace', path: prefix + to, chunks: [] },
    { kind: 'syncDirectory', path: folderOf(store) },
    { kind: 'remove', path: prefix + tail.resolvedTo },
  ]
  return asPromise((done) => disk.apply(changes, done))
}

function holds(view: RecordView, bytes: Uint8Array): boolean {
  const end = view.propertiesEnd
  return endsWithTrailer(bytes, end)
    ? trailerHolds(bytes, end - view.totalSize, end)
    : recordCrcHolds(view, bytes)
}

async function readPage(deps: SavedTailsDeps, tail: SavedTail, offset: number): Promise<Answer> {
  const rules = { fileSize: deps.store.replication.fileSize, holds }
  const view = new RecordView()
  const left = tail.end - offset
  let bytes = await readBytes(deps, tail, offset, Math.min(PAGE_BYTES, left))
  if (judgeRecord(rules, offset, view, bytes) === 'short' && view.totalSize > bytes.length)
    bytes = await readBytes(deps, tail, offset, Math.min(view.totalSize, left))
  const records: Buffer[] = []
  let damagedBytes = 0
  let at = 0
  while (at < bytes.length) {
    const verdict = judgeRecord(rules, offset + at, view, bytes, at)
    if (verdict === 'short' && at > 0 && bytes.length < left) break
    if (verdict === 'intact' && holeEndOf(bytes, view) < 0)
      records.push(bytes.subarray(at, at + view.totalSize))
    const isDamaged = verdict !== 'intact' && verdict !== 'padding'
    // A record contains its own offset, so the next one can be found after damage.
    if (isDamaged) damagedBytes++
    at += isDamaged ? 1 : view.totalSize
  }
  const values = { nextOffset: Math.min(offset + at, tail.end), damagedBytes }
  return succeedWith(SavedTailsResponseHeader, values, Buffer.concat(records))
}

async function readBytes(
  { disk, store }: SavedTailsDeps,
  tail: SavedTail,
  offset: number,
  length: number,
): Promise<Buffer> {
  const { reads } = store
  const bytes = Buffer.alloc(length)
  const file = disk.open(`${folderOf(store)}/${tail.file}`, { readOnly: true })
  try {
    for (let at = 0, size = -1; at < length && size !== 0; at += size) {
      const piece = bytes.subarray(at, at + PAGE_BYTES)
      await reads.turn(ReadFor.idQuery)
      size = await asPromise<number>((done) =>
        reads.read(ReadFor.idQuery, file, piece, offset - tail.from + at, done),
      )
    }
    return bytes
  } finally {
    file.close()
  }
}
