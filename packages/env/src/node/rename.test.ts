import { equal, rejects, throws } from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import { renameFile, renameNow } from './rename.ts'

test('only Windows retries a rename that a reader has blocked', async (t) => {
  const { platform } = process
  t.after(() => {
    Object.defineProperty(process, 'platform', { value: platform })
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  let calls = 0
  const succeedThirdTime = (): void => {
    if (++calls % 3 !== 0) throw Object.assign(new Error('in use'), { code: 'EPERM' })
  }
  t.mock.method(fs, 'renameSync', succeedThirdTime)
  t.mock.method(fs.promises, 'rename', () => Promise.resolve().then(succeedThirdTime))
  syncBuiltinESMExports()
  throws(() => renameNow('a', 'b'), { code: 'EPERM' })
  await rejects(renameFile('a', 'b'), { code: 'EPERM' })
  calls = 0
  Object.defineProperty(process, 'platform', { value: 'win32' })
  renameNow('a', 'b')
  await renameFile('a', 'b')
  equal(calls, 6)
})
