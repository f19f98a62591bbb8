// Sets the files of an unfinished target back to its saved state.
import { readInt64 } from '@apogee/base'
import { applyNow, type Disk } from '@apogee/env'
import { logFileName, logFileStarts } from '../commit-log/log-files.ts'
import { fileName, UNIT_SIZE } from '../consume-queue/layout.ts'
import { removeTree } from '../folders.ts'
import { type Conversion, StartOver } from './conversion.ts'
import type { ConversionState, QueueState } from './conversion-state.ts'
import { withFile } from './source-files.ts'

export function rewindTarget(work: Conversion, state: ConversionState): void {
  const { disk, target } = work
  const size = target.commitLogFileSize
  const folder = `${target.root}/commitlog`
  removeExpiredFiles(work, state)
  for (let start = state.min; start < state.end; start += size) {
    const path = `${folder}/${logFileName(start)}`
    if ((disk.stat(path)?.size ?? 0) < Math.min(size, state.end - start)) {
      throw new StartOver(`${path} is missing or truncated`)
    }
  }
  const intact = state.queues.filter((known) => checkQueue(work, known))
  if (state.isClean && intact.length === state.queues.length) return
  truncateFiles(disk, folder, size, state.end)
  rewindQueues(work, intact)
}

export function removeExpiredFiles({ disk, target }: Conversion, { min }: ConversionState): void {
  const folder = `${target.root}/commitlog`
  for (const start of logFileStarts(disk, folder)) {
    if (start < min) disk.remove(`${folder}/${logFileName(start)}`)
  }
}

/** An interrupted run may have removed the queue of a deleted topic. This run will find the same deletion. */
function checkQueue({ disk, target }: Conversion, known: QueueState): boolean {
  const size = target.consumeQueueFileSize
  const at = (known.end - 1) * UNIT_SIZE
  const folder = `${target.root}/consumequeue/${known.topic}/${known.queueId}`
  const unit = Buffer.alloc(UNIT_SIZE)
  withFile(disk, `${folder}/${fileName(Math.floor(at / size), size)}`, (file) =>
    file.readNow(unit, 0, UNIT_SIZE, at % size),
  )
  if (readInt64(unit, 0) === known.position) return true
  known.lostThrough = known.last
  return false
}

function rewindQueues({ disk, target }: Conversion, intact: readonly QueueState[]): void {
  const root = `${target.root}/consumequeue`
  const ends = new Map(intact.map(({ end, queueId, topic }) => [`${topic}/${queueId}`, end]))
  for (const topic of disk.list(root)) {
    for (const id of disk.list(`${root}/${topic}`)) {
      const folder = `${root}/${topic}/${id}`
      const end = ends.get(`${topic}/${id}`)
      if (end === undefined) removeTree(disk, folder)
      else truncateFiles(disk, folder, target.consumeQueueFileSize, end * UNIT_SIZE)
    }
    disk.syncDirectory(`${root}/${topic}`)
    if (disk.list(`${root}/${topic}`).length === 0) removeTree(disk, `${root}/${topic}`)
  }
  disk.syncDirectory(root)
}

/** Erases everything from byte `end` on in files that are named by their first byte. */
function truncateFiles(disk: Disk, folder: string, size: number, end: number): void {
  for (const start of logFileStarts(disk, folder)) {
    const path = `${folder}/${logFileName(start)}`
    if (start >= end) disk.remove(path)
    else if (start + size > end) {
      applyNow(disk, [{ kind: 'replace', path, position: end - start, chunks: [], size }])
    }
  }
  disk.syncDirectory(folder)
}
