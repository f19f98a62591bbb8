import { equal } from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { runCount } from '@apogee/base/testing'
import { fc } from '@apogee/base/testing/fast-check'
import { HMAC_INPUT_MAX } from './hmac.ts'
import { Signer } from './signer.ts'

function checkerOf(secretKey: string): (values: string, body: Uint8Array | null) => void {
  const signer = new Signer({ accessKey: 'shop', secretKey })
  return (values, body) => {
    const mac = createHmac('sha1', secretKey).update(values)
    equal(signer.signatureOf(values, body), mac.update(body ?? '').digest('base64'))
  }
}

test('signers that alternate compute the same signatures as node:crypto', () => {
  const unit = fc.constantFrom('a', '\0', 'é', '中', '𝄞', '\ud800')
  const text = fc.string({ unit, maxLength: 80, size: 'max' })
  const password = fc.oneof(text, fc.string({ minLength: 63, maxLength: 66 }))
  const request = fc.tuple(fc.nat(1), text, fc.option(fc.nat(HMAC_INPUT_MAX + 1000)))
  fc.assert(
    fc.property(fc.tuple(password, password), fc.array(request), (passwords, requests) => {
      const checkers = passwords.map(checkerOf)
      for (const [user, values, size] of requests)
        checkers[user]!(values, size === null ? null : Buffer.alloc(size, `${size}`).subarray(1))
    }),
    { numRuns: runCount({ quick: 100, long: 3000 }) },
  )
})

test('content of every size around the limit of the shared buffer is signed in full', () => {
  const check = checkerOf('secret')
  for (let size = HMAC_INPUT_MAX - 120; size <= HMAC_INPUT_MAX; size++) {
    check('中'.repeat(10), Buffer.alloc(size, size))
    check('中'.repeat(size / 3), null)
  }
})
