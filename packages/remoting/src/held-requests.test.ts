import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { type HeldRequest, HeldRequests, HOLD_MS } from './held-requests.ts'

function holding(held: HeldRequests<HeldRequest>, ...sequences: number[]): typeof held {
  for (const sequence of sequences) held.hold({ sequence, sinceMs: sequence })
  return held
}

function sequencesOf(requests: HeldRequest[]): number[] {
  return requests.map(({ sequence }) => sequence)
}

test('requests that are held again return to their order of arrival', () => {
  const held = holding(new HeldRequests(), 4, 5, 2, 1, 3)
  equal(held.deadlineMs, 1 + HOLD_MS)
  deepEqual(sequencesOf(held.takeAll()), [1, 2, 3, 4, 5])
})

test('a request that cannot be sent blocks later ones until it expires', () => {
  const held = holding(new HeldRequests(), 1, 2, 3)
  const events: string[] = []
  const send = ({ sequence }: HeldRequest) => sequence !== 2 && events.push(`sent ${sequence}`) > 0
  const expired = ({ sequence }: HeldRequest) => events.push(`expired ${sequence}`)
  held.dispatch(1 + HOLD_MS, send, expired)
  deepEqual(events, ['sent 1'])
  held.dispatch(2 + HOLD_MS, send, expired)
  deepEqual(events, ['sent 1', 'expired 2', 'sent 3'])
  equal(held.length, 0)
})

test('a request can expire before an older one', () => {
  const held = holding(new HeldRequests(({ sequence }) => (sequence === 2 ? 10 : 20)), 1, 2, 3)
  deepEqual(sequencesOf(held.takeExpired(10)), [2])
  deepEqual(sequencesOf(held.takeExpired(20)), [1, 3])
})
