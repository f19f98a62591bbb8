import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ApogeeError } from '@apogee/base'
import { testFolder } from '../testing/apogee-process.ts'
import { describeError } from './report-error.ts'

/** Makes an error as Node does. A real EACCES cannot be had when the tests run as root. */
function failure(code: string, syscall: string, path?: string): Error {
  return Object.assign(new Error(`${code}: ${syscall}`), { code, syscall, path })
}

test('a path that may not be written is reported with its folder, the owner and the user', (t) => {
  const folder = testFolder(t)
  chmodSync(folder, 0o750)
  const { isUnexpected, report } = describeError(failure('EACCES', 'mkdir', join(folder, 'a/b')))
  deepEqual([report.code, isUnexpected], ['FILE_PERMISSION_DENIED', false])
  ok(report.message.startsWith(`EACCES: mkdir: ${folder} belongs to `), report.message)
  match(report.message, /belongs to (.+) \(mode 750\), and this process runs as \1$/)
})

test('ordinary errors of the system have a code and a hint, and the others are bugs', (t) => {
  const file = join(testFolder(t), 'file')
  writeFileSync(file, '')
  const codes = {
    ENOTDIR: 'FILE_WRONG_TYPE',
    EISDIR: 'FILE_WRONG_TYPE',
    ENOENT: 'FILE_NOT_FOUND',
    EROFS: 'DISK_READ_ONLY',
    ESTALE: 'DISK_UNREACHABLE',
    EUCLEAN: 'DISK_FAILED',
    ENOSPC: 'DISK_FULL',
    EMFILE: 'TOO_MANY_OPEN_FILES',
    EBADF: 'INTERNAL',
  }
  for (const [errno, code] of Object.entries(codes)) {
    const { exitCode, report } = describeError(failure(errno, 'open', join(file, 'store')))
    deepEqual([report.code, exitCode, 'hint' in report], [code, 1, code !== 'INTERNAL'])
  }
  equal(describeError(failure('EPERM', 'kill')).report.code, 'INTERNAL')
})

test('an error with a code keeps it, and gets the hint of the system call that caused it', () => {
  const hint = (code: string, cause: Error): string => {
    const { report } = describeError(new ApogeeError(code, 'no', { cause }))
    equal(report.code, code)
    return report.hint ?? ''
  }
  match(hint('CONFIG_UNREADABLE', failure('EACCES', 'open', 'x')), /belongs to .* chown/)
  match(hint('REMOTING_BIND_FAILED', failure('EACCES', 'listen')), /below 1024/)
  match(hint('HTTP_BIND_FAILED', failure('EADDRNOTAVAIL', 'listen')), /address of this machine/)
  equal(hint('REMOTING_CONNECT_FAILED', failure('ENOTFOUND', 'getaddrinfo')), '')
})
