import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { nodeEnv } from '@apogee/env/node'
import { RequestCode } from '@apogee/protocol'
import {
  Code,
  decodeQueryRouteResponse,
  decodeSendMessageResponse,
  encodeQueryRouteRequest,
  encodeSendMessageRequest,
  MessageType,
} from '@apogee/proxy/proto'
import { GrpcClient, signedHeaders } from '@apogee/proxy/testing'
import { startCluster } from 'apogee'
import { ApogeeProcess, RawClient, runToEnd, startGrpcPort, testFolder } from 'apogee/testing'

const SERVERS = ['start', '--port', '0', '--namesrv-port', '0', '--set', 'grpcServerPort=0']
const TOPIC = { resourceNamespace: '', name: 'TBW102' }

/** Sends a message over gRPC. Returns the code of the answer. */
async function send(
  client: GrpcClient,
  topic: string,
  { body = 'over gRPC', delayMs = 0, headers = {} } = {},
): Promise<number | undefined> {
  const delivery = { messageType: MessageType.DELAY, deliveryTimestamp: Date.now() + delayMs }
  const message = {
    topic: { resourceNamespace: '', name: topic },
    userProperties: new Map([['colour', 'blue']]),
    systemProperties: {
      keys: ['key'],
      messageId: '01ABCDEF0123456789ABCDEF0123456789',
      bodyEncoding: 1,
      messageType: MessageType.NORMAL,
      bornHost: 'here',
      storeHost: '',
      queueId: 0,
      ...(delayMs === 0 ? {} : delivery),
    },
    body: Buffer.from(body),
  }
  const request = encodeSendMessageRequest({ messages: [message] })
  return (await client.ask('SendMessage', request, decodeSendMessageResponse, headers)).status?.code
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  await once(server, 'close')
  return port
}

async function createTopic(namesrvPort: number, name: string, type: string): Promise<void> {
  const args = ['topic', 'create', name, '--type', type, '-n', `127.0.0.1:${namesrvPort}`]
  const { code, text } = await runToEnd(args)
  equal(code, 0, text)
}

test('a broker serves gRPC clients with and without TLS, and stops with them', async (t) => {
  const store = join(testFolder(t), 'store')
  const server = await ApogeeProcess.serve(t, [...SERVERS, '--store', store])
  const { grpc, http } = server.ports
  for (const tls of [false, true]) {
    using client = new GrpcClient(`127.0.0.1:${grpc}`, tls)
    const route = encodeQueryRouteRequest({ topic: TOPIC, endpoints: { scheme: 1, addresses: [] } })
    const { status } = await client.ask('QueryRoute', route, decodeQueryRouteResponse)
    ok(status !== undefined && status.code >= Code.OK)
  }
  const metrics = await (await fetch(`http://127.0.0.1:${http}/metrics`)).text()
  match(metrics, /apogee_grpc_calls_total\{method="QueryRoute",status="OK"\} 2\n/)
  using _client = new GrpcClient(`127.0.0.1:${grpc}`)
  server.kill('SIGTERM')
  equal(await server.ended, 0)
})

test('a broker that accepts only TLS refuses plain gRPC clients, also the first one', async (t) => {
  const args = [...SERVERS, '--store', join(testFolder(t), 'store'), '--tls-mode', 'enforcing']
  const { ports } = await ApogeeProcess.serve(t, args)
  const ask = async (tls: boolean): Promise<number | undefined> => {
    using client = new GrpcClient(`127.0.0.1:${ports.grpc}`, tls)
    return await send(client, 'none')
  }
  await rejects(ask(false))
  equal(await ask(true), Code.TOPIC_NOT_FOUND)
  await rejects(ask(false))
})

