import { deepEqual, equal, match, throws } from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect as connectRaw } from 'node:net'
import { duplexPair } from 'node:stream'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls, createServer } from 'node:tls'
import type { ConnectOptions, ListenOptions, TlsIdentity } from '../ports.ts'
import type { Harness } from '../testing/compliance/harness.ts'
import { type Server, serve, type Watched, watch } from '../testing/compliance/net.ts'
import { nodeEnv } from './mod.ts'
import { NodeNet } from './net.ts'

const pem = (name: string): string =>
  readFileSync(new URL(`./testdata/${name}.pem`, import.meta.url), 'utf8')
const identity = (name: string, more: Partial<TlsIdentity> = {}): TlsIdentity => ({
  key: pem(`${name}-key`),
  cert: pem(`${name}-cert`),
  ...more,
})
const trusting = (name: string): NonNullable<ConnectOptions['tls']> => ({ ca: pem(`${name}-cert`) })

const harness: Harness = {
  env: nodeEnv(),
  root: '/',
  async until(reached) {
    const endMs = performance.now() + 60_000
    while (!reached()) {
      if (performance.now() > endMs) throw new Error('waited for too long')
      await sleep(1)
    }
  },
  pass: (durationMs) => sleep(durationMs),
  dispose() {},
}

/** A listener that sends back what it gets. */
function echoing(options: Partial<ListenOptions>): Promise<Server> {
  return serve(harness, options, (watched) => {
    const {
      socket,
      socket: { events },
    } = watched
    socket.events = {
      ...events,
      data(bytes) {
        events.data(bytes)
        socket.write(bytes)
      },
    }
  })
}

function connect(server: Server, tls?: ConnectOptions['tls']): Watched {
  const options = { host: '127.0.0.1', port: server.port }
  return watch(harness.env.net.connect(tls === undefined ? options : { ...options, tls }))
}

async function closeAll(server: Server, ...clients: Watched[]): Promise<void> {
  for (const client of clients) client.socket.destroy()
  await harness.until(() => server.accepted.every((socket) => socket.closed.length === 1))
  server.listener.close()
}

const codeOf = (error: Error | null | undefined): unknown =>
  (error as (Error & { code?: string }) | null)?.code

test('one port serves TLS and plain text, told apart by the first byte', async () => {
  const server = await echoing({ tls: () => shared })
  const plain = connect(server)
  const secure = connect(server, trusting('server'))
  plain.socket.write(Buffer.from('plain'))
  secure.socket.write(Buffer.from('secret'))
  await harness.until(() => plain.text === 'plain' && secure.text === 'secret')
  equal(secure.connected, 1)
  deepEqual([plain.socket.encrypted, secure.socket.encrypted], [false, true])
  const byText = new Map(server.accepted.map((socket) => [socket.text, socket.socket.encrypted]))
  deepEqual([byText.get('plain'), byText.get('secret')], [false, true])
  secure.socket.write(Buffer.alloc(1_000_000))
  await harness.until(() => secure.bytes === 1_000_006)
  secure.socket.end()
  await harness.until(() => secure.closed.length === 1)
  deepEqual(secure.closed, [null])
  await closeAll(server, plain)
})
const shared = identity('server')

test('a name is connected to as its address is, with the same errors', async () => {
  const server = await echoing({ tls: () => shared })
  const toName = (tls?: ConnectOptions['tls']): Watched => {
    const options = { host: 'localhost', port: server.port }
    return watch(harness.env.net.connect(tls === undefined ? options : { ...options, tls }))
  }
  const plain = toName()
  const secure = toName(trusting('server'))
  plain.socket.write(Buffer.from('plain'))
  secure.socket.write(Buffer.from('secret'))
  await harness.until(() => plain.text === 'plain' && secure.text === 'secret')
  deepEqual([plain.socket.encrypted, secure.socket.encrypted], [false, true])
  deepEqual([plain.connected, secure.connected], [1, 1])
  equal(secure.socket.remotePort, server.port)
  const mistaken = toName(trusting('other'))
  await harness.until(() => mistaken.closed.length === 1)
  match(String(mistaken.closed[0]), /self-signed|unable to verify|certificate/)
  equal(mistaken.connected, 0)
  throws(() => toName({ ...trusting('server'), key: 'no key', cert: 'no certificate' }))
  const brief = toName()
  brief.socket.write(Buffer.from('last words'))
  brief.socket.end()
  await harness.until(() => server.accepted.some(({ text }) => text === 'last words'))
  await closeAll(server, plain, secure)
})

