import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { SimWorld } from '@apogee/env/sim'
import { PeerTrust, trustOf } from './peer-trust.ts'
import { newNonce } from './proof.ts'

const { random } = new SimWorld(1).host('10.0.0.1').boot()

function trustIn(secrets: string[], isDryRun: boolean): PeerTrust {
  const rules = { admitsApache: () => false, onUnproven() {} }
  return new PeerTrust({ ...rules, secrets: () => secrets, isDryRun: () => isDryRun })
}

test('a peer is offered the secret at which its nonce hints', () => {
  const trust = trustIn(['new', 'old'], true)
  for (const sharedSecret of ['old', 'new', '']) {
    equal(trust.offer('peer', trustOf({ sharedSecret }).newNonce(random)), sharedSecret)
  }
})

test('a peer of an earlier version is offered each secret in turn, and the empty one only in a dry run', () => {
  const offers = (trust: PeerTrust): unknown[] =>
    [1, 2, 3, 4].map(() => trust.offer('peer', newNonce(random)))
  const dryRun = trustIn(['new', 'old'], true)
  deepEqual(offers(dryRun), ['', 'new', 'old', ''])
  dryRun.agreed('peer')
  equal(offers(dryRun)[0], '')
  deepEqual(offers(trustIn(['new', 'old'], false)), ['new', 'old', 'new', 'old'])
  deepEqual(offers(trustIn([], false)), [null, null, null, null])
})
