import { deepEqual, equal, ok } from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { Signer } from '@apogee/remoting'
import { type GoldenSignature, goldenOf } from '../testing/java-golden.ts'

test('the values of all fields in the order of their names, then the body, are signed', () => {
  const fields = new Map([
    ['topic', 'T'],
    ['a', '1'],
    ['Z', '2'],
  ])
  const body = Buffer.from('body')
  const signer = new Signer({ accessKey: 'key', secretKey: 'secret', securityToken: 'token' })
  const signed = signer.sign(fields, body)
  // Upper case comes before lower case: AccessKey, SecurityToken, Z, a, topic.
  const expected = createHmac('sha1', 'secret').update('keytoken21Tbody').digest('base64')
  equal(signed.get('Signature'), expected)
  equal(signed.get('AccessKey'), 'key')
  equal(signed.get('SecurityToken'), 'token')
  equal(fields.size, 3, 'the request itself stays as it was')
  equal(signer.sign(signed, body).get('Signature'), expected, 'signing again is the same')
  equal(new Signer({ accessKey: 'k', secretKey: 's' }).sign(null, null).size, 2)
})

test('every field is as the hook of the Java client makes it, but for empty ones, which are left out', () => {
  const golden = goldenOf<GoldenSignature>('signature')
  ok(golden.length >= 5)
  for (const { fields, body, signed, ...credentials } of golden) {
    const bytes = body === null ? null : Buffer.from(body)
    const made = new Signer(credentials).sign(new Map(Object.entries(fields)), bytes)
    const filled = Object.entries(signed).filter(([, value]) => value !== '')
    deepEqual(Object.fromEntries(made), Object.fromEntries(filled))
  }
})
