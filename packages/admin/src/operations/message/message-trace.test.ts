import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { orderTraces, parseTraces } from './message-trace.ts'

function line(...fields: (string | number)[]): string {
  return `${fields.join('\x01')}\x02`
}

const SENT = ['Pub', 5, 'region', 'shop', 'orders', 'id', 'red', 'k', 'b:1', 3, 7, 0]

test('sends are read in the three forms that clients have had', () => {
  const [oldest] = parseTraces(line(...SENT, 'true'))
  deepEqual([oldest?.isSuccess, oldest?.clientHost, oldest?.costMs], [true, null, 7])
  const [older] = parseTraces(line(...SENT, 'OFFSET', 'false'))
  deepEqual([older?.isSuccess, older?.clientHost], [false, null])
  const [now] = parseTraces(line(...SENT, 'OFFSET', 'true', 'client'))
  deepEqual([now?.isSuccess, now?.clientHost, now?.storeHost], [true, 'client', 'b:1'])
})

test('consumption is read with and without the time at its end', () => {
  const [old] = parseTraces(line('SubAfter', 'req', 'id', 12, 'false', 'k'))
  deepEqual([old?.isSuccess, old?.atMs, old?.group, old?.costMs], [false, null, null, 12])
  const [now] = parseTraces(line('SubAfter', 'req', 'id', 12, 'true', 'k', 0, 99, 'billing'))
  deepEqual([now?.isSuccess, now?.atMs, now?.group], [true, 99, 'billing'])
  const [before] = parseTraces(line('SubBefore', 5, 'r', 'billing', 'req', 'id', 2, 'k'))
  deepEqual([before?.retryTimes, before?.requestId, before?.atMs], [2, 'req', 5])
})

test('an end of consumption without a time takes its time and group from its start', () => {
  const text = [
    line('SubAfter', 'unpaired', 'id', 1, 'true', 'k'),
    line('SubAfter', 'second', 'id', 0, 'true', 'k'),
    line('SubAfter', 'first', 'id', 12, 'false', 'k'),
    line('SubBefore', 50, 'r', 'audit', 'second', 'id', 0, 'k'),
    line('SubBefore', 20, 'r', 'billing', 'first', 'id', 0, 'k'),
    line(...SENT, 'true'),
  ].join('')
  deepEqual(
    orderTraces(parseTraces(text)).map(({ atMs, group, type }) => [type, atMs, group]),
    [
      ['Pub', 5, 'shop'],
      ['SubBefore', 20, 'billing'],
      ['SubAfter', 32, 'billing'],
      ['SubBefore', 50, 'audit'],
      ['SubAfter', 50, 'audit'],
      ['SubAfter', null, null],
    ],
  )
})

test('the end of a transaction and a recall are read', () => {
  const end = [
    'EndTransaction',
    5,
    'r',
    'shop',
    'orders',
    'id',
    'red',
    'k',
    'b:1',
    2,
    'tx',
    'COMMIT_MESSAGE',
    'true',
  ]
  const [ended, recalled] = parseTraces(
    line(...end) + line('Recall', 6, 'r', 'shop', 'orders', 'id', 'true'),
  )
  equal(ended?.transactionState, 'COMMIT_MESSAGE')
  deepEqual([recalled?.type, recalled?.isSuccess, recalled?.atMs], ['Recall', true, 6])
})

test('incomplete, unknown and empty traces are left out', () => {
  deepEqual(parseTraces(''), [])
  deepEqual(parseTraces('\x02\x02'), [])
  const others = [line('Later', 1), line('Pub', 1, 2), line('SubAfter', 'req'), line('Recall')]
  deepEqual(parseTraces(others.join('')), [])
  const [record] = parseTraces(line('SubBefore', 'soon', 'r', 'g', 'req', 'id', 'x', 'k'))
  deepEqual([record?.atMs, record?.retryTimes], [null, null])
})
