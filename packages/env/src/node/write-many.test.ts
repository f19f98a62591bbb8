import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { DiskError, DiskPiece } from '../ports.ts'
import { inBackground } from './background-writes.ts'
import { NodeDisk } from './disk.ts'

async function inFolder(run: (folder: string) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-many-'))
  try {
    await run(folder)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

const write = (disk: NodeDisk, pieces: DiskPiece[]): Promise<DiskError | null> =>
  new Promise((resolve) => disk.writeMany(pieces, { sync: false }, resolve))

test('a call larger than a trip makes several', async () => {
  await inFolder(async (folder) => {
    const disk = new NodeDisk({ tripBytesMax: 1000 })
    const pieces: DiskPiece[] = []
    for (let i = 0; i < 100; i++) {
      const bytes = Buffer.alloc(i === 50 ? 5000 : 300, i)
      pieces.push({ path: join(folder, `${i % 7}`), size: 0, position: i * 5000, bytes })
    }
    equal(await write(disk, pieces), null)
    for (const { path, position, bytes } of pieces) {
      const content = readFileSync(path).subarray(position, position + bytes.length)
      ok(content.equals(bytes))
    }
  })
})

test('many folders are synced without the thread pool, up to the first failure', {
  timeout: 20_000,
}, async (t) => {
  const blocked = Promise.withResolvers<void>()
  void inBackground(() => blocked.promise)
  t.after(() => blocked.resolve())
  await inFolder(async (folder) => {
    const disk = new NodeDisk()
    const sync = (paths: string[]): Promise<DiskError | null> => {
      const changes = paths.map((path) => ({ kind: 'syncDirectory', path }) as const)
      return new Promise((resolve) => disk.apply(changes, resolve))
    }
    const folders = Array.from({ length: 20 }, () => mkdtempSync(join(folder, 'queue')))
    const error = await sync([...folders, join(folder, 'first'), join(folder, 'second')])
    equal(error?.code, 'ENOENT')
    match(error.message, /first/)
    equal(await sync(folders), null)
  })
})

test('more calls than may wait are refused', async () => {
  await inFolder(async (folder) => {
    const disk = new NodeDisk({ waitingCallsMax: 3 })
    const piece = { path: join(folder, 'a'), size: 0, position: 0, bytes: Buffer.from('x') }
    const results = await Promise.all([1, 2, 3, 4, 5].map(() => write(disk, [piece])))
    deepEqual(
      results.map((error) => error?.code),
      [undefined, undefined, undefined, 'EAGAIN', 'EAGAIN'],
    )
    equal(await write(disk, [piece]), null)
  })
})

test('the worker keeps the process alive while it writes, and not a moment longer', async () => {
  await inFolder(async (folder) => {
    const script = fileURLToPath(new URL('./testdata/write-many-once.ts', import.meta.url))
    const { stdout } = await promisify(execFile)(process.execPath, [script, folder], {
      timeout: 10_000,
    })
    equal(stdout, 'written')
    equal(readdirSync(folder).length, 200)
  })
})
