import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '@apogee/base/testing/fast-check'
import { base64Of, bytesOf, bytesOfHex, hexDump, hexOf, jsonTokens, textOf } from './body.ts'

function laidOut(text: string): string | undefined {
  return jsonTokens(text)
    ?.map((token) => token.text)
    .join('')
}

test('JSON is laid out as JSON.stringify does it', () => {
  fc.assert(
    fc.property(fc.jsonValue(), fc.constantFrom('', '\t', '\r\n '), (value, space) => {
      equal(laidOut(JSON.stringify(value, null, space)), JSON.stringify(value, null, 2))
    }),
  )
})

test('numbers, escapes and repeated names stay as they are written', () => {
  const text = '{"id":9007199254740993,"id":1.50,"e":1E400,"s":"\\u00e9"}'
  equal(
    laidOut(text),
    '{\n  "id": 9007199254740993,\n  "id": 1.50,\n  "e": 1E400,\n  "s": "\\u00e9"\n}',
  )
  for (const other of ['', '{"a":', 'hello', "{'a':1}"]) equal(jsonTokens(other), null)
})

test('a body is text only if it is UTF-8, and a truncated one may end inside a character', () => {
  const bytes = new TextEncoder().encode('\ufeff订单')
  deepEqual(
    [textOf(bytes), textOf(bytes.subarray(0, 7)), textOf(bytes.subarray(0, 7), true)],
    ['\ufeff订单', null, '\ufeff订'],
  )
  equal(textOf(Uint8Array.of(65, 0)), null)
  equal(hexDump(Uint8Array.of(65, 0)), `00000000  ${'41 00'.padEnd(47)}  A.`)
})

test('any bytes survive base64 and hex', () => {
  fc.assert(
    fc.property(fc.uint8Array(), (bytes) => {
      deepEqual([bytesOf(base64Of(bytes)), bytesOfHex(hexOf(bytes))], [bytes, bytes])
    }),
  )
  deepEqual([bytesOfHex('a'), bytesOfHex('0x')], [null, null])
})
