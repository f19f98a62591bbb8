import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { NO_EVENTS } from '../discard-socket.ts'
import { NodeClock } from '../node/clock.ts'
import type { Socket } from '../ports.ts'
import { simEnv } from '../sim/world.ts'
import { watch } from '../testing/compliance/net.ts'
import { LocalNet } from './local-net.ts'
import { DELIVERIES_PER_TURN, LocalSocket } from './local-socket.ts'

test('a write that crosses the end of its reader closes the connection at once', () => {
  const world = simEnv(1)
  const { clock } = world
  const net = new LocalNet(world)
  const accepted: Socket[] = []
  let port = 0
  const accept = (socket: Socket): void => void accepted.push(socket)
  net.listen({ host: '127.0.0.1', port: 0 }, accept, (_, real) => {
    port = real
  })
  clock.runUntil(() => port !== 0)
  const client = watch(net.connect({ host: '127.0.0.1', port }))
  clock.runUntil(() => client.connected === 1)
  accepted[0]!.destroy()
  client.socket.write(Buffer.from('late'))
  clock.runFor(100)
  deepEqual(
    client.closed.map((error) => (error as Error & { code: string }).code),
    ['ECONNRESET'],
  )
})

test('an exchange within the process needs no turn, but cannot block the event loop', async () => {
  const endpoint = { address: '127.0.0.1', port: 1 }
  let deliveries = 0
  const echo = (): LocalSocket => {
    const socket = new LocalSocket(endpoint, endpoint, false, new NodeClock())
    const data = (bytes: Buffer): void => {
      if (++deliveries < 10 * DELIVERIES_PER_TURN) socket.write(bytes)
    }
    socket.events = { ...NO_EVENTS, data }
    return socket
  }
  const client = echo()
  client.join(echo())
  await nextTurn()
  client.write(Buffer.from('ping'))
  await nextTurn()
  equal(deliveries, 2 * (DELIVERIES_PER_TURN - 1))
  client.destroy()
})