test('a new identity is used from the next connection on; open ones stay', async () => {
  let current = identity('server')
  const server = await echoing({ tls: () => current })
  const before = connect(server, trusting('server'))
  await harness.until(() => before.connected === 1)
  current = identity('other')
  const after = connect(server, trusting('other'))
  const mistaken = connect(server, trusting('server'))
  after.socket.write(Buffer.from('new'))
  before.socket.write(Buffer.from('old'))
  await harness.until(() => after.text === 'new' && before.text === 'old')
  await harness.until(() => mistaken.closed.length === 1)
  equal(codeOf(mistaken.closed[0]), 'DEPTH_ZERO_SELF_SIGNED_CERT')
  equal(mistaken.connected, 0)
  await closeAll(server, before, after)
})

test('a required client certificate must be there and be trusted', async () => {
  const wanted = identity('server', { ca: pem('client-cert'), requireClientCert: true })
  const server = await echoing({ tls: () => wanted })
  const own = (name: string) => ({ key: pem(`${name}-key`), cert: pem(`${name}-cert`) })
  const known = connect(server, { ...trusting('server'), ...own('client') })
  const stranger = connect(server, { ...trusting('server'), ...own('stranger') })
  const nobody = connect(server, trusting('server'))
  for (const client of [known, stranger, nobody]) client.socket.write(Buffer.from('hello'))
  await harness.until(() => known.text === 'hello')
  await harness.until(() => stranger.closed.length === 1 && nobody.closed.length === 1)
  deepEqual([stranger.text, nobody.text], ['', ''])
  await harness.until(() => server.accepted.filter((one) => one.closed.length === 1).length === 2)
  equal(server.accepted.filter((one) => one.text === 'hello').length, 1)
  await closeAll(server, known)
})

test('a handshake that stops is ended in time, and one of rubbish at once', async () => {
  const impatient = await echoing({ tls: () => shared, tlsHandshakeTimeoutMs: 100 })
  const silent = connectRaw(impatient.port, '127.0.0.1', () => silent.write(Buffer.from([0x16])))
  await harness.until(() => impatient.accepted[0]?.closed.length === 1)
  equal(codeOf(impatient.accepted[0]?.closed[0]), 'ERR_TLS_HANDSHAKE_TIMEOUT')
  const server = await echoing({ tls: () => shared })
  const rubbish = connectRaw(server.port, '127.0.0.1', () => rubbish.write(Buffer.alloc(100, 0x16)))
  rubbish.on('error', () => {})
  await harness.until(() => server.accepted[0]?.closed.length === 1)
  match(String(codeOf(server.accepted[0]?.closed[0])), /SSL/)
  const gone = connectRaw(server.port, '127.0.0.1', () => {
    gone.write(Buffer.from([0x16, 3, 1]), () => gone.resetAndDestroy())
  })
  await harness.until(() => server.accepted[1]?.closed.length === 1)
  for (const { bytes, closed } of [...impatient.accepted, ...server.accepted])
    deepEqual([bytes, closed.length], [0, 1])
  await closeAll(server)
  await closeAll(impatient)
})

test('a key that does not fit refuses its client and nobody else', async () => {
  const broken = { key: pem('other-key'), cert: pem('server-cert') }
  const server = await echoing({ tls: () => broken })
  const secure = connect(server, trusting('server'))
  await harness.until(() => secure.closed.length === 1)
  const plain = connect(server)
  plain.socket.write(Buffer.from('fine'))
  await harness.until(() => plain.text === 'fine')
  await closeAll(server, plain)
})

/** Returns the first bytes that a TLS client sends. */
async function clientHello(): Promise<Buffer> {
  const [socket, wire] = duplexPair()
  const client = connectTls({ socket })
  const [hello] = (await once(wire, 'data')) as [Buffer]
  client.on('error', () => {}).destroy()
  return hello
}

test('peers that stall in their handshakes keep nobody out, and the log names them', async () => {
  const warnings: object[] = []
  const net = new NodeNet({ tlsHandshakesMax: 8, log: { warn: (one) => void warnings.push(one) } })
  const limited = { ...harness, env: { ...harness.env, net } }
  const server = await serve(limited, { tls: () => shared })
  const hello = await clientHello()
  const stuck = []
  for (let i = 0; i < 30; i++) {
    const socket = connectRaw(server.port, '127.0.0.1').on('error', () => {})
    socket.write(hello.subarray(0, [1, 40, hello.length][i % 3]))
    await once(socket, i % 3 === 2 ? 'data' : 'connect')
    stuck.push(socket)
  }
  const client = connect(server, trusting('server'))
  await harness.until(() => client.connected === 1)
  deepEqual([server.accepted.flatMap(({ closed }) => closed), warnings], [[], []])
  for (const socket of stuck) socket.destroy()
  await closeAll(server, client)

  const impatient = await serve(limited, { tls: () => shared, tlsHandshakeTimeoutMs: 20 })
  for (const size of [1, hello.length]) {
    const socket = connectRaw(impatient.port, '127.0.0.1').on('error', () => {})
    socket.resume().write(hello.subarray(0, size))
    await once(socket, 'close')
  }
  deepEqual(warnings[0], { event: 'tls_handshake_timeout', address: '127.0.0.1', timeoutMs: 20 })
  await closeAll(impatient)
})

