import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import { LanguageCode } from '../code/language-code.ts'
import { SendMessageRequestHeaderV2 } from '../header/send.ts'
import { decodeHeader } from '../header/table.ts'
import { openFrame } from './frame.fixture.ts'
import { FrameFlag } from './frame.ts'
import { SendTemplate } from './send-template.ts'

const SHARED = {
  producerGroup: 'group',
  topic: 'topic',
  defaultTopic: 'TBW102',
  defaultTopicQueueNums: 4,
  queueId: 3,
  reconsumeTimes: 0,
  unitMode: false,
  batch: false,
  brokerName: 'broker-ä',
}

test('a template writes the header and the body of each message', () => {
  const template = new SendTemplate(LanguageCode.NODE_JS, SHARED)
  const messages = fc.record({
    sysFlag: fc.integer(),
    flag: fc.integer(),
    properties: fc.string({ unit: 'grapheme', maxLength: 40 }),
    body: fc.uint8Array(),
  })
  fc.assert(
    fc.property(messages, fc.maxSafeInteger(), fc.integer(), (message, bornTimestamp, opaque) => {
      const content = { ...message, propertiesSize: Buffer.byteLength(message.properties) }
      const into = Buffer.alloc(10 + template.sizeMax(content))
      const end = template.write(into, 10, 310, opaque, FrameFlag.ONEWAY, bornTimestamp, content)
      ok(end <= into.length)
      const frame = openFrame(into.subarray(10, end))
      deepEqual(
        [frame.code, frame.opaque, frame.flag, frame.language],
        [310, opaque, FrameFlag.ONEWAY, LanguageCode.NODE_JS],
      )
      const fields = frame.fields()
      ok(!isMalformed(fields))
      const { body, properties, ...own } = message
      deepEqual(decodeHeader(SendMessageRequestHeaderV2, fields), {
        ...SHARED,
        ...own,
        bornTimestamp,
        properties: properties === '' ? null : properties,
        maxReconsumeTimes: null,
      })
      equal(Buffer.compare(frame.body(), body), 0)
    }),
  )
})
