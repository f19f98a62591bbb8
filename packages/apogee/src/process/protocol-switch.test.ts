import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { Socket } from '@apogee/env'
import { ManualClock } from '@apogee/env/testing'
import { ProtocolSwitch } from './protocol-switch.ts'

function start() {
  const clock = new ManualClock()
  const server = { accept: () => {} }
  const protocols = new ProtocolSwitch(clock, { grpc: server, remoting: server })
  const closed: number[] = []
  const open = (id: number): void =>
    protocols.accept({ destroy: () => void closed.push(id) } as unknown as Socket)
  return { clock, closed, open }
}

test('a connection that sends nothing stays open for 120 s', () => {
  const { clock, closed, open } = start()
  open(0)
  clock.advance(119_000)
  equal(closed.length, 0)
  clock.advance(2_000)
  deepEqual(closed, [0])
})

test('a flood of silent connections closes the oldest ones, not the new ones', () => {
  const { closed, open } = start()
  for (let id = 0; id < 16_002; id++) open(id)
  deepEqual(closed, [0, 1])
})
