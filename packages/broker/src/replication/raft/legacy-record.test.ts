import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { ControlLog } from './control-log.ts'
import { LegacyRecord } from './legacy-record.ts'

test('the whole table is written only for a member of an earlier version, also when it connects after the change', () => {
  const written: string[] = []
  let hasLegacyMember = false
  let table = 'a'
  const log: Partial<ControlLog> = {
    hasLegacyMember: () => hasLegacyMember,
    writeLegacy: (_, json) => written.push(json),
  }
  const record = new LegacyRecord(log as ControlLog, 'modes', () => table)
  record.changed()
  record.flush()
  equal(written.length, 0)
  hasLegacyMember = true
  record.flush()
  record.flush()
  table = 'ab'
  record.changed()
  deepEqual(written, ['a', 'ab'])
})
