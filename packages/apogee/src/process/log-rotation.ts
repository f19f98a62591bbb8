// Rotates the file to which a cluster node's standard output and standard error both append.
//
// Node.js cannot point these descriptors to another file, and writes the stack of a crash directly to one of them. The
// file is therefore copied and truncated, not renamed. No line can arrive between the two steps, because the process
// that rotates the file is its only writer, and does so synchronously between two writes.

import type { EventEmitter } from 'node:events'
import {
  copyFileSync,
  existsSync,
  fstatSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
} from 'node:fs'
import { endsWithNewline, rotatedPath } from './log-files.ts'

/** The variable in which `apogee cluster` passes a LogRotation to a node, as JSON. */
export const ROTATION_VARIABLE = 'APOGEE_NODE_LOG'
/** How often the size is checked for output that bypasses the logger. */
const CHECK_MS = 1000
const RETRY_MS = 60_000

export interface LogRotation {
  readonly path: string
  /** The size at which the file is rotated. */
  readonly bytesMax: number
  /** The number of rotated files to keep. */
  readonly filesMax: number
}

/** The logger's stream. It emits `write` after each write, and before it begins the next one. */
type LogStream = EventEmitter & { write(text: string): unknown }

/** Rotates the file of this process's standard output whenever it is full. `failed` is called at most once a minute. */
export function rotateOutput(
  rotation: LogRotation,
  stream: LogStream,
  failed: (error: unknown) => void,
): void {
  let retryAtMs = 0
  const isDue = (): boolean =>
    performance.now() >= retryAtMs && fstatSync(1).size >= rotation.bytesMax
  stream.on('write', () => {
    try {
      if (isDue()) copyAndTruncate(rotation)
    } catch (error) {
      retryAtMs = performance.now() + RETRY_MS
      failed(error)
    }
  })
  setInterval(() => {
    if (isDue()) stream.write('')
  }, CHECK_MS).unref()
}

/** Rotates a full file that no process writes to. This also bounds the log of a node that fails at every start. */
export function rotateIdle(rotation: LogRotation): void {
  const size = statSync(rotation.path, { throwIfNoEntry: false })?.size ?? 0
  if (size >= rotation.bytesMax) archive(rotation.path, rotation)
}

function copyAndTruncate(rotation: LogRotation): void {
  const { bytesMax, path } = rotation
  const { ino, size } = statSync(path)
  if (ino !== fstatSync(1).ino) throw new Error(`${path} was replaced by another file`)
  // Wait for the end of a line, but not forever.
  if (size < 2 * bytesMax && !endsWithNewline(path)) return
  const copy = `${path}.tmp`
  try {
    copyFileSync(path, copy)
    archive(copy, rotation)
  } finally {
    rmSync(copy, { force: true })
  }
  truncateSync(path)
}

/** Makes `source` the first rotated file, and deletes the oldest ones. */
function archive(source: string, { filesMax, path }: LogRotation): void {
  for (let age = filesMax; existsSync(rotatedPath(path, age)); age++) rmSync(rotatedPath(path, age))
  for (let age = filesMax - 1; age >= 1; age--) {
    const older = rotatedPath(path, age)
    if (existsSync(older)) renameSync(older, rotatedPath(path, age + 1))
  }
  renameSync(source, rotatedPath(path, 1))
}
