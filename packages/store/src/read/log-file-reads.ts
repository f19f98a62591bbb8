import type { DiskError, DiskFile } from '@apogee/env'
import { type LogFiles, notInLog } from '../commit-log/log-files.ts'
import type { ReadOwner } from '../schedule/read-owner.ts'
import type { ReadDone, ReadScheduler } from '../schedule/read-scheduler.ts'

export interface LogFileSource {
  readonly files: Pick<LogFiles, 'readable' | 'startOf'>
  readonly reads: ReadScheduler
}

/** Fills `into` from one file of the log when it is the owner's turn. Fails with ENOENT when the log lacks `offset`. */
export function readLogFile(
  source: LogFileSource,
  owner: ReadOwner,
  offset: number,
  into: Uint8Array,
  done: ReadDone,
): void {
  source.reads.run(owner, () => readLogFileInTurn(source, owner, offset, into, done))
}

/** Like `readLogFile`, for an owner that has its turn. Calls `done` at once when the file cannot be opened. */
export function readLogFileInTurn(
  { files, reads }: LogFileSource,
  owner: ReadOwner,
  offset: number,
  into: Uint8Array,
  done: ReadDone,
  onHung?: () => void,
): void {
  let file: DiskFile | null
  try {
    file = files.readable(offset)
  } catch (error) {
    return done(error as DiskError, 0)
  }
  if (file === null) done(notInLog(offset), 0)
  else reads.read(owner, file, into, offset - files.startOf(offset), done, onHung)
}