test('an IPv4 peer of an IPv6 listener has its IPv4 address', async () => {
  const server = await echoing({ host: '::' })
  const client = connect(server)
  await harness.until(() => server.accepted.length === 1)
  equal(server.accepted[0]?.socket.remoteAddress, '127.0.0.1')
  equal(server.accepted[0]?.socket.localAddress, '127.0.0.1')
  await closeAll(server, client)
})

test('a peer that never closes its side is let go after the linger time', async () => {
  const net = new NodeNet({ lingerMs: 50 })
  const server = await serve({ ...harness, env: { ...harness.env, net } })
  const peer = connectRaw({ host: '127.0.0.1', port: server.port, allowHalfOpen: true })
  await harness.until(() => server.accepted.length === 1)
  server.accepted[0]?.socket.end()
  await harness.until(() => server.accepted[0]?.closed.length === 1)
  peer.destroy()
  await closeAll(server)
})

test('a connect that gets no answer in time fails with ETIMEDOUT', async () => {
  // A listener that takes the connection but never speaks TLS.
  const server = await serve(harness)
  const options = { host: '127.0.0.1', port: server.port, timeoutMs: 50, tls: trusting('server') }
  const client = watch(harness.env.net.connect(options))
  await harness.until(() => client.closed.length === 1)
  deepEqual([codeOf(client.closed[0]), client.connected], ['ETIMEDOUT', 0])
  await closeAll(server)
})

test('a reset by the peer is told as ECONNRESET', async () => {
  const server = await serve(harness)
  const peer = connectRaw(server.port, '127.0.0.1')
  await harness.until(() => server.accepted.length === 1)
  peer.resetAndDestroy()
  await harness.until(() => server.accepted[0]?.closed.length === 1)
  equal(codeOf(server.accepted[0]?.closed[0]), 'ECONNRESET')
  await closeAll(server)
})

test('a client does not send its writes before the handshake is complete', async (t) => {
  for (const host of ['127.0.0.1', 'localhost']) {
    const server = await serve(harness, {})
    const client = watch(harness.env.net.connect({ host, port: server.port, tls: {} }))
    t.after(() => closeAll(server, client))
    await harness.until(() => (server.accepted[0]?.bytes ?? 0) > 0)
    client.socket.write(Buffer.from('secret'))
    client.socket.destroy()
    await harness.until(() => server.accepted[0]!.closed.length === 1)
    equal(server.accepted[0]!.text.includes('secret'), false)
  }
})

test('a write to an accepted socket waits until the client has chosen TLS or plain text', async (t) => {
  const server = await serve(harness, { tls: () => shared }, ({ socket }) => {
    socket.write(Buffer.from('greeting'))
    socket.end()
  })
  const clients = [connect(server), connect(server, trusting('server'))]
  t.after(() => closeAll(server, ...clients))
  clients[0]!.socket.write(Buffer.from('plain'))
  await harness.until(() => clients.every(({ closed }) => closed.length === 1))
  deepEqual(
    clients.map(({ text }) => text),
    ['greeting', 'greeting'],
  )
})

test('a client sends a host name as SNI, but no address, and applies its protocol options', async (t) => {
  const options = {
    key: pem('server-key'),
    cert: pem('server-cert'),
    maxVersion: 'TLSv1.2',
  } as const
  const server = createServer(options, (stream) => stream.end(String(stream.servername)))
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const answer = async (host: string, more: ConnectOptions['tls'] = {}): Promise<string> => {
    const client = watch(
      harness.env.net.connect({ host, port, tls: { ...trusting('server'), ...more } }),
    )
    await harness.until(() => client.closed.length === 1)
    return client.text || String(client.closed[0])
  }
  equal(await answer('localhost'), 'localhost')
  equal(await answer('127.0.0.1'), 'false')
  equal(await answer('localhost', { servername: '127.0.0.1' }), 'false')
  match(await answer('localhost', { servername: 'other.example' }), /altnames/)
  match(await answer('localhost', { servername: '::1' }), /altnames do not list the address ::1/)
  match(await answer('localhost', { minVersion: 'TLSv1.3' }), /protocol version/)
  equal(await answer('localhost', { secureProtocol: 'TLSv1_2_method' }), 'localhost')
  match(
    await answer('localhost', { checkServerIdentity: () => new Error('not pinned') }),
    /not pinned/,
  )
})
