import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '@apogee/env/testing'
import type { LogFiles } from '../commit-log/log-files.ts'
import { Tail } from '../commit-log/tail.ts'
import { ReadFor } from '../schedule/read-owner.ts'
import { testReads } from '../testing/test-reads.ts'
import { LogReader } from './log-reader.ts'

const FILE_SIZE = 1024

test('reads a range that has the tail in its middle and the padding of the file at its end', async () => {
  const content = Buffer.from(Array.from({ length: FILE_SIZE }, (_, at) => 1 + (at % 200)))
  const read = (
    into: Buffer,
    at: number,
    length: number,
    position: number,
    done: (error: null, bytesRead: number) => void,
  ): void => queueMicrotask(() => done(null, content.copy(into, at, position, position + length)))
  const files = { fileSize: FILE_SIZE, minOffset: 0, startOf: () => 0, readable: () => ({ read }) }
  const tail = new Tail(FILE_SIZE, FILE_SIZE)
  let written = 300
  const clock = new ManualClock()
  const options = { blockSize: FILE_SIZE, blocksMax: 4 }
  const reader = new LogReader(options, {
    clock,
    files: files as unknown as LogFiles,
    reads: testReads(clock),
    tail,
    written: () => written,
  })
  reader.noteDemand(ReadFor.service, { from: 0, to: 1, bytes: 1 << 20, reads: 1 })
  // The cached block ends where the log ended at the start of the store.
  await reader.fetch(0, written)
  const chunk = tail.room(written, 200, 0)
  chunk.used = content.copy(chunk.buffer, 0, written, written + 200)
  written = FILE_SIZE
  deepEqual(await reader.fetch(0, FILE_SIZE), content)
})
