import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { Prng } from '@apogee/base'
import { combineCrcs, rangeCrc } from './body-crc.ts'
import { encodeRecord, type MessageExt } from './record-codec.ts'
import {
  TRAILER_SIZE,
  trailerHolds,
  trailerValue,
  withoutTrailer,
  writeTrailer,
} from './record-trailer.ts'

function record(topic: string, address: string, properties: [string, string][]): Buffer {
  const host = { address, port: 1 }
  const offsets = { queueOffset: 1, physicalOffset: 2, preparedTransactionOffset: 0 }
  const numbers = { queueId: 0, flag: 0, sysFlag: 0, reconsumeTimes: 0 }
  const places = { bornTimestamp: 3, bornHost: host, storeTimestamp: 4, storeHost: host }
  const content = { topic, body: Buffer.from('body'), properties: new Map(properties) }
  const message: MessageExt = { version: 1, ...offsets, ...numbers, ...places, ...content }
  return encodeRecord(message)
}

test('the trailer has ten decimal digits, lowest first, and no sign bit', () => {
  const bytes = Buffer.alloc(TRAILER_SIZE)
  writeTrailer(bytes, 0, 123_456_780 | (1 << 31))
  equal(bytes.toString('latin1'), '__CRC32#\x010876543210\x02')
  equal(trailerValue(bytes, 0), 123_456_780)
})

test('combining two checksums equals the checksum of both ranges', () => {
  const prng = new Prng(1)
  const bytes = Buffer.alloc(
    (1 << 24) + 1000,
    Uint8Array.from({ length: 997 }, () => prng.below(256)),
  )
  for (const size of [0, 1, 255, 256, 257, 65_535, 65_536, 70_001, (1 << 24) + 300]) {
    const end = 88 + size
    const both = combineCrcs(rangeCrc(bytes, 0, 88, 0), rangeCrc(bytes, 88, end, 0), size)
    equal(both >>> 0, crc32(bytes.subarray(0, end)), `${size} bytes`)
    equal(rangeCrc(bytes, end, end + 300, both) >>> 0, crc32(bytes.subarray(0, end + 300)))
  }
})

test('a record without its trailer equals one that never had it', () => {
  for (const [topic, address] of [
    ['T', '10.0.0.1'],
    ['L'.repeat(200), '::1'],
  ] as const) {
    for (const properties of [[], [['TAGS', 'a']]] as [string, string][][]) {
      const stored = record(topic, address, [...properties, ['__CRC32#', '0000000000']])
      const at = stored.length - TRAILER_SIZE
      equal(trailerHolds(stored, 0, stored.length), false)
      writeTrailer(stored, at, crc32(stored.subarray(0, at)))
      equal(trailerHolds(stored, 0, stored.length), true)
      deepEqual(withoutTrailer(stored), record(topic, address, properties))
    }
  }
})

test('a property that only ends like a trailer is kept', () => {
  const stored = record('T', '10.0.0.1', [['my__CRC32#', '0000000000']])
  deepEqual(withoutTrailer(Buffer.from(stored)), stored)
})
