import { deepEqual, match } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { testFolder } from 'apogee/testing'
import { type Census, growth, takeCensus } from './heap-census.ts'

const TOLERANCE = { values: 5, slots: 0, matches: 0 }
const NODE_FIELDS = ['type', 'name', 'id', 'self_size', 'edge_count']
const VALUES = 20
const NO_FIELD = ''

/** Takes the census of a heap with one `Server`, whose `field` holds an array of objects with the IDs from `firstId`. */
function censusWith(t: TestContext, field: string, firstId: number, earlier?: Census): Census {
  const strings = ['', 'Server', 'Array', 'Object', field]
  const values = Array.from({ length: VALUES }, (_, i) => i)
  const nodes = [
    [1, 0, 1, 0, 1],
    [0, 1, 2, 0, 1],
    [0, 2, firstId, 0, VALUES],
    ...values.map((i) => [0, 3, firstId + 1 + i, 0, 0]),
  ]
  const toArray = field === NO_FIELD ? [0, 0, 2] : [1, 4, 2]
  const edges = [[0, 0, 1], toArray, ...values.map((i) => [0, i, 3 + i])]
  const meta = {
    node_fields: NODE_FIELDS,
    node_types: [['object', 'synthetic']],
    edge_types: [['element', 'property']],
  }
  const snapshot = {
    snapshot: { meta },
    nodes: nodes.flat(),
    edges: edges.flatMap(([type, name, target]) => [type, name, target! * NODE_FIELDS.length]),
    strings,
  }
  const file = join(testFolder(t), 'snapshot')
  writeFileSync(file, JSON.stringify(snapshot))
  return takeCensus(file, /gone/, [], earlier)
}

test('old objects that are reached through another field are not growth', (t) => {
  const before = censusWith(t, 'first', 100)
  deepEqual(growth(before, censusWith(t, 'second', 100, before), TOLERANCE), [])
})

test('old objects that no field held before are not growth', (t) => {
  const before = censusWith(t, NO_FIELD, 100)
  deepEqual(growth(before, censusWith(t, 'second', 100, before), TOLERANCE), [])
})

test('new objects are growth', (t) => {
  const before = censusWith(t, 'first', 100)
  const found = growth(before, censusWith(t, 'second', 200, before), TOLERANCE)
  match(found.join(), /^Server\.second: 21 more values/)
})
