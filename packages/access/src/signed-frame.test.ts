import { deepEqual, equal, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { runCount } from '@apogee/base/testing'
import { fc } from '@apogee/base/testing/fast-check'
import { Signer } from '@apogee/remoting'
import { SignedFrame, SigningKey } from './signed-frame.ts'
import { bytesOf, type Fields, frameOf, signatureOf, signed } from './testing/frames.ts'

const numRuns = runCount({ quick: 150, long: 3000 })
const FORMS = ['json', 'ascii', 'binary'] as const

/** One object serves all tests, as it serves all frames of a server. */
const content = new SignedFrame()

function verifies(password: string | SigningKey, request: Parameters<typeof frameOf>[0]): boolean {
  const frame = frameOf(request)
  const key = typeof password === 'string' ? new SigningKey(password) : password
  return content.read(frame) && content.isSignedWith(key, frame)
}

const text = fc.oneof(
  fc.string({ unit: 'binary', maxLength: 20 }),
  fc.string({ unit: fc.constantFrom('"', '\\', '\u0001', '\u0002', '\n', 'é', '𝄞', 'a') }),
  fc.string({ minLength: 40, maxLength: 300 }),
)
const fieldName = fc.oneof(
  fc.stringMatching(/^[a-cA-C_0]{1,3}$/),
  fc.constantFrom('topic', 'SecurityToken', 'OnsChannel', 'signature', 'Signatures'),
)
const requests = fc.record({
  password: fc.oneof(text, fc.string({ minLength: 63, maxLength: 66 })),
  fields: fc.uniqueArray(fc.tuple(fieldName, fc.oneof(text, text, fc.integer(), fc.boolean())), {
    selector: ([name]) => name,
    maxLength: 20,
  }),
  body: fc
    .oneof(fc.nat(40), fc.integer({ min: 7000, max: 9000 }))
    .map((n) => Buffer.alloc(n, 'xy')),
  form: fc.constantFrom(...FORMS),
})

test('a plain HMAC of the sorted values and the body is accepted, and the frame stays as it is', () => {
  fc.assert(
    fc.property(requests, ({ password, ...request }) => {
      const fields = signed('shop', password, request.fields, request.body)
      const bytes = bytesOf({ ...request, fields })
      const before = Buffer.from(bytes)
      ok(verifies(password, bytes))
      ok(!verifies(`${password}x`, bytes))
      deepEqual(bytes, before)
    }),
    { numRuns },
  )
})

test('the signatures of Signer are accepted', () => {
  fc.assert(
    fc.property(requests, ({ password, ...request }) => {
      const plain = new Map(request.fields.map(([name, value]) => [name, String(value)]))
      const signer = new Signer({ accessKey: 'shop', secretKey: password })
      ok(verifies(password, { ...request, fields: [...signer.sign(plain, request.body)] }))
    }),
    { numRuns },
  )
})

test('a change of any value or of the body is noticed', () => {
  fc.assert(
    fc.property(requests, fc.nat(), ({ password, ...request }, place) => {
      const fields = signed('shop', password, request.fields, request.body)
      const [name, value] = fields[place % fields.length]!
      const changed = fields.with(place % fields.length, [name, `${value}x`])
      ok(!verifies(password, { ...request, fields: changed }))
      const body = Buffer.concat([request.body, Buffer.alloc(1)])
      ok(!verifies(password, { ...request, fields, body }))
    }),
    { numRuns },
  )
})

test('requests of every size around 8 KiB are verified, with two keys in turn and after a large header', () => {
  const keys = ['one', 'two'].map((password) => [password, new SigningKey(password)] as const)
  for (const padding of ['', 'p'.repeat(20_000), '']) {
    for (let size = 8100; size < 8200; size++) {
      const [password, key] = keys[(size >> 1) % 2]!
      const body = Buffer.alloc(size, size)
      const fields = signed('shop', password, [['i', padding]], body)
      ok(verifies(key, { fields, body }), `${size} bytes`)
      body[size - 1]!++
      ok(!verifies(key, { fields, body }), `${size} bytes, the last one changed`)
    }
  }
})

test('a signature that is absent, empty, shorter or longer is wrong, also right after a good one', () => {
  const fields: Fields = [['AccessKey', 'shop']]
  const good = signatureOf('secret', fields)
  for (const bad of [null, '', good.slice(0, -1), `${good}=`, good.padEnd(284), good.repeat(20)]) {
    ok(verifies('secret', { fields: [...fields, ['Signature', good]] }))
    ok(!verifies('secret', { fields: bad === null ? fields : [...fields, ['Signature', bad]] }))
  }
})

test('both fields with one name are signed', () => {
  const fields = signed('shop', 'secret', [['topic', 'orders']])
  ok(!verifies('secret', { fields: [...fields, ['topic', 'wages']] }))
  ok(!verifies('secret', { fields: [['topic', 'wages'], ...fields] }))
})

test('the recorded requests of the Java client are accepted in every form', () => {
  interface Golden {
    kind: string
    secretKey: string
    body: string | null
    signed: Record<string, string>
  }
  const file = new URL('../../client/src/testdata/client-golden.jsonl', import.meta.url)
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n')
  const golden = lines.map((it) => JSON.parse(it) as Golden).filter((it) => it.kind === 'signature')
  ok(golden.length >= 5)
  // The broker sorts names by their bytes. Java's order differs only for names beyond U+FFFF, which no request has.
  const hasUsualNames = (one: Golden): boolean =>
    !/[\u{10000}-\u{10ffff}]/u.test(Object.keys(one.signed).join())
  for (const one of golden.filter(hasUsualNames)) {
    const request = { fields: Object.entries(one.signed), body: Buffer.from(one.body ?? '') }
    for (const form of FORMS) ok(verifies(one.secretKey, { ...request, form }), form)
  }
})

test('only Java up to 4.9.3 may leave _UNIQUE_KEY_QUERY out of its signature', () => {
  const query = ['_UNIQUE_KEY_QUERY', 'true'] as const
  const without = [...signed('shop', 'secret', [['key', 'k']]), query]
  const within = signed('shop', 'secret', [['key', 'k'], query])
  equal(verifies('secret', { code: 12, version: 399, fields: without }), true)
  equal(verifies('secret', { code: 12, version: 399, fields: within }), true)
  equal(verifies('secret', { code: 12, version: 400, fields: without }), false)
  equal(verifies('secret', { code: 12, version: 400, fields: within }), true)
  equal(verifies('wrong', { code: 12, version: 399, fields: without }), false)
})

test('a value with an invalid escape cannot be read', () => {
  const bytes = bytesOf({ fields: [['topic', 'a\nb']] })
  bytes.write('\\q', bytes.indexOf('\\n'))
  equal(content.read(frameOf(bytes)), false)
})

test('the order of one frame is not used for the next, whose names differ only in a byte or a border', () => {
  const reused = new SignedFrame()
  const key = new SigningKey('secret')
  const long = 'n'.repeat(300)
  const pairs = [
    ['a', 'b'],
    ['c', 'b'],
    ['ab', 'c'],
    ['a', 'bc'],
    ['c', 'ab'],
    ['ca', 'b'],
    [`${long}a`, `${long}b`],
    [`${long}c`, `${long}b`],
  ] as const
  for (const [first, second] of pairs) {
    const frame = frameOf({
      fields: signed('shop', 'secret', [
        [first, '1'],
        [second, '2'],
      ]),
    })
    ok(reused.read(frame) && reused.isSignedWith(key, frame), `${first} ${second}`)
  }
})
