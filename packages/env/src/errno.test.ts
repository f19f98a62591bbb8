import { equal } from 'node:assert/strict'
import { constants } from 'node:os'
import { test } from 'node:test'
import { getSystemErrorName } from 'node:util'
import { diskErrorKind, errnoName } from './errno.ts'
import { systemFailure } from './node/system-failure.ts'

test('the numbers agree with those of this system', () => {
  for (const [code, number] of Object.entries(constants.errno)) {
    if (diskErrorKind({ code }) !== 'other')
      equal(errnoName('UNKNOWN', -number, process.platform), code)
  }
})

test('an error that Node cannot name gets its name and kind from its number', () => {
  for (const [name, kind] of [
    ['EDQUOT', 'full'],
    ['ESTALE', 'unreachable'],
    ['EBADMSG', 'failing'],
  ] as const) {
    const errno = -constants.errno[name]
    for (const error of [{ code: getSystemErrorName(errno) }, { code: 'UNKNOWN', errno }]) {
      const failure = systemFailure(error, 'write', '/a')
      equal(failure.code, name)
      equal(diskErrorKind(failure), kind)
    }
  }
})

test('a number is read as that of its own system', () => {
  equal(errnoName('UNKNOWN', -70, 'darwin'), 'ESTALE')
  equal(errnoName('UNKNOWN', -70, 'linux'), 'ECOMM')
  equal(errnoName('Unknown system error -69', undefined, 'darwin'), 'EDQUOT')
  equal(errnoName('UNKNOWN', -122, 'darwin'), 'UNKNOWN')
  equal(errnoName('UNKNOWN', -122, 'win32'), 'UNKNOWN')
})
