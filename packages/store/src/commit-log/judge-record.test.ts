import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { RecordView, recordCrcHolds } from '@apogee/protocol'
import { judgeWhole, RecordCheck } from '../read/record-check.ts'
import { blankHead } from '../repair/range-copies.ts'
import { testRecord } from '../testing/test-record.ts'
import type { CheckedRanges } from './checked-ranges.ts'
import { ANY_CHECKSUM, judgeRecord, type RecordVerdict } from './judge-record.ts'
import { RECORD_SIZE_MAX } from './plausible-record.ts'

const RULES = { fileSize: 1000, holds: recordCrcHolds }
const BODY_AT = 90

function judge(offset: number, bytes: Buffer, rules = RULES): RecordVerdict {
  return judgeRecord(rules, offset, new RecordView(), bytes)
}

function flipped(record: Buffer, at: number, mask = 1): Buffer {
  const bytes = Buffer.from(record)
  bytes[at] = bytes[at]! ^ mask
  return bytes
}

test('a record is intact only at the offset that it states', () => {
  equal(judge(1200, testRecord(1200)), 'intact')
  equal(judge(1300, testRecord(1200)), 'no_record')
  equal(judge(200, testRecord(1200)), 'no_record')
})

test('a damaged body is distinguished from other damage', () => {
  const damaged = flipped(testRecord(0), BODY_AT)
  equal(judge(0, damaged), 'damaged_body')
  equal(judge(0, damaged, { ...RULES, holds: ANY_CHECKSUM }), 'intact')
  equal(judge(0, testRecord(0), { ...RULES, holds: () => false }), 'damaged_field')
  equal(judge(0, testRecord(0, { topic: '/' })), 'damaged_field')
  equal(judge(0, flipped(testRecord(0), 4)), 'no_record')
  equal(judge(0, Buffer.alloc(100)), 'no_record')
})

test('padding must fill the rest of its file exactly', () => {
  const verdicts = [99, 100, 101].map((size) => judge(1900, blankHead(size)))
  deepEqual(verdicts, ['no_record', 'padding', 'no_record'])
})

test('an incomplete record is short only if its size is possible', () => {
  const head = testRecord(0).subarray(0, 8)
  equal(judge(1900, head), 'short')
  equal(judge(1901, head), 'no_record')
  equal(judge(0, Buffer.alloc(0)), 'short')
  head.writeInt32BE(RECORD_SIZE_MAX + 1)
  equal(judge(0, head, { ...RULES, fileSize: 1 << 30 }), 'no_record')
})

test('only the bytes from `at` up to `limit` count', () => {
  const bytes = Buffer.concat([testRecord(0), testRecord(100)])
  equal(judgeRecord(RULES, 100, new RecordView(), bytes, 100), 'intact')
  equal(judgeRecord(RULES, 100, new RecordView(), bytes, 100, 199), 'short')
})

test('RecordCheck agrees with judgeRecord on every flipped bit', () => {
  const check = new RecordCheck({ ...RULES, has: () => false } as unknown as CheckedRanges)
  check.expect('T', 0)
  const view = new RecordView()
  for (const version of [1, 2] as const) {
    const record = testRecord(100, { version, properties: new Map([['KEYS', 'k']]) })
    equal(check.holds(record, 0, record.length, 100, 0), true)
    for (let bit = 0; bit < record.length * 8; bit++) {
      const bytes = flipped(record, bit >> 3, 1 << (bit & 7))
      const isExpected =
        judgeWhole(RULES, 100, view, bytes) === 'intact' &&
        view.queueId === 0 &&
        view.queueOffset === 0 &&
        bytes.toString('latin1', view.topicStart, view.topicEnd) === 'T'
      equal(check.holds(bytes, 0, bytes.length, 100, 0), isExpected, `bit ${bit}`)
    }
  }
})
