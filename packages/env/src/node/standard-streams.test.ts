import { deepEqual } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'

test('on Windows, sockets close and output arrives although Node.js cannot open the standard streams', () => {
  const program = `
    const { NodeNet } = await import('${new URL('./net.ts', import.meta.url).href}')
    const { createServer } = await import('node:net')
    Object.defineProperty(process, 'platform', { value: 'win32' })
    for (const name of ['stdin', 'stdout', 'stderr'])
      Object.defineProperty(process, name, { configurable: true, get() { throw new Error('open EBADF') } })
    const net = new NodeNet()
    const server = createServer((peer) => peer.on('error', () => {}).end('late')).listen(0, '127.0.0.1', () => {
      const socket = net.connect({ host: '127.0.0.1', port: server.address().port })
      socket.events = { ...socket.events, connected: () => socket.destroy(), closed: () => {
        console.error('closed')
        process.stdin.on('data', (text) => { console.log(String(text)); process.exit(0) })
      } }
    })`
  const { status, stderr, stdout } = spawnSync(
    process.execPath,
    ['--input-type=module', '-e', program],
    {
      input: 'input',
      encoding: 'utf8',
      timeout: 60_000,
    },
  )
  deepEqual({ status, stdout, stderr }, { status: 0, stdout: 'input\n', stderr: 'closed\n' })
})