test('the port has the limits of its broker, also those that change at runtime', async (t) => {
  const keys = ['timerMaxDelaySec=604800', 'maxMessageSize=2000', 'enableMixedMessageType=true']
  const sets = keys.flatMap((key) => ['--set', key])
  const args = [...SERVERS, ...sets, '--store', join(testFolder(t), 'store')]
  const { ports } = await ApogeeProcess.serve(t, args)
  await createTopic(ports.namesrv!, 'orders', 'mixed')
  using client = new GrpcClient(`127.0.0.1:${ports.grpc}`)
  const days = 86_400_000
  equal(await send(client, 'orders', { delayMs: 5 * days }), Code.OK)
  equal(await send(client, 'orders', { delayMs: 8 * days }), Code.ILLEGAL_DELIVERY_TIME)
  equal(await send(client, 'orders', { body: 'x'.repeat(2000) }), Code.OK)
  equal(await send(client, 'orders', { body: 'x'.repeat(2001) }), Code.MESSAGE_BODY_TOO_LARGE)

  const operator = new RawClient()
  const update = 'timerMaxDelaySec=864000\nconnectionsMax=16'
  const broker = `127.0.0.1:${ports.broker}`
  await operator.update(broker, RequestCode.UPDATE_BROKER_CONFIG, update)
  await operator.close()
  equal(await send(client, 'orders', { delayMs: 8 * days }), Code.OK)
  const others = Array.from({ length: 16 }, () => new GrpcClient(`127.0.0.1:${ports.grpc}`))
  const isServed = await Promise.all(
    others.map((other) => send(other, 'orders').then(Boolean, () => false)),
  )
  for (const other of others) other[Symbol.dispose]()
  equal(isServed.filter(Boolean).length, 15)
})

test('with grpcServerPort=-1 there is no port for gRPC clients', async (t) => {
  const store = join(testFolder(t), 'store')
  const off = [...SERVERS.slice(0, -1), 'grpcServerPort=-1']
  const server = await ApogeeProcess.serve(t, [...off, '--store', store])
  equal(server.ports.grpc, undefined)
})

test('a proxy serves the brokers of its NameServers, with the file of Apache', async (t) => {
  await using cluster = await startCluster({ topics: ['orders'], brokers: 2 })
  const file = join(testFolder(t), 'rmq-proxy.json')
  const config = { rocketMQClusterName: 'DefaultCluster', grpcServerPort: 0, maxMessageSize: 1000 }
  writeFileSync(file, JSON.stringify(config))
  const namesrvAddr = cluster.nameservers.join(';')
  const proxy = await ApogeeProcess.serve(t, ['proxy', '-n', namesrvAddr, '--pc', file])
  using client = new GrpcClient(`127.0.0.1:${proxy.ports.grpc}`)
  equal(await send(client, 'orders'), Code.OK)
  const [message] = await cluster.messages('orders')
  equal(message?.body.toString(), 'over gRPC')
  proxy.kill('SIGTERM')
  equal(await proxy.ended, 0)
})

test('the local mode listens at --port, with the file of the proxy and that of its broker', async (t) => {
  const namesrv = await ApogeeProcess.serve(t, ['namesrv', '--port', '0'])
  const folder = testFolder(t)
  const conf = join(folder, 'broker.conf')
  writeFileSync(conf, `listenPort=0\ntimerMaxDelaySec=604800\nmaxMessageSize=2000\n`)
  const file = join(folder, 'rmq-proxy.json')
  const limits = { maxMessageSize: 1000, grpcMaxInboundMessageSize: 5000 }
  writeFileSync(file, JSON.stringify({ ...limits, bindAddress: 'localhost', grpcServerPrt: 1 }))
  const port = await freePort()
  const sets = [`storePathRootDir=${join(folder, 'store')}`, 'userPropertyMaxNum=5']
  const args = ['--port', String(port), '-n', `127.0.0.1:${namesrv.ports.namesrv}`]
  const keys = sets.flatMap((key) => ['--set', key])
  const files = ['--pc', file, '--bc', conf]
  const proxy = await ApogeeProcess.serve(t, ['proxy', '--pm', 'local', ...files, ...args, ...keys])
  equal((await proxy.event('boot_success'))['grpc'], `localhost:${port}`)
  deepEqual(
    proxy.events('config_problem').map(({ key }) => key),
    ['grpcServerPrt'],
  )
  await createTopic(namesrv.ports.namesrv!, 'orders', 'delay')
  using client = new GrpcClient(`localhost:${port}`)
  const delayMs = 5 * 86_400_000
  equal(await send(client, 'orders', { delayMs }), Code.OK)
  const large = { delayMs, body: 'x'.repeat(1001) }
  equal(await send(client, 'orders', large), Code.MESSAGE_BODY_TOO_LARGE)
  await rejects(send(client, 'orders', { delayMs, body: 'x'.repeat(5000) }), /"status":"8"/)
})

