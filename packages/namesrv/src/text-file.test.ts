import { deepEqual, equal, rejects, throws } from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Malformed, silentLogger } from '@apogee/base'
import {
  applyNow,
  type Disk,
  type DiskChange,
  DiskFailure,
  type DiskFile,
  type Done,
} from '@apogee/env'
import { NodeClock, NodeDisk } from '@apogee/env/node'
import { KvStore } from './kv/kv-store.ts'
import { TextFile } from './text-file.ts'

async function inFolder(use: (folder: string) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-namesrv-'))
  try {
    await use(folder)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const clock = new NodeClock()
const anything = (text: string): string => text
const good = (text: string): string | Malformed =>
  text.startsWith('good') ? text : new Malformed('BAD', text.slice(0, 10))
const open = (path: string, disk: Disk = new NodeDisk()): TextFile =>
  new TextFile(path, { bytesMax: 1_000 }, { disk, clock })

test('a saved text is read again, and the one before stays as backup', () =>
  inFolder(async (folder) => {
    const file = open(join(folder, 'sub', 'a.json'))
    equal(file.load(anything), null)
    await file.save('first, the longer one')
    await file.save('second')
    deepEqual(file.load(anything), { value: 'second', isDamaged: false })
    equal(readFileSync(`${file.path}.bak`, 'utf8'), 'first, the longer one')
    deepEqual(readdirSync(join(folder, 'sub')), ['a.json', 'a.json.bak'])
  }))

test('a missing or broken file falls back to its backup; a broken one without is an error', () =>
  inFolder(async (folder) => {
    const file = open(join(folder, 'a.json'))
    writeFileSync(`${file.path}.bak`, 'good old')
    deepEqual(file.load(good), { value: 'good old', isDamaged: false })
    writeFileSync(file.path, 'broken')
    deepEqual(file.load(good), { value: 'good old', isDamaged: true })
    writeFileSync(`${file.path}.bak`, 'broken, too')
    throws(() => file.load(good), { code: 'CONFIG_FILE_DAMAGED' })
    writeFileSync(file.path, 'good'.repeat(300))
    throws(() => file.load(good), { code: 'CONFIG_FILE_DAMAGED' })
  }))

test('when saving fails the file stays as it was, and a later save works', () =>
  inFolder(async (folder) => {
    const path = join(folder, 'a.json')
    const failing = new FailingDisk()
    const file = open(path, failing.disk)
    await file.save('first')
    for (const call of ['write', 'sync', 'rename'] as const) {
      failing.call = call
      await rejects(file.save('second'), { code: 'EIO' }, call)
      equal(file.load(anything)?.value, 'first', call)
    }
    failing.call = null
    await file.save('third')
    deepEqual(file.load(anything), { value: 'third', isDamaged: false })
  }))

test('a KV change that cannot be saved is not made, and order is kept', () =>
  inFolder(async (folder) => {
    const failing = new FailingDisk()
    const options = { path: join(folder, 'kv.json'), bytesMax: 10_000, changesWaitingMax: 3 }
    const store = new KvStore(options, { env: { disk: failing.disk, clock }, log: silentLogger })
    const results = await Promise.all(
      ['1', '2', '3', '4'].map((value) => store.change((table) => table.with('n', 'k', value))),
    )
    deepEqual(
      results.map((error) => error?.code ?? 'ok'),
      ['ok', 'ok', 'ok', 'KV_CONFIG_BUSY'],
    )
    equal(store.table.get('n', 'k'), '3')
    failing.call = 'sync'
    const failed = await store.change((table) => table.with('n', 'k', '5'))
    equal(failed?.code, 'KV_CONFIG_NOT_SAVED')
    equal(store.table.get('n', 'k'), '3')
    const again = new KvStore(options, { env: { disk: failing.disk, clock }, log: silentLogger })
    again.load()
    equal(again.table.get('n', 'k'), '3')
  }))

/** A real disk of which one call fails. */
class FailingDisk {
  call: 'write' | 'sync' | 'rename' | null = null
  readonly disk: Disk

  constructor() {
    const real = new NodeDisk()
    const failure = (path: string): DiskFailure => new DiskFailure('EIO', 'test', path)
    this.disk = new Proxy<Disk>(real, {
      get: (_, name: keyof Disk) => {
        if (name === 'apply') return this.apply
        if (name === 'rename') {
          return (from: string, to: string) => {
            if (this.call === 'rename') throw failure(from)
            real.rename(from, to)
          }
        }
        if (name === 'isWindows') return real.isWindows
        if (name !== 'open') return real[name].bind(real)
        return (...args: Parameters<Disk['open']>) => this.wrap(real.open(...args), failure)
      },
    })
  }

  private readonly apply = (changes: DiskChange[], done: Done): void => {
    try {
      applyNow(this.disk, changes)
      setImmediate(done, null)
    } catch (error) {
      setImmediate(done, error as DiskFailure)
    }
  }

  private wrap(file: DiskFile, failure: (path: string) => DiskFailure): DiskFile {
    return new Proxy(file, {
      get: (_, name: keyof DiskFile) => {
        const value = file[name]
        if (typeof value !== 'function') return value
        if (name === `${this.call}Now`) throw failure(file.path)
        return value.bind(file)
      },
    })
  }
}
