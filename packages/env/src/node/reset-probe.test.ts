import { deepEqual } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { connect } from 'node:net'
import { test } from 'node:test'
import { nodeEnv } from './mod.ts'

test('a connection that was reset before it was accepted is not passed on', async (t) => {
  const addresses: string[] = []
  const accepted = Promise.withResolvers<void>()
  const listening = Promise.withResolvers<number>()
  const listener = nodeEnv().net.listen(
    { host: '127.0.0.1', port: 0 },
    (socket) => {
      addresses.push(socket.remoteAddress)
      socket.destroy()
      accepted.resolve()
    },
    (_error, port) => listening.resolve(port),
  )
  t.after(() => listener.close())
  const port = await listening.promise
  // This process is blocked meanwhile, so it cannot accept the connection in time.
  const probe = `const s = net.connect(${port}, '127.0.0.1', () => s.resetAndDestroy())`
  execFileSync(process.execPath, ['-e', probe])
  const marker = connect(port, '127.0.0.1').on('error', () => marker.destroy())
  t.after(() => marker.destroy())
  await accepted.promise
  deepEqual(addresses, ['127.0.0.1'])
})