test("mqproxy takes Apache's flags, and needs NameServers", async (t) => {
  const file = join(testFolder(t), 'rmq-proxy.json')
  writeFileSync(file, '{\n  "proxyMode": "cluster",\n  "grpcServerPrt": 1\n}')
  const conf = join(testFolder(t), 'broker.conf')
  writeFileSync(conf, '')
  const flags = ['-n', 'a:9876', '-pm', 'local', '-bc', conf, '-pc', file]
  const { code, text } = await runToEnd([...flags, '--print-config=json'], 'mqproxy.js')
  equal(code, 0)
  const printed = text.replace(/^.*: warning: grpcServerPrt=.*$/m, '')
  const values = JSON.parse(printed) as Record<string, { value: string; from: string }>
  deepEqual(values['proxyMode'], { value: 'local', from: '--proxy-mode' })
  deepEqual(values['brokerConfigPath'], { value: conf, from: '--broker-config-path' })
  const wrong = await runToEnd(['--proxyConfigPath', file, '--log-format', 'json'], 'mqproxy.js')
  equal(wrong.code, 3)
  const said = wrong.log.map(({ msg }) => String(msg)).join('\n')
  match(said, /rmq-proxy.json:3: warning: .*did you mean grpcServerPort/)
  match(said, /error: namesrvAddr=: must list the brokers' NameServers/)
})

test('a cluster inside a test serves gRPC clients when it is asked to', async () => {
  const config = { maxMessageSize: 2000 }
  await using cluster = await startCluster({ topics: ['orders'], grpc: true, config })
  using client = new GrpcClient(cluster.grpc!)
  equal(await send(client, 'orders'), Code.OK)
  equal(await send(client, 'orders', { body: 'x'.repeat(2001) }), Code.MESSAGE_BODY_TOO_LARGE)
  equal((await cluster.messages('orders')).length, 1)
  await using other = await startCluster()
  equal(other.grpc, null)
})

test('a cluster with users checks its gRPC clients', async () => {
  const users = { shop: { password: 'swordfish', sendsTo: ['orders'] } }
  await using cluster = await startCluster({ topics: ['orders', 'wages'], grpc: true, users })
  using client = new GrpcClient(cluster.grpc!)
  const headers = signedHeaders('shop', 'swordfish')
  equal(await send(client, 'orders'), Code.UNAUTHORIZED)
  equal(await send(client, 'orders', { headers }), Code.OK)
  equal(await send(client, 'wages', { headers }), Code.UNAUTHORIZED)
  deepEqual(await cluster.messages('wages'), [])
})

test('a taken port stops the start only when it was asked for', async () => {
  const env = nodeEnv()
  const warnings: unknown[] = []
  const log = { ...silentLogger, warn: (fields: object) => void warnings.push(fields) }
  const load = (): Promise<never> => Promise.reject(new Error('nobody connects'))
  const options = { host: '127.0.0.1', port: 0, isPortAsked: true }
  const first = await startGrpcPort(options, { env, log }, load)
  const port = first!.ports.grpc!
  await rejects(startGrpcPort({ ...options, port }, { env, log }, load), {
    code: 'GRPC_BIND_FAILED',
  })
  equal(await startGrpcPort({ ...options, port, isPortAsked: false }, { env, log }, load), null)
  deepEqual(warnings, [{ event: 'grpc_port_taken', port }])
  await first!.stop(0)
})
