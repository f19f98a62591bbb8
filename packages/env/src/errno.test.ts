import { equal } from 'node:assert/strict'
import { constants } from 'node:os'
import { test } from 'node:test'
import { getSystemErrorName } from 'node:util'
import { diskErrorKind, errnoName } from './errno.ts'
import { systemFailure } from './node/system-failure.ts'

test('the errno numbers match those of this system', () => {
  for (const [code, number] of Object.entries(constants.errno)) {
    if (diskErrorKind({ code }) !== 'other')
      equal(errnoName('UNKNOWN', -number, process.platform), code)
  }
})

test('an error that Node has no name for gets its name and kind from its errno number', () => {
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

test('an errno number is interpreted for the given operating system', () => {
  equal(errnoName('UNKNOWN', -70, 'darwin'), 'ESTALE')
  equal(errnoName('UNKNOWN', -70, 'linux'), 'ECOMM')
  equal(errnoName('Unknown system error -69', undefined, 'darwin'), 'EDQUOT')
  equal(errnoName('UNKNOWN', -122, 'darwin'), 'UNKNOWN')
  equal(errnoName('UNKNOWN', -122, 'win32'), 'UNKNOWN')
})
