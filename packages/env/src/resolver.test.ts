import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { errorField } from './failures.ts'
import { LOOKUP_TIMEOUT_MS } from './resolver.ts'
import { simEnv } from './sim/world.ts'

function resolving() {
  const { clock, net, network } = simEnv(1)
  network.setName('a.test', ['10.0.0.2', '10.0.0.3'])
  /** Returns the addresses or the error code, and the time that the lookup took. */
  const lookup = (host: string): [unknown, number] => {
    const startMs = clock.monotonicMs()
    let result: unknown
    net.lookup(host, (error, addresses) => {
      result = error === null ? addresses.join() : errorField(error, 'code')
    })
    clock.runUntil(() => result !== undefined)
    return [result, clock.monotonicMs() - startMs]
  }
  return { clock, net, network, lookup }
}

test('each lookup asks DNS, and an address resolves to itself', () => {
  const { lookup, network } = resolving()
  deepEqual(lookup('a.test'), ['10.0.0.2,10.0.0.3', 0])
  network.setName('a.test', ['10.0.0.4'])
  deepEqual(lookup('a.test'), ['10.0.0.4', 0])
  deepEqual(lookup('fd00::1'), ['fd00::1', 0])
  equal(network.dns.queries, 2)
})

test('an answer that comes after the timeout serves the next lookup', () => {
  const { clock, lookup, network } = resolving()
  network.delayLookups(LOOKUP_TIMEOUT_MS + 1_000)
  deepEqual(lookup('a.test'), ['ELOOKUPTIMEOUT', LOOKUP_TIMEOUT_MS])
  clock.runFor(2_000)
  deepEqual(lookup('a.test'), ['10.0.0.2,10.0.0.3', 250])
})

test('the last known addresses outlast a failure of DNS, but not the end of the name', () => {
  const { lookup, network } = resolving()
  lookup('a.test')
  network.failLookups(true)
  deepEqual([lookup('a.test')[0], lookup('b.test')[0]], ['10.0.0.2,10.0.0.3', 'EAI_AGAIN'])
  network.failLookups(false)
  network.setName('a.test', [])
  equal(lookup('a.test')[0], 'ENOTFOUND')
})

test('lookups of one name share a query, and queries and waiting names are bounded', () => {
  const { lookup, net, network } = resolving()
  network.delayLookups(5_000)
  for (let i = 0; i < 100; i++) net.lookup('a.test', () => {})
  equal(network.dns.queries, 1)
  for (let i = 1; i < 1_024; i++) net.lookup(`${i}.test`, () => {})
  equal(network.dns.queries, 2)
  equal(lookup('b.test')[0], 'EBUSY')
})
