import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed, Malformed } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import {
  BatchEntryView,
  type BatchLimits,
  type BatchMessage,
  checkBatch,
  encodeBatch,
  inspectBatchEntry,
} from './batch.ts'
import { parseProperties } from './properties.ts'

const messages: fc.Arbitrary<BatchMessage[]> = fc.array(
  fc.record({
    flag: fc.integer({ min: -0x80000000, max: 0x7fffffff }),
    body: fc.uint8Array({ maxLength: 50 }),
    properties: fc.constantFrom(new Map(), new Map([['TAGS', 'a']]), new Map([['KEYS', 'k 1']])),
  }),
  { minLength: 1, maxLength: 8 },
)

/** Reads a batch. Errors as for `checkBatch`. */
function decodeBatch(bytes: Uint8Array, limits: BatchLimits = {}): BatchMessage[] | Malformed {
  const count = checkBatch(bytes, 0, bytes.length, limits)
  if (count instanceof Malformed) return count
  const entry = new BatchEntryView()
  const messages: BatchMessage[] = []
  for (let at = 0; at < bytes.length; at += entry.totalSize) {
    inspectBatchEntry(bytes, at, bytes.length, entry)
    const properties = bytes.subarray(entry.propertiesStart, entry.propertiesEnd)
    messages.push({
      flag: entry.flag,
      body: bytes.subarray(entry.bodyStart, entry.bodyEnd),
      properties: parseProperties(Buffer.from(properties).toString('utf8')),
    })
  }
  return messages
}

function plain(batch: readonly BatchMessage[]): unknown {
  return batch.map(({ flag, body, properties }) => [
    flag,
    Buffer.from(body).toString('hex'),
    [...properties],
  ])
}

function codeOf(value: unknown): string | null {
  return value instanceof Malformed ? value.code : null
}

test('a batch has the bytes of the layout', () => {
  const bytes = encodeBatch([
    { flag: 7, body: Buffer.from('hi'), properties: new Map([['A', 'b']]) },
  ])
  equal(bytes.toString('hex'), '0000001c000000000000000000000007000000026869000441016202')
})

test('a batch survives a round trip', () => {
  fc.assert(
    fc.property(messages, (batch) => {
      const decoded = decodeBatch(encodeBatch(batch))
      ok(!isMalformed(decoded))
      deepEqual(plain(decoded), plain(batch))
    }),
  )
})

test('empty, cut and inconsistent batches are refused', () => {
  const batch = encodeBatch([
    { flag: 0, body: Buffer.from('one'), properties: new Map() },
    { flag: 0, body: Buffer.from('two'), properties: new Map() },
  ])
  equal(codeOf(decodeBatch(Buffer.alloc(0))), 'BATCH_EMPTY')
  for (let length = 1; length < batch.length; length++) {
    if (length === batch.length / 2) continue
    equal(codeOf(decodeBatch(batch.subarray(0, length))), 'BATCH_SHORT', `${length}`)
  }
  for (const at of [16, 23]) {
    const changed = Buffer.from(batch)
    changed[at] = 255
    equal(codeOf(decodeBatch(changed)), 'BATCH_BAD_SIZE', `byte ${at}`)
  }
})

test('the total size, magic number and checksum of an entry are ignored', () => {
  const head = fc.uint8Array({ minLength: 12, maxLength: 12 })
  fc.assert(
    fc.property(messages, head, (batch, bytes) => {
      const entries = batch.map((message) => encodeBatch([message]).fill(bytes, 0, 12))
      const decoded = decodeBatch(Buffer.concat(entries))
      ok(!isMalformed(decoded))
      deepEqual(plain(decoded), plain(batch))
    }),
  )
})

test('limits of number and size hold', () => {
  const batch = encodeBatch(
    Array.from({ length: 3 }, () => ({ flag: 0, body: Buffer.alloc(9), properties: new Map() })),
  )
  equal(checkBatch(batch, 0, batch.length, { maxMessages: 3, maxBodySize: 9 }), 3)
  equal(codeOf(decodeBatch(batch, { maxMessages: 2 })), 'BATCH_TOO_MANY_MESSAGES')
  equal(codeOf(decodeBatch(batch, { maxBodySize: 8 })), 'BATCH_BODY_TOO_LARGE')
})

test('the limit of the properties holds for each message', () => {
  const entry = (value: string) => ({
    flag: 0,
    body: Buffer.alloc(1),
    properties: new Map([['k', value]]),
  })
  const batch = encodeBatch([entry('v'), entry('value')])
  const size = 'k\u0001value\u0002'.length
  equal(checkBatch(batch, 0, batch.length, { maxPropertiesSize: size }), 2)
  equal(codeOf(decodeBatch(batch, { maxPropertiesSize: size - 1 })), 'BATCH_PROPERTIES_TOO_LARGE')
})

test('any bytes are a batch or a coded error', () => {
  const mutated = fc
    .tuple(messages, fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 }))
    .map(([batch, changes]) => {
      const bytes = encodeBatch(batch)
      for (const [at, byte] of changes) bytes[at % bytes.length] = byte
      return bytes
    })
  fc.assert(
    fc.property(fc.oneof(mutated, fc.uint8Array({ maxLength: 80 })), (bytes) => {
      const decoded = decodeBatch(bytes)
      if (isMalformed(decoded)) match(decoded.code, /^BATCH_/)
    }),
    { numRuns: 1000 },
  )
})
