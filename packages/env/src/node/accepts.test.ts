import { equal } from 'node:assert/strict'
import { connect } from 'node:net'
import { test } from 'node:test'
import { discardSocket } from '../discard-socket.ts'
import { NodeClock } from './clock.ts'
import { NodeNet } from './net.ts'

test('the clock reports an accepted connection for a moment', async (t) => {
  const clock = new NodeClock()
  const now = t.mock.method(performance, 'now', () => 0)
  await new Promise<void>((resolve) => {
    const listener = new NodeNet().listen(
      { host: '127.0.0.1', port: 0 },
      (socket) => {
        discardSocket(socket)
        listener.close()
        resolve()
      },
      (_, port) => connect(port, '127.0.0.1').on('error', () => {}),
    )
  })
  equal(clock.isAccepting(), true)
  now.mock.mockImplementation(() => 10)
  equal(clock.isAccepting(), false)
})
