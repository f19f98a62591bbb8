import { ok } from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Socket } from '../ports.ts'
import { NodeNet } from './net.ts'
import { ENDS_PER_TURN } from './paced-ends.ts'

const COUNT = 5 * ENDS_PER_TURN

test('sockets whose peers close at once are closed over several turns', async (t) => {
  let open = 0
  const accept = (socket: Socket): void => {
    open++
    socket.events = { data: () => {}, drained: () => {}, closed: () => open-- }
  }
  const listening = Promise.withResolvers<number>()
  const address = { host: '127.0.0.1', port: 0 }
  const listener = new NodeNet().listen(address, accept, (_, port) => listening.resolve(port))
  t.after(() => listener.close())
  const port = await listening.promise
  const clients = Array.from({ length: COUNT }, () => connect(port, address.host))
  await Promise.all(clients.map((client) => once(client, 'connect')))
  while (open < COUNT) await nextTurn(undefined, { signal: t.signal })

  for (const client of clients) client.destroy()
  while (open > 0) {
    const before = open
    await nextTurn(undefined, { signal: t.signal })
    ok(before - open <= 2 * ENDS_PER_TURN, `${before - open} sockets closed in one turn`)
  }
})
