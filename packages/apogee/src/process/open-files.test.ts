import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { checkOpenFiles } from './open-files.ts'

test('too few open files for the connections are a warning with both numbers', () => {
  const warnings: object[] = []
  const log = { ...silentLogger, warn: (fields: object) => warnings.push(fields) }
  checkOpenFiles(16_000, log, 20_000)
  checkOpenFiles(16_000, log, Number.POSITIVE_INFINITY)
  deepEqual(warnings, [])
  checkOpenFiles(16_000, log, 4096)
  deepEqual(warnings, [{ event: 'open_files_few', openFilesMax: 4096, connectionsMax: 16_000 }])
})
