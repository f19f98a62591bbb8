import { deepEqual, equal, ok } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { isMalformed, Malformed } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import {
  decodeAckMessageRequest,
  decodeQueryRouteResponse,
  decodeSendMessageRequest,
  decodeSyncLiteSubscriptionRequest,
  decodeTelemetryCommand,
  encodeQueryRouteResponse,
  encodeSendMessageRequest,
  encodeSyncLiteSubscriptionRequest,
  encodeTelemetryCommand,
  type Message,
  MessageType,
  type SystemProperties,
} from '../testing/client-proto.ts'
import { decodeMessage, ITEMS_MAX } from './decode.ts'
import { SettingsTable, SystemPropertiesTable } from './definition-tables.ts'
import { encodeMessage } from './encode.ts'

const SYSTEM: SystemProperties = {
  keys: [],
  messageId: '',
  bodyEncoding: 0,
  messageType: 0,
  bornHost: '',
  storeHost: '',
  queueId: 0,
}

function codeOf(value: unknown): string {
  ok(value instanceof Malformed, 'is malformed')
  return value.code
}

describe('messages of the gRPC service', () => {
  test('the body of a message is a piece of its own, and is not copied in either direction', () => {
    const body = Buffer.alloc(100_000, 7)
    const message = { userProperties: new Map(), systemProperties: SYSTEM, body }
    const pieces = encodeSendMessageRequest({ messages: [message, message] })
    equal(pieces.filter((piece) => piece === body).length, 2)
    const bytes = Buffer.concat(pieces)
    const request = decodeSendMessageRequest(bytes)
    ok(!isMalformed(request))
    equal(request.messages[1]!.body.buffer, bytes.buffer)
    deepEqual(request.messages[1]!.body, body)
  })

  test('text of all kinds and lengths comes back, and maps keep their order', () => {
    const text = fc.string({ unit: 'grapheme', maxLength: 60 })
    const long = fc.string({ unit: 'binary-ascii', minLength: 100, maxLength: 20_000 })
    const map = fc.array(fc.tuple(text, fc.oneof(text, long)), { maxLength: 20 })
    fc.assert(
      fc.property(
        map,
        fc.array(text),
        fc.nat(3_000_000_000_000),
        (entries, keys, bornTimestamp) => {
          const systemProperties = { ...SYSTEM, keys, bornTimestamp, tag: keys[0] ?? '' }
          const message = {
            userProperties: new Map(entries),
            systemProperties,
            body: Buffer.from('b'),
          }
          const bytes = Buffer.concat(encodeSendMessageRequest({ messages: [message] }))
          const decoded = decodeSendMessageRequest(bytes) as { messages: Message[] }
          const [found] = decoded.messages
          deepEqual([...found!.userProperties], [...message.userProperties])
          deepEqual(
            { ...found!.systemProperties },
            { ...(decoded.messages[0]!.systemProperties as object), ...systemProperties },
          )
        },
      ),
    )
  })

  test('numbers keep their sign and size', () => {
    const numbers = [
      0,
      1,
      -1,
      127,
      128,
      2 ** 31 - 1,
      2 ** 32,
      2 ** 35 - 1,
      2 ** 53 - 1,
      -(2 ** 53 - 1),
    ]
    for (const version of numbers) {
      const request = { action: 0, liteTopicSet: [], version, offsetOption: { tailN: 0 - version } }
      const found = decodeSyncLiteSubscriptionRequest(
        Buffer.concat(encodeSyncLiteSubscriptionRequest(request)),
      )
      ok(!isMalformed(found))
      deepEqual([found.version, found.offsetOption?.tailN], [version, 0 - version])
    }
  })
})

