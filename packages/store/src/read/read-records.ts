import type { DiskError } from '@apogee/env'
import { RecordView, withoutTrailer } from '@apogee/protocol'
import type { LogFiles } from '../commit-log/log-files.ts'
import { gapWorthReading } from '../schedule/read-costs.ts'
import { ReadFor } from '../schedule/read-owner.ts'
import type { ReadDone } from '../schedule/read-scheduler.ts'
import { type LogFileSource, readLogFileInTurn } from './log-file-reads.ts'
import { type LogReader, RUN_MAX } from './log-reader.ts'
import { type RecordSource, recordAt } from './read-record.ts'
import { judgeWhole } from './record-check.ts'

/** The places of records in the log, and their sizes as a queue states them. */
export interface RecordPlaces {
  readonly count: number
  readonly position: ArrayLike<number>
  readonly size: ArrayLike<number>
}

interface Run {
  readonly start: number
  end: number
  /** The records in it: indexes into the places. */
  readonly indexes: number[]
  bytes: Buffer | null
  isHung: boolean
}

export interface RecordsSource extends RecordSource, LogFileSource {
  files: Pick<LogFiles, 'fileSize' | 'minOffset' | 'readable' | 'startOf'>
  reader: LogReader
}

/**
 * Reads many records from anywhere in the log, with as few reads as possible and without reading what lies between records
 * that are far apart. Returns them without trailers, in the order of the places; `null` for one that is gone or
 * damaged. Rejects with a DiskError when one cannot be read now.
 */
export async function recordsAt(
  source: RecordsSource,
  places: RecordPlaces,
): Promise<(Buffer | null)[]> {
  const runs = runsOf(source, places)
  await readRuns(source, runs, false)
  return (await recordsOf(source, places, runs)).map((record) => record ?? null)
}

/** Like `recordsAt`, but a record whose read hangs is `undefined`, so that the others need not wait. */
export async function availableRecordsAt(
  source: RecordsSource,
  places: RecordPlaces,
): Promise<(Buffer | null | undefined)[]> {
  const runs = runsOf(source, places)
  await readRuns(source, runs, true)
  const singles = runs.flatMap((run) =>
    run.isHung ? run.indexes.map((index) => runOf(places, index)) : [],
  )
  await readRuns(source, singles, true)
  return await recordsOf(source, places, [...runs, ...singles])
}

async function recordsOf(
  source: RecordsSource,
  places: RecordPlaces,
  runs: readonly Run[],
): Promise<(Buffer | null | undefined)[]> {
  const records = new Array<Buffer | null | undefined>(places.count).fill(undefined)
  const view = new RecordView()
  for (const { bytes, indexes, isHung, start } of runs) {
    if (isHung) continue
    for (const i of indexes) {
      const position = places.position[i]!
      const size = places.size[i]!
      const at = position - start
      const record = bytes?.subarray(at, at + size) ?? null
      const holds =
        record !== null && judgeWhole(source.checked, position, view, record) === 'intact'
      // The careful way also finds records that are still in memory, and repairs damaged ones.
      records[i] = holds ? withoutTrailer(record) : await recordAt(source, position, size)
    }
  }
  return records
}

function runOf({ position, size }: RecordPlaces, index: number): Run {
  const start = position[index]!
  return { start, end: start + size[index]!, indexes: [index], bytes: null, isHung: false }
}

/** Groups records that lie near each other in one file of the log. */
function runsOf({ files, reader }: RecordsSource, places: RecordPlaces): Run[] {
  const { count, position, size } = places
  const { fileSize } = files
  const gapMax = gapWorthReading(reader.speedOf(ReadFor.service))
  const order = Array.from({ length: count }, (_, i) => i)
  order.sort((a, b) => position[a]! - position[b]!)
  const runs: Run[] = []
  let run: Run | undefined
  for (const i of order) {
    const start = position[i]!
    const end = start + size[i]!
    const isNear =
      run !== undefined &&
      start - run.end <= gapMax &&
      end - run.start <= RUN_MAX &&
      Math.floor(start / fileSize) === Math.floor(run.start / fileSize)
    if (isNear) {
      run!.indexes.push(i)
      run!.end = Math.max(run!.end, end)
    } else {
      run = runOf(places, i)
      runs.push(run)
    }
  }
  return runs
}

/** Reads the runs that are in the files. Those that are not, or that are in memory anyway, keep `null`. */
function readRuns(source: RecordsSource, runs: readonly Run[], mayGiveUp: boolean): Promise<void> {
  const { reader } = source
  return new Promise((resolve, reject) => {
    let open = 1
    let failed: DiskError | null = null
    const done = (error: DiskError | null): void => {
      failed ??= error
      if (--open > 0) return
      if (failed === null) resolve()
      else reject(failed)
    }
    const tailStart = reader.tailStart()
    for (const run of runs) {
      const size = run.end - run.start
      if (run.end > tailStart || !reader.hasPlace(run.start, size)) continue
      run.isHung = mayGiveUp && reader.wouldHang(run.start, size)
      if (run.isHung) continue
      const bytes = Buffer.allocUnsafe(size)
      const ended: ReadDone = (error, bytesRead) => {
        if (run.isHung) return
        if (bytesRead === size) run.bytes = bytes
        // Retention may have removed the file.
        done(run.start < source.files.minOffset ? null : error)
      }
      const hangs = (): void => {
        run.isHung = true
        done(null)
      }
      open++
      source.reads.run(ReadFor.service, () =>
        readLogFileInTurn(
          source,
          ReadFor.service,
          run.start,
          bytes,
          ended,
          mayGiveUp ? hangs : undefined,
        ),
      )
    }
    done(null)
  })
}
