import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed } from '@apogee/base'
import { decodeGreeting, encodeGreeting, type NodeGreeting } from './greeting.ts'

const GREETING: NodeGreeting = {
  version: 1,
  group: 'g',
  id: 'n0',
  fileSize: 1024,
  clientAddress: '127.0.0.1:10911',
  nonce: '00',
}

test('a greeting is read with what it says, and without the parts that earlier versions lack', () => {
  const whole = { ...GREETING, store: 1_766_500_000_000, members: { n0: '10.0.0.1:40911' } }
  deepEqual(decodeGreeting(encodeGreeting(whole)), whole)
  deepEqual(decodeGreeting(encodeGreeting(GREETING)), GREETING)
})

test('a greeting with a value that cannot be right is refused', () => {
  const wrong: object[] = [
    { id: 7 },
    { version: 0 },
    { fileSize: 0 },
    { members: { n0: 'nowhere' } },
    { store: '1766500000000' },
    { store: 1e16 },
    { storeBefore: 0.5 },
    { log: { min: -1, end: 0, kept: 0, terms: [] } },
    { old: { offset: 0 } },
  ]
  for (const part of wrong) {
    const found = decodeGreeting(Buffer.from(JSON.stringify({ ...GREETING, ...part })))
    equal(isMalformed(found) && found.code, 'RAFT_GREETING_MALFORMED', JSON.stringify(part))
  }
  equal(isMalformed(decodeGreeting(Buffer.from('{'))), true)
})