describe('fields of the gRPC messages', () => {
  test('durations keep their nanoseconds, and a duration of 0 is not a missing one', () => {
    for (const requestTimeout of [0, 3000, 1.5, 0.000001, 86_400_000.25, -1500]) {
      const settings = { requestTimeout, clientProperties: new Map() }
      const found = decodeTelemetryCommand(Buffer.concat(encodeTelemetryCommand({ settings })))
      ok(!isMalformed(found))
      equal(found.settings?.requestTimeout, requestTimeout)
    }
  })

  test('a timestamp has no negative nanoseconds, and stays within the years 1 to 9999', () => {
    const encoded = (bornTimestamp: number): Buffer =>
      Buffer.concat(encodeMessage(SystemPropertiesTable, { ...SYSTEM, bornTimestamp }))
    // The seconds are -1, and the nanoseconds 500,000,000.
    equal(encoded(-500).toString('hex'), '3a1108ffffffffffffffffff011080cab5ee01')
    deepEqual(encoded(1.7e15), encoded(Date.parse('9999-12-31T23:59:59.999Z')))
    deepEqual(encoded(-1e18), encoded(Date.parse('0001-01-01T00:00:00Z')))
  })

  test('lists of numbers are read packed and one by one', () => {
    const types = [MessageType.NORMAL, MessageType.FIFO, 300]
    const queue = { id: 1, permission: 4, acceptMessageTypes: types }
    const packed = Buffer.concat(encodeQueryRouteResponse({ messageQueues: [queue] }))
    const single = Buffer.from('120b100118042801280228ac02', 'hex')
    for (const bytes of [packed, single]) {
      const found = decodeQueryRouteResponse(bytes)
      ok(!isMalformed(found))
      deepEqual(found.messageQueues[0]?.acceptMessageTypes, types)
    }
  })

  test('the last field of a oneof wins, and a message in two parts is merged', () => {
    const publishing = { topics: [], maxBodySize: 5, validateMessageType: true }
    const first = encodeMessage(SettingsTable, { publishing, clientProperties: new Map() })
    const subscription = { subscriptions: [], fifo: true }
    const second = encodeMessage(SettingsTable, { subscription, clientProperties: new Map() })
    const third = encodeMessage(SettingsTable, {
      subscription: { subscriptions: [], receiveBatchSize: 32 },
      clientProperties: new Map(),
    })
    const found = decodeMessage(SettingsTable, Buffer.concat([...first, ...second, ...third]))
    ok(!isMalformed(found))
    equal(found.publishing, undefined)
    deepEqual([found.subscription?.fifo, found.subscription?.receiveBatchSize], [true, 32])
  })

  test('unknown fields of every type are skipped', () => {
    const unknown = Buffer.from(
      'f80701fa0702aabbf9070102030405060708fd0701020304fb0708011314fc07',
      'hex',
    )
    const known = Buffer.concat(encodeSendMessageRequest({ messages: [] }))
    deepEqual(decodeSendMessageRequest(Buffer.concat([unknown, known])), { messages: [] })
  })
})

describe('malformed messages of the gRPC service', () => {
  test('are refused with a code', () => {
    const decode = (hex: string): string => codeOf(decodeAckMessageRequest(Buffer.from(hex, 'hex')))
    equal(decode('0a05'), 'PROTO_TRUNCATED')
    equal(decode('0a'), 'PROTO_TRUNCATED')
    equal(decode('1a021a'), 'PROTO_TRUNCATED')
    equal(decode('0affffffffff7f'), 'PROTO_TRUNCATED')
    equal(decode('ffffffffffffffffffffff01'), 'PROTO_VARINT')
    equal(decode('0201'), 'PROTO_TAG')
    equal(decode('0b14'), 'PROTO_TAG')
    equal(decode('0b0801'), 'PROTO_TRUNCATED')
    equal(decode('0b'.repeat(100_000)), 'PROTO_TAG')
    equal(decode('0a041202c328'), 'PROTO_TEXT')
  })

  test('with more items than allowed are refused before they take memory', () => {
    const most = Buffer.from('1a00'.repeat(ITEMS_MAX), 'hex')
    ok(!isMalformed(decodeAckMessageRequest(most)))
    equal(codeOf(decodeAckMessageRequest(Buffer.concat([most, most]))), 'PROTO_ITEMS')
  })

  test('with millions of tiny fields are refused', () => {
    equal(codeOf(decodeAckMessageRequest(Buffer.alloc(4_000_000, '7800', 'hex'))), 'PROTO_ITEMS')
  })

  test('never throw, whatever their bytes are', () => {
    const message = {
      topic: { resourceNamespace: '', name: 'topic' },
      userProperties: new Map([['key', 'value']]),
      systemProperties: { ...SYSTEM, messageId: 'id', keys: ['a', 'b'], bornTimestamp: 1e12 },
      body: Buffer.from('body'),
    }
    const good = Buffer.concat(encodeSendMessageRequest({ messages: [message] }))
    const change = fc.tuple(fc.nat(good.length - 1), fc.nat(255))
    fc.assert(
      fc.property(fc.array(change, { minLength: 1 }), fc.nat(good.length), (changes, size) => {
        const bytes = Buffer.from(good)
        for (const [at, value] of changes) bytes[at] = value
        decodeSendMessageRequest(bytes)
        decodeSendMessageRequest(bytes.subarray(0, size))
      }),
    )
  })
})
