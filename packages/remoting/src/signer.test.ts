import { equal, ok } from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { isMalformed } from '@apogee/base'
import { runCount } from '@apogee/base/testing'
import { fc } from '@apogee/base/testing/fast-check'
import { Frame, FrameScanner, SendTemplate } from '@apogee/protocol'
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

test('a send template signs the fields and body that a server decodes', () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'é', '𝄞', '\ud800') })
  const message = fc.record({
    sysFlag: fc.integer(),
    flag: fc.integer(),
    properties: fc.tuple(text, fc.constantFrom(0, 1, 500)).map(([part, n]) => part.repeat(n)),
    body: fc.nat(HMAC_INPUT_MAX + 1000).map((size) => Buffer.alloc(size, size)),
  })
  const queue = { topic: 't', defaultTopic: 'TBW102', defaultTopicQueueNums: 4, queueId: 3 }
  fc.assert(
    fc.property(text, text, fc.array(message), (securityToken, brokerName, messages) => {
      const signer = new Signer({ accessKey: 'shop', secretKey: 'secret', securityToken })
      const template = new SendTemplate(0, { ...queue, producerGroup: 'g', brokerName }, signer)
      for (const [at, one] of messages.entries()) {
        const content = { ...one, propertiesSize: Buffer.byteLength(one.properties) }
        const into = Buffer.alloc(at + template.sizeMax(content), 0xff)
        const [scanner, frame] = [new FrameScanner(), new Frame()]
        scanner.push(into.subarray(at, template.write(into, at, 310, 1, 0, 30 ** at, content)))
        equal(scanner.next(frame), true)
        const fields = frame.fields()
        ok(!isMalformed(fields))
        const mac = createHmac('sha1', 'secret')
        for (const name of [...fields.keys()].sort())
          if (name !== 'Signature') mac.update(fields.get(name)!)
        equal(fields.get('Signature'), mac.update(frame.body()).digest('base64'))
      }
    }),
  )
})
