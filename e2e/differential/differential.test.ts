// Runs every program against Apache RocketMQ, earlier releases and the checkout. The differences must be exactly those
// of differences.ts.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { endAllProcesses } from '../harness/processes.ts'
import { isSelected, type Observations } from '../programs/driver.ts'
import { FIXED_SERVERS, listedDifferences, observedDifferences, type Server } from './compare.ts'
import { DIFFERENCES } from './differences.ts'
import { CASES, type Case, resultsOn } from './results.ts'

const SERVERS = [...FIXED_SERVERS, 'checkout'] as const
const cases = CASES.filter(({ title }) => isSelected(title))
const results = new Map<Server, Map<Case, Observations>>()

before(async () => {
  ok(cases.length > 0, 'APOGEE_CASE selects no program')
  for (const server of SERVERS) results.set(server, await resultsOn(server, cases))
})
after(endAllProcesses)

test('every listed difference belongs to a program, and is listed once', () => {
  const keys = DIFFERENCES.flatMap(({ observed }) => Object.keys(observed))
  const used = CASES.flatMap(({ title }) => Object.keys(listedDifferences(title, DIFFERENCES)))
  deepEqual(keys.toSorted(), used.toSorted())
})

for (const one of cases) {
  test(one.title, () => {
    const entries = SERVERS.map((server) => [server, results.get(server)!.get(one)!] as const)
    for (const [server, { error }] of entries) ok(error === undefined, `on ${server}: ${error}`)
    const seen = Object.fromEntries(entries) as Record<Server, Observations>
    ok(Object.keys(seen.checkout).length > 0, 'the program observed nothing')
    equal(seen.checkout['timeout'], undefined)
    deepEqual(observedDifferences(one.title, seen), listedDifferences(one.title, DIFFERENCES))
  })
}
