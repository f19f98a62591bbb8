import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import { fromWindowsName, windowsName } from '../windows-names.ts'
import { SimClock } from './clock.ts'
import { powerCut } from './crash.ts'
import { SimDisk } from './disk.ts'

function windowsDisk(): SimDisk {
  return new SimDisk({ clock: new SimClock(), prng: new Prng(1), isWindows: true })
}

test('Windows refuses device names and some characters', () => {
  const disk = windowsDisk()
  for (const name of ['CON', 'nul.json', 'Com1', 'a|b', 'a:b', 'a.', 'a ', 'a'.repeat(256)]) {
    throws(() => disk.makeFolder(`/${name}/0`), { code: 'ENOENT' }, name)
    throws(() => disk.open(`/${name}`, { create: true }), { code: 'ENOENT' }, name)
  }
  for (const name of ['%RETRY%CON', 'CONSOLE', 'a$b']) disk.makeFolder(`/${name}`)
})

test('windowsName gives every name a spelling that Windows accepts, and keeps ordinary names', () => {
  const part = fc.constantFrom('con', 'NUL', 'lpt1', 'a', '%', '.', ' ', '|', ':', '\\', '\t', '订')
  fc.assert(
    fc.property(fc.array(part, { minLength: 1, maxLength: 4 }), (parts) => {
      const name = parts.join('')
      windowsDisk().makeFolder(`/${windowsName(name)}`)
      equal(fromWindowsName(windowsName(name)), name)
    }),
  )
  for (const name of ['%RETRY%CON', 'CONSOLE', '10.0.0.1@DEFAULT']) equal(windowsName(name), name)
})

test('Windows cannot replace an open file or a folder, or move a folder with an open file', () => {
  const disk = windowsDisk()
  const file = disk.open('/a/0/open', { create: true })
  disk.open('/a/closed', { create: true }).close()
  disk.makeFolder('/empty')
  throws(() => disk.rename('/a/closed', '/a/0/open'), { code: 'EPERM' })
  throws(() => disk.rename('/a', '/b'), { code: 'EPERM' })
  disk.rename('/a/0/open', '/a/0/moved')
  file.close()
  throws(() => disk.rename('/a', '/empty'), { code: 'EPERM' })
  disk.rename('/a', '/b')
  deepEqual(disk.list('/B/0'), ['moved'])
})

test('Windows cannot sync a folder, so a power failure can undo a new directory entry', () => {
  const disk = windowsDisk()
  disk.makeFolder('/a')
  disk.syncDirectory('/')
  const outcomes = [1, 2, 3, 4, 5, 6, 7, 8].map((seed) =>
    disk.crash(powerCut(new Prng(seed))).exists('/a'),
  )
  equal(outcomes.includes(false), true)
})
