import { deepEqual, equal } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { fc } from '@apogee/base/testing/fast-check'
import { HeaderDecoder, type HeaderList } from './header-decoder.ts'

const LIMIT = 16_384

function decode(decoder: HeaderDecoder, hex: string): [string, HeaderList] {
  const headers: HeaderList = []
  const result = decoder.decode(Buffer.from(hex.replaceAll(' ', ''), 'hex'), headers)
  return [result, headers]
}

describe('headers', () => {
  // The bytes are those of RFC 7541, C.3 and C.4.
  const get = [':method', 'GET', ':scheme', 'http', ':path', '/', ':authority', 'www.example.com']
  const second = [...get, 'cache-control', 'no-cache']
  const third = [':method', 'GET', ':scheme', 'https', ':path', '/index.html']
  third.push(':authority', 'www.example.com', 'custom-key', 'custom-value')
  const examples = {
    plain: [
      '8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d',
      '8286 84be 5808 6e6f 2d63 6163 6865',
      '8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65',
    ],
    Huffman: [
      '8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff',
      '8286 84be 5886 a8eb 1064 9cbf',
      '8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf',
    ],
  }
  for (const [name, blocks] of Object.entries(examples)) {
    test(`the ${name} examples of the RFC`, () => {
      const decoder = new HeaderDecoder(LIMIT)
      deepEqual(
        blocks.map((block) => decode(decoder, block)),
        [get, second, third].map((headers) => ['complete', headers]),
      )
    })
  }

  test('a smaller table forgets its oldest headers, and a larger one than ours is refused', () => {
    const decoder = new HeaderDecoder(LIMIT)
    decode(decoder, '4001 6101 3140 0162 0132')
    deepEqual(decode(decoder, 'be bf'), ['complete', ['b', '2', 'a', '1']])
    deepEqual(decode(decoder, '3f 03 be'), ['complete', ['b', '2']])
    equal(decode(decoder, 'bf')[0], 'malformed')
    equal(decode(new HeaderDecoder(LIMIT), '3f e2 1f')[0], 'malformed')
  })

  test('a few bytes that stand for many headers are cut at the limit', () => {
    const decoder = new HeaderDecoder(LIMIT)
    const value = '61'.repeat(4000)
    equal(decode(decoder, `4001 61 7f a11e ${value}`)[0], 'complete')
    const [result, headers] = decode(decoder, 'be'.repeat(1000))
    deepEqual([result, headers.length], ['cut', 8])
  })

  test('no bytes make the decoder throw', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        const decoder = new HeaderDecoder(LIMIT)
        decoder.decode(Buffer.from(bytes), [])
        decoder.decode(Buffer.from(bytes), [])
      }),
      { numRuns: 2000 },
    )
  })

  test('cut blocks and wrong indexes are malformed', () => {
    const blocks = [
      '80',
      'c0',
      '40',
      '4001',
      '400161',
      '40016105',
      '7f',
      'ffffffffffff',
      '0081ff00',
    ]
    for (const block of blocks)
      equal(decode(new HeaderDecoder(LIMIT), block)[0], 'malformed', block)
  })
})
