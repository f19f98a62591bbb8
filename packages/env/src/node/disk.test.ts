import { deepEqual, equal, match, ok } from 'node:assert/strict'
import fs, { chmodSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { DiskFile } from '../ports.ts'
import { NodeDisk, readBootId, spaceOf } from './disk.ts'
import { PROMPT_WRITES_MIN } from './write-polling.ts'

test('the boot is named by the kernel, or not known', () => {
  equal(readBootId('/none/boot_id'), null)
  equal(readBootId(import.meta.filename), null)
  const name = readBootId()
  if (process.platform === 'linux' && name !== null) match(name, /^[0-9a-f-]{36}$/)
  equal(readBootId(), name)
})

test('free space counts in fragments where the system tells them', () => {
  const stat = { blocks: 1000, bfree: 10, bavail: 10, bsize: 1 << 20 }
  deepEqual(spaceOf({ ...stat, frsize: 4096 }), { total: 4_096_000, free: 40_960 })
  deepEqual(spaceOf({ ...stat, frsize: 0 }), { total: 1000 << 20, free: 10 << 20 })
  deepEqual(spaceOf(stat), { total: 1000 << 20, free: 10 << 20 })
})

test('reserved blocks count as neither used nor free, as in df', () => {
  deepEqual(spaceOf({ blocks: 1000, bfree: 880, bavail: 480, bsize: 1 }), { total: 600, free: 480 })
})

const isPolling = (): boolean => process.getActiveResourcesInfo().includes('Immediate')

test('the event loop does not poll for writes at 1,000 a second', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-disk-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  const file = new NodeDisk().open(join(folder, 'log'), { create: true })
  t.after(() => file.close())
  while (isPolling()) await sleep(1)
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  for (; nowMs < 4 * PROMPT_WRITES_MIN; nowMs++) {
    const write = written(file, [Buffer.alloc(1024)], 0)
    equal(isPolling(), false)
    await write
  }
})

test('the event loop polls for consecutive small writes, and sleeps again when the disk hangs', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-disk-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  const file = new NodeDisk().open(join(folder, 'log'), { create: true })
  t.after(() => file.close())
  t.mock.method(performance, 'now', () => 0)
  for (let i = 0; i < PROMPT_WRITES_MIN; i++) await written(file, [Buffer.alloc(1024)], 0)
  const { write } = fs
  const hanging = t.mock.method(fs, 'write', () => {})
  syncBuiltinESMExports()
  while (isPolling()) await sleep(1)
  const large = written(file, [Buffer.alloc(64 * 1024)], 0)
  const pollsForLarge = isPolling()
  const small = written(file, [Buffer.alloc(1024)], 64 * 1024)
  hanging.mock.restore()
  syncBuiltinESMExports()
  deepEqual([pollsForLarge, isPolling()], [false, true])
  while (isPolling()) await sleep(1)
  for (const call of hanging.mock.calls) Reflect.apply(write, fs, call.arguments)
  await Promise.all([large, small])
  equal(file.size(), 65 * 1024)
})

test('synced appends find blocks that were written before, and the file keeps its size', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-disk-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  const path = join(folder, 'log')
  const disk = new NodeDisk()
  const size = 600 * 1024
  const file = disk.open(path, { create: true, size, syncedAppends: true })
  t.after(() => file.close())
  const expected = Buffer.alloc(size)
  let end = 0
  const append = async (length: number): Promise<void> => {
    const bytes = Buffer.alloc(length, 1 + (end % 255))
    bytes.copy(expected, end)
    await written(file, [bytes.subarray(0, 7), bytes.subarray(7)], end)
    end += length
  }
  await append(100)
  ok(disk.stat(path)!.allocated >= 256 * 1024, 'no zeros ahead of the end')
  while (end < 500_000) await append(20_000)
  // A log is cut like this when the majority of a Raft group has other records.
  end = 300_000
  file.truncate(end)
  file.truncate(size)
  expected.fill(0, end)
  while (end < size) await append(Math.min(30_000, size - end))
  equal(Buffer.compare(readFileSync(path), expected), 0)
})

test('no zeros are written ahead of large synced appends', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'apogee-disk-'))
  t.after(() => rmSync(root, { recursive: true }))
  const disk = new NodeDisk()
  const file = disk.open(join(root, 'log'), { create: true, size: 4 << 20, syncedAppends: true })
  t.after(() => file.close())
  await written(file, [Buffer.alloc(512 * 1024, 1)], 0)
  ok(disk.stat(file.path)!.allocated < 640 * 1024)
})

function written(file: DiskFile, chunks: readonly Uint8Array[], position: number): Promise<void> {
  return new Promise((resolve, reject) => {
    file.write(chunks, position, (error) => (error === null ? resolve() : reject(error)))
  })
}

test('files and folders are open to the group only below a folder that the group may write to', async (t) => {
  for (const [rootMode, expected] of [
    [0o755, ['700', '600', '600', '600']],
    [0o2775, ['2770', '660', '660', '660']],
  ] as const) {
    const root = mkdtempSync(join(tmpdir(), 'apogee-disk-'))
    t.after(() => rmSync(root, { recursive: true, force: true }))
    chmodSync(root, rootMode)
    const disk = new NodeDisk()
    disk.lock(join(root, 'lock'))!.release()
    disk.open(join(root, 'a/b/log'), { create: true }).close()
    const piece = { path: join(root, 'c/queue'), size: 1, position: 0, bytes: Buffer.of(1) }
    equal(await new Promise((done) => disk.writeMany([piece], { sync: false }, done)), null)
    const modeOf = (name: string): string => (statSync(join(root, name)).mode & 0o7777).toString(8)
    deepEqual(['a/b', 'a/b/log', 'c/queue', 'lock.owner'].map(modeOf), expected)
    const secret = { kind: 'replace', path: `${root}/d/key`, chunks: [], ownerOnly: true } as const
    equal(await new Promise((done) => disk.apply([secret], done)), null)
    deepEqual(['d', 'd/key'].map(modeOf), [expected[0], '600'])
  }
})

test('a file with secrets is for its owner alone, also in a shared folder and after a careless copy', (t) => {
  const root = mkdtempSync(join(tmpdir(), 'apogee-disk-'))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  chmodSync(root, 0o2775)
  const path = join(root, 'config/secrets')
  for (let opened = 0; opened < 2; opened++) {
    new NodeDisk().open(path, { create: true, ownerOnly: true }).close()
    equal(statSync(path).mode & 0o777, 0o600)
    chmodSync(path, 0o644)
  }
})
