import { deepEqual, match } from 'node:assert/strict'
import { test } from 'node:test'
import { UNREAD_REPORT_KEY } from '@apogee/protocol'
import type { Check } from './check.ts'
import { checkRetention } from './retention-checks.ts'

const MASTER = {
  clusterName: 'shop',
  brokerName: 'broker-a',
  brokerId: 0,
  address: '10.0.0.1:10911',
}

function checksOf(report: unknown, brokerId = 0): Check[] {
  const broker = { ...MASTER, brokerId }
  return checkRetention(broker, new Map([[UNREAD_REPORT_KEY, JSON.stringify(report)]]))
}

test('a deletion that is near and one that has happened are warnings, with the commands that help', () => {
  const expiry = { inMs: 3 * 3_600_000, cause: 'age' }
  const checks = checksOf({
    groups: [{ group: 'a|b', topic: 'orders', deleted: 12, expiry }],
    more: 3,
  })
  deepEqual(
    checks.map(({ message, status }) => `${status}: ${message}`),
    [
      'warning: topic orders has messages that a|b has not read, which retention will delete in 3 h, because of their age',
      'warning: retention deleted 12 messages in orders that a|b had not read',
      'warning: 3 more groups are affected',
    ],
  )
  match(checks[0]!.hint!, /set-config fileReservedTime HOURS -c shop -a true`.*group why 'a\|b'`/)
})

test('only a master that has sent a good report is ok', () => {
  const statusesOf = (checks: Check[]): string[] => checks.map(({ status }) => status)
  deepEqual(statusesOf(checksOf({ groups: [] })), ['ok'])
  deepEqual(statusesOf(checksOf({ groups: [] }, 1)), [])
  deepEqual(statusesOf(checksOf({ groups: 7 })), ['skipped'])
  deepEqual(checkRetention(MASTER, new Map()), [])
})
