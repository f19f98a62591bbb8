import type { Disk } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import { isBlockIntact } from '../consume-queue/block-check.ts'
import { BLOCK_UNITS } from '../consume-queue/layout.ts'
import type { QueueSums } from '../consume-queue/queue-sums.ts'
import { SUMS_FILE } from '../consume-queue/sums-file.ts'
import { applyFrame, framesOf } from '../consume-queue/sums-format.ts'
import { SumsTable } from '../consume-queue/sums-table.ts'
import { readInto } from '../convert/source-files.ts'
import type { Findings } from './findings.ts'
import type { LastRun } from './last-run.ts'
import type { QueueCursor } from './queue-cursor.ts'

/** Returns the checksums of the queues; null if the store has none, or if they are damaged. Throws a DiskError. */
export function readSums(
  disk: Disk,
  root: string,
  { own }: LastRun,
  findings: Findings,
): SumsTable | null {
  const sequence = own?.queueSums ?? 0
  if (sequence === 0) return null
  const file = `${root}/${SUMS_FILE}`
  const bytes = Buffer.alloc(disk.stat(file)?.size ?? 0)
  try {
    readInto(disk, file, 0, bytes)
  } catch (error) {
    if (!isBadPlace(error)) throw error
  }
  const frames = framesOf(bytes)
  const last = frames.at(-1)
  if (last === undefined || last.sequence < sequence) {
    const problem = disk.exists(file) ? 'is damaged or outdated' : 'is missing'
    findings.add({ kind: 'queue', file, problem, repair: 'start' })
    return null
  }
  const table = new SumsTable(last.unitsPerFile)
  for (const frame of frames) applyFrame(frame, table)
  return table
}

/** Reports the damaged blocks that no record has revealed, such as those with only expired entries. Throws a DiskError. */
export function checkBlocks(
  queue: QueueCursor,
  sums: QueueSums,
  table: SumsTable,
  logMin: number,
  findings: Findings,
): void {
  const { checkedFrom } = sums
  for (let file = queue.fileOf(sums.start); queue.startOf(file) < sums.end; file++) {
    const isMissing = !queue.files.includes(file)
    if (isMissing && sums.isExpired(table, file, logMin) !== false) continue
    const fileEnd = Math.min(queue.startOf(file + 1), sums.end)
    const blockUnits = isMissing ? table.unitsPerFile : BLOCK_UNITS
    for (let from = queue.startOf(file); from < fileEnd; from += blockUnits) {
      const to = Math.min(from + blockUnits, fileEnd)
      if (queue.damaged.some((known) => known.from! < to && from < known.to!)) continue
      const sum = sums.sumAt(table, from)
      const expected = { start: from, units: to - from, fillersBelow: sums.start, checkedFrom, sum }
      if (!isMissing && isBlockIntact(expected, queue.readBlock(from, to - from))) continue
      const problem = isMissing ? 'is missing' : 'has a block that does not match its checksum'
      findings.add({ kind: 'queue', file: queue.pathOf(file), from, to, problem, repair: 'start' })
    }
  }
}
