import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { parseIpAddress } from '@apogee/base'
import { matchesAddress, parseAddressPatterns } from './address-pattern.ts'

test('each form of an address matches its addresses and no neighbour', () => {
  const forms: [text: string, inside: string, outside: string][] = [
    ['10.0.0.1', '::ffff:10.0.0.1', '10.0.0.10'],
    ['10.0.0.1, 10.0.0.{7,9}', '10.0.0.9', '10.0.0.8'],
    ['10.0.0.1-50', '10.0.0.50', '10.0.0.51'],
    ['10.0.*.*', '10.0.3.4', '10.1.0.0'],
    ['10.1-3.*', '10.3.9.9', '10.4.0.0'],
    ['1050::5:600:300c:326b', '1050:0:0:0:5:600:300c:326b', '1050::5:600:300c:326c'],
    ['1050::0005:0600:300c:{1,2f}', '1050::5:600:300c:2f', '1050::5:600:300c:2'],
    ['1050::0005:0600:1-200:*', '1050::5:600:1ff:9', '1050::5:600:201:9'],
    ['0:0:*', '::1', '0.0.0.1'],
  ]
  for (const [text, ...hosts] of forms) {
    const patterns = parseAddressPatterns(text)!
    const found = hosts.map((host) => matchesAddress(patterns, parseIpAddress(host)!))
    deepEqual(found, [true, false], text)
  }
  for (const text of ['*', '*.*.*.*'])
    equal(matchesAddress(parseAddressPatterns(text)!, parseIpAddress('::1')!), true)
})

test('an entry with any other part matches nothing', () => {
  for (const text of ['10.0.0.0/8', '10.0.0', '10.0.0.256', '10.0.0.9-1', 'host', '*,10.0.0.{}'])
    equal(parseAddressPatterns(text), null, text)
  deepEqual(parseAddressPatterns(' '), [])
})
