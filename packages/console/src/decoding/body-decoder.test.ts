import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { encodeOrder, SHOP_DESCRIPTOR_SET } from '../testing/shop-proto.ts'
import { BodyDecoder, DESCRIPTOR_SET_BYTES_MAX, type DecodeOptions } from './body-decoder.ts'
import { FIELDS_MAX } from './field-paths.ts'
import { BODY_BYTES_MAX, DEPTH_MAX, VALUES_MAX } from './limits.ts'

const ORDER = { descriptorSet: SHOP_DESCRIPTOR_SET, messageType: 'shop.Order' }
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')
const decode = (body: Buffer | string, options: DecodeOptions = {}) =>
  new BodyDecoder(options).decode(Buffer.from(body))
const json = (body: Buffer, options?: DecodeOptions): string =>
  JSON.stringify(decode(body, options).protobuf)
const select = (body: Buffer | string, fields: string): unknown[] =>
  decode(body, { fields }).fields.map(([, value]) => JSON.stringify(value))

test('selects JSON fields without rounding numbers', () => {
  const body = '\ufeff{"a":{"id":9007199254740993},"items":[1.10,1e999],"x.y, z":null,"名":"值"}'
  deepEqual(select(body, 'a.id, items, items[0], "x.y, z",名,a.id'), [
    '9007199254740993',
    '[1.10,1e999]',
    '1.10',
    'null',
    '"值"',
  ])
  deepEqual(select('[{"a":1}]', '[0].a'), ['1'])
  for (const path of ['b', 'constructor', 'items.length', 'a.id.rawJSON', '名[0]', 'items[2]'])
    deepEqual(select(body, path), [undefined], path)
})

test('decodes Protobuf by field number', () => {
  const body = encodeOrder({
    id: '18446744073709551615',
    note: 'hi',
    parent: { id: 7 },
    bytes: '/w==',
    float: 1,
  })
  equal(json(body), '{"1":18446744073709551615,"2":"hi","3":{"1":7},"10":"/w==","12":"0x3f800000"}')
  deepEqual(select(body, '3.1'), ['7'])
  equal(json(hex('0801 0802 0803 13 0804 14')), '{"1":[1,2,3],"2":{"1":4}}')
})

test('decodes every Protobuf field type by name', () => {
  const order = {
    parent: { note: '值' },
    state: 'PAID',
    sizes: [-1, 2],
    stock: { a: 1 },
    bool: true,
    bytes: '/w==',
    double: 'NaN',
    float: 0.1,
    int32: -1,
    uint32: 2 ** 32 - 1,
    sint32: -2,
    fixed32: 2 ** 32 - 1,
    sfixed32: -3,
  }
  deepEqual(JSON.parse(json(encodeOrder(order), ORDER)), order)
  const [min, max] = ['-9223372036854775807', '18446744073709551615']
  for (const [name, value] of Object.entries({
    id: max,
    fixed64: max,
    int64: min,
    sint64: min,
    sfixed64: min,
  }))
    equal(json(encodeOrder({ [name]: value }), ORDER), `{"${name}":${value}}`)
})

test('merges repeated messages, and keeps unknown fields and enum values', () => {
  const parts = [
    { parent: { id: 1 }, card: 'x' },
    { parent: { note: 'n' }, cash: true },
  ]
  equal(
    json(Buffer.concat(parts.map((one) => encodeOrder(one as never))), ORDER),
    '{"parent":{"id":1,"note":"n"},"cash":true}',
  )
  equal(json(hex('1005 f80101 2009 2801'), ORDER), '{"2":5,"31":1,"state":9,"sizes":[-1]}')
  equal(json(Buffer.from('\x32\x0b\x0a\x09__proto__'), ORDER), '{"stock":{"__proto__":0}}')
})

test('reports another format only when fields or a type are selected', () => {
  for (const body of [
    'hello',
    '{"a":',
    hex('0a05 01'),
    hex('08ff'),
    hex('0b'),
    hex('0c'),
    hex('00'),
  ]) {
    deepEqual(decode(body), { fields: [] })
    equal(decode(body, { fields: 'a' }).error?.code, 'BODY_INVALID')
    equal(decode(body, ORDER).error?.code, 'BODY_INVALID')
  }
})

test('prefers JSON for a body that is also valid Protobuf', () => {
  deepEqual(decode(`\n{"a":"${'x'.repeat(116)}"}`), { fields: [] })
})

test('limits the size, depth and number of values', () => {
  const codeOf = (body: Buffer | string, options = {}) =>
    decode(body, { fields: 'a', ...options }).error?.code
  const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth)
  equal(codeOf(nested(DEPTH_MAX)), undefined)
  equal(codeOf(`["\\"${nested(1000)}"]`), undefined)
  equal(codeOf(nested(DEPTH_MAX + 1)), 'BODY_TOO_DEEP')
  equal(codeOf(Buffer.alloc(1000, 0x0b)), 'BODY_TOO_DEEP')
  const deep = Array.from({ length: DEPTH_MAX }).reduce((parent) => ({ parent }), { id: 1 })
  for (const options of [{}, ORDER])
    equal(codeOf(encodeOrder(deep as never), options), 'BODY_TOO_DEEP')
  equal(codeOf(`[${'1,'.repeat(VALUES_MAX)}1]`), 'BODY_TOO_LARGE')
  equal(codeOf(Buffer.alloc(2 * VALUES_MAX + 2, 8)), 'BODY_TOO_LARGE')
  equal(codeOf(encodeOrder({ sizes: Array(VALUES_MAX).fill(1) }), ORDER), 'BODY_TOO_LARGE')
  equal(codeOf(Buffer.alloc(BODY_BYTES_MAX + 1)), 'BODY_TOO_LARGE')
})

test('rejects invalid options with ADMIN_USAGE', () => {
  const cases: [DecodeOptions, RegExp][] = [
    [{ fields: 'a, b..c' }, /invalid field path at "b..c"/],
    [{ fields: [...Array(FIELDS_MAX + 1).keys()].join() }, /the limit is 16/],
    [{ messageType: 'shop.Order' }, /must be used together/],
    [{ ...ORDER, messageType: 'Order' }, /include shop.Order/],
    [{ ...ORDER, descriptorSet: Buffer.from('syntax = "proto3";') }, /protoc --include_imports/],
    [{ ...ORDER, descriptorSet: Buffer.alloc(0) }, /no message types/],
    [{ ...ORDER, descriptorSet: Buffer.alloc(DESCRIPTOR_SET_BYTES_MAX + 1) }, /exceeds the limit/],
  ]
  for (const [options, message] of cases)
    throws(() => new BodyDecoder(options), { code: 'ADMIN_USAGE', message })
})
