// A broker behind port mappings. TCP forwarders on loopback stand for the published ports of a container.
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import {
  Code,
  decodeQueryRouteResponse,
  decodeSendMessageResponse,
  encodeQueryRouteRequest,
  encodeSendMessageRequest,
  MessageType,
} from '@apogee/proxy/proto'
import { GREETING, GrpcClient } from '@apogee/proxy/testing'
import { ApogeeProcess, RawClient, runCli, runToEnd, testFolder } from 'apogee/testing'
import { freePorts } from '../harness/processes.ts'

const TOPIC = { resourceNamespace: '', name: 'orders' }
const UNVERIFIED = { rejectUnauthorized: false }
const HTTP2_SETTINGS = 4

interface Mapping {
  readonly port: number
  readonly address: string
  connections: number
}

async function mapPort(t: TestContext, to: () => number): Promise<Mapping> {
  const sockets = new Set<Socket>()
  const server = createServer((client) => {
    mapping.connections++
    const target = connect(to(), '127.0.0.1')
    for (const [one, other] of [
      [client, target],
      [target, client],
    ] as const) {
      sockets.add(one.on('error', () => other.destroy()))
      one.pipe(other)
    }
  }).listen(0, '127.0.0.1')
  t.after(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const mapping = { port, address: `127.0.0.1:${port}`, connections: 0 }
  return mapping
}

/** Asks for the route at a gRPC port, which must name that port, and sends a message there. */
async function sendByGrpc(port: number): Promise<void> {
  using client = new GrpcClient(`127.0.0.1:${port}`)
  const endpoints = { scheme: 1, addresses: [{ host: '127.0.0.1', port }] }
  const query = encodeQueryRouteRequest({ topic: TOPIC, endpoints })
  const route = await client.ask('QueryRoute', query, decodeQueryRouteResponse)
  deepEqual(route.messageQueues[0]?.broker?.endpoints?.addresses, endpoints.addresses)
  const systemProperties = {
    keys: [],
    messageId: '01ABCDEF0123456789ABCDEF0123456789',
    bodyEncoding: 1,
    messageType: MessageType.NORMAL,
    bornHost: 'here',
    storeHost: '',
    queueId: 0,
  }
  const body = Buffer.from('over gRPC')
  const message = { topic: TOPIC, userProperties: new Map(), systemProperties, body }
  const request = encodeSendMessageRequest({ messages: [message] })
  equal((await client.ask('SendMessage', request, decodeSendMessageResponse)).status?.code, Code.OK)
}

async function cli(nameserver: string, ...words: string[]): Promise<string> {
  const { code, err, out } = await runCli([...words, '-n', nameserver])
  equal(code, 0, `${out}${err}`)
  return out
}

function startWords(t: TestContext, ...keys: string[]): string[] {
  const sets = ['grpcServerPort=0', ...keys].flatMap((key) => ['--set', key])
  const store = join(testFolder(t), 'store')
  return ['start', '--port', '0', '--namesrv-port', '0', '--store', store, ...sets]
}

test('clients inside and outside get their own address, for remoting and for gRPC', async (t) => {
  const broker = await mapPort(t, () => ports.broker!)
  const words = startWords(t, 'externalListenPort=0', `externalAddress=${broker.address}`)
  const { ports }: ApogeeProcess = await ApogeeProcess.serve(t, words)
  const inside = `127.0.0.1:${ports.namesrv}`
  const { address: outside } = await mapPort(t, () => ports.namesrvExternal!)
  await cli(inside, 'topic', 'create', 'orders')
  await cli(inside, 'send', 'orders', 'from inside')
  await sendByGrpc(ports.grpc!)
  await sendByGrpc((await mapPort(t, () => ports.grpc!)).port)
  const proxy = await ApogeeProcess.serve(t, ['proxy', '-n', inside, '--port', '0'])
  await sendByGrpc((await mapPort(t, () => proxy.ports.grpc!)).port)
  equal(broker.connections, 0)

  await cli(outside, 'send', 'orders', 'from outside')
  equal(broker.connections, 1)
  const outerProxy = await ApogeeProcess.serve(t, ['proxy', '-n', outside, '--port', '0'])
  await sendByGrpc(outerProxy.ports.grpc!)
  ok(broker.connections > 1)
  match(
    await cli(inside, 'doctor'),
    /ok .* to clients outside \(externalAddress\), and is reachable there/,
  )
})

test('mqadmin tells a running broker its mapped port, one key at a time', async (t) => {
  const { ports } = await ApogeeProcess.serve(t, startWords(t))
  const nameserver = `127.0.0.1:${ports.namesrv}`
  const mapped = await mapPort(t, () => ports.broker!)
  await cli(nameserver, 'topic', 'create', 'orders')
  for (const [key, value] of [
    ['brokerIP1', 'localhost'],
    ['listenPort', String(mapped.port)],
  ] as const) {
    const words = ['updateBrokerConfig', '-b', `localhost:${ports.broker}`, '-k', key, '-v', value]
    const { code, text } = await runToEnd([...words, '--yes'], 'mqadmin.js')
    equal(code, 0, text)
  }
  await using client = new RawClient()
  deepEqual(await client.masters(nameserver, 'orders'), [`localhost:${mapped.port}`])
  // The gRPC port reaches its broker within the process, because a container may not reach its own published port.
  await sendByGrpc(ports.grpc!)
  equal(mapped.connections, 0)
  await cli(nameserver, 'send', 'orders', 'through the mapping')
  equal(mapped.connections, 1)
})

test('the external port of a NameServer has the TLS mode of the main port, and stops with it', async (t) => {
  const words = [
    'namesrv',
    '--port',
    '0',
    '--set',
    'externalListenPort=0',
    '--tls-mode',
    'enforcing',
  ]
  const server = await ApogeeProcess.serve(t, words)
  const address = `127.0.0.1:${server.ports.namesrvExternal}`
  await using plain = new RawClient()
  await rejects(plain.route(address, 'orders'), { code: 'REMOTING_CLOSED' })
  await using encrypted = new RawClient({ tls: UNVERIFIED })
  deepEqual(await encrypted.route(address, 'orders'), {})
  server.kill('SIGTERM')
  equal(await server.ended, 0)
})

test('one mapped port serves remoting and gRPC clients, at an address that is set while the broker runs', async (t) => {
  const server = await ApogeeProcess.serve(t, [...startWords(t), '--set', 'remotingListenPort=0'])
  const { ports } = server
  await cli(`127.0.0.1:${ports.namesrv}`, 'topic', 'create', 'orders')
  const mapped = await mapPort(t, () => ports.grpcSecond!)
  await using client = new RawClient()
  deepEqual(await client.masters(mapped.address, 'orders'), [`127.0.0.1:${ports.grpcSecond}`])
  const update = [
    'updateBrokerConfig',
    '-b',
    `localhost:${ports.broker}`,
    '-k',
    'remotingAccessAddr',
  ]
  const { code, text } = await runToEnd([...update, '-v', mapped.address], 'mqadmin.js')
  equal(code, 0, text)
  deepEqual(await client.masters(mapped.address, 'orders'), [mapped.address])
  await cli(mapped.address, 'send', 'orders', 'through one port')
  const consume = ['consume', 'orders', '--group', 'g', '--from', 'first', '--max', '1']
  match(await cli(mapped.address, ...consume), /through one port/)
  await sendByGrpc(mapped.port)
  server.kill('SIGTERM')
  equal(await server.ended, 0)
})

test("a proxy's one port has the TLS mode of the process, for both protocols", async (t) => {
  const { ports } = await ApogeeProcess.serve(t, startWords(t))
  const nameserver = `127.0.0.1:${ports.namesrv}`
  await cli(nameserver, 'topic', 'create', 'orders')
  const port = await freePorts(1)
  const words = ['proxy', '-n', nameserver, '--port', String(port), '--tls-mode', 'enforcing']
  await ApogeeProcess.serve(t, [...words, '--set', `remotingListenPort=${port}`])
  const address = `127.0.0.1:${port}`
  await using plain = new RawClient()
  await rejects(plain.send(address, 'orders', 'plain'), { code: 'REMOTING_CLOSED' })
  await using encrypted = new RawClient({ tls: UNVERIFIED })
  equal((await encrypted.send(address, 'orders', 'encrypted')).code, 0)
  const socket = connectTls({ host: '127.0.0.1', port, ALPNProtocols: ['h2'], ...UNVERIFIED })
  t.after(() => socket.destroy())
  socket.write(GREETING)
  const [settings] = (await once(socket, 'data')) as [Buffer]
  equal(settings[3], HTTP2_SETTINGS)
})

test('a broker does not start when its remotingListenPort is in use', async (t) => {
  const taken = await mapPort(t, () => 0)
  const { code, text } = await runToEnd([
    ...startWords(t),
    '--set',
    `remotingListenPort=${taken.port}`,
  ])
  ok(code !== 0)
  match(text, /set remotingListenPort to another port/)
})
