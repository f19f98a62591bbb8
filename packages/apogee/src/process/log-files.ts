// Reads a log and its rotated files as one sequence of lines.
import { closeSync, existsSync, openSync, readSync, statSync } from 'node:fs'

const CHUNK_BYTES = 64 * 1024
const NEWLINE = 0x0a

/** A position in a log that stays valid when the log is rotated. */
export interface LogMark {
  readonly size: number
  /** The modification time of the newest rotated file. Files that are rotated later have a later one. */
  readonly rotatedMs: number
}

const BEGINNING: LogMark = { size: 0, rotatedMs: 0 }

/** Returns the path of a rotated file. The newest one has the age 1. */
export function rotatedPath(path: string, age: number): string {
  return `${path}.${age}`
}

/** Returns the current end of a log. */
export function endOfLog(path: string): LogMark {
  return { size: statSync(path).size, rotatedMs: modifiedMs(rotatedPath(path, 1)) }
}

export function endsWithNewline(path: string): boolean {
  const { size } = statSync(path)
  return size === 0 || readRange(path, size - 1, size)[0] === NEWLINE
}

/** Returns the last lines after a mark, oldest first. Empty lines are skipped. */
export function lastLines(path: string, count: number, from: LogMark = BEGINNING): string[] {
  const files = existsSync(path) ? [path] : []
  for (let age = 1; modifiedMs(rotatedPath(path, age)) > from.rotatedMs; age++) {
    files.push(rotatedPath(path, age))
  }
  const lines: string[] = []
  for (const file of files) {
    for (const line of linesBackward(file, file === files.at(-1) ? from.size : 0)) {
      if (line !== '' && lines.push(line) === count) return lines.reverse()
    }
  }
  return lines.reverse()
}

function* linesBackward(path: string, start: number): Generator<string> {
  let rest = Buffer.alloc(0)
  for (let end = statSync(path).size; end > start; end -= CHUNK_BYTES) {
    rest = Buffer.concat([readRange(path, Math.max(start, end - CHUNK_BYTES), end), rest])
    for (let at = rest.lastIndexOf(NEWLINE); at >= 0; at = rest.lastIndexOf(NEWLINE)) {
      yield rest.toString('utf8', at + 1)
      rest = rest.subarray(0, at)
    }
  }
  yield rest.toString()
}

function readRange(path: string, start: number, end: number): Buffer {
  const file = openSync(path, 'r')
  try {
    const bytes = Buffer.alloc(end - start)
    return bytes.subarray(0, readSync(file, bytes, 0, bytes.length, start))
  } finally {
    closeSync(file)
  }
}

/** Returns 0 for a missing file. */
function modifiedMs(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
}
