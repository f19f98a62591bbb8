import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { StoredProperties } from './stored-properties.ts'

const OPTIONS = { region: 'r', traceOn: true, clusterName: 'c' }
const SOURCES = [
  '',
  'a\x011',
  'b\x012\x02',
  'CLUSTER\x01x\x02c\x013',
  `d\x01${'4'.repeat(40)}`,
  'invalid',
]

function written(properties: StoredProperties, text: string): string {
  properties.write(Buffer.from(text), 0, text.length)
  properties.addUniqKey('key')
  return properties.bytes.toString('utf8', 0, properties.end)
}

test('stored properties do not depend on the previous message', () => {
  const reused = new StoredProperties(OPTIONS)
  for (const text of SOURCES.flatMap((first) => SOURCES.flatMap((second) => [first, second]))) {
    equal(written(reused, text), written(new StoredProperties(OPTIONS), text))
  }
})
