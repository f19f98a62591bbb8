import { doesNotMatch, match } from 'node:assert/strict'
import { test } from 'node:test'
import { connectionLost, unreachable } from './link-problems.ts'

test('an unreachable primary is reported with the action first, and with one address', () => {
  const { message } = unreachable('b', 'ns:9876', ['a:1: refused', 'a:2: refused', 'a:3: refused'])
  match(message, /ns:9876\. If that site is lost, run `.*`\..* \(a:1: refused; 2 more failed\)$/)
})

test('a certificate error advises checking TLS, not the firewall or a switch', () => {
  const failure = 'unable to verify the first certificate'
  for (const { message } of [
    unreachable('b', 'ns:9876', ['a:1: refused', failure]),
    connectionLost('a:2', { code: 'HA_CONNECTION_LOST', message: failure }),
  ]) {
    match(message, /Check the TLS settings/)
    doesNotMatch(message, /firewall|--accept-loss/)
  }
  match(connectionLost('a:2', { code: 'HA_CONNECTION_LOST', message: 'reset' }).message, /firewall/)
})
