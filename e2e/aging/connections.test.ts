import { equal, ok } from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, renameSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { createSecureContext, connect as tlsConnect } from 'node:tls'
import { isFullRun } from '@apogee/base/testing'
import { sendRequest } from '@apogee/broker/testing'
import { CURRENT_VERSION, encodeFrame, LanguageCode, RequestCode } from '@apogee/protocol'
import { framed, GrpcClient, sampleRequests } from '@apogee/proxy/testing'
import type { ClientRequest } from '@apogee/remoting'
import { testFolder } from 'apogee/testing'
import { type ApogeeProcess, startApogeeProcess } from '../harness/apogee.ts'
import { until } from '../harness/until.ts'
import type { Census } from './heap-census.ts'
import { assertNoSurvivors, censusOf } from './survivors.ts'

const HOST = '127.0.0.1'
const WAIT_MS = 120_000
/** The numbers of connections of each kind that are open at once. A server checks more than 256 in turns. */
const FIRST_WAVE = 270
const WAVES = isFullRun() ? [100, 270, 200, 16, 270, 270, 200, 270, 270, 100] : [100, 16, 200]

const CLUSTER_INFO = frameOf({ code: RequestCode.GET_BROKER_CLUSTER_INFO })
const SEND = frameOf(sendRequest({}, 'x'))
const QUERY_ROUTE = framed(Buffer.concat(sampleRequests('orders', 'g').get('QueryRoute')!))
const secureContext = createSecureContext()

type Open = () => Promise<{ destroy(): unknown }>

function frameOf(request: ClientRequest): Buffer {
  const sender = { language: LanguageCode.JAVA, version: CURRENT_VERSION }
  return encodeFrame({ ...sender, ...request, flag: 0, opaque: 1, serializeType: 0 })
}

/** Opens a connection, and waits for the first bytes of the response. */
async function exchange(port: number, request: Buffer | string, isTls = false): Promise<Socket> {
  const socket = isTls
    ? tlsConnect({ host: HOST, port, secureContext, rejectUnauthorized: false })
    : connect(port, HOST)
  socket.write(request)
  await once(socket, 'data', { signal: AbortSignal.timeout(WAIT_MS) })
  return socket
}

/** Opens a connection that the server may reject. */
async function probe(port: number, bytes: Buffer = Buffer.alloc(0)): Promise<Socket> {
  const socket = connect(port, HOST).on('error', () => socket.destroy())
  await new Promise((resolve) => socket.write(bytes, resolve))
  return socket
}

async function grpc(port: number): ReturnType<Open> {
  const client = new GrpcClient(`${HOST}:${port}`)
  const path = '/apache.rocketmq.v2.MessagingService/QueryRoute'
  equal((await client.call(path, [QUERY_ROUTE], { 'x-mq-client-id': 'one' })).status, '0')
  return client.session
}

function kindsOfConnection(ports: Required<ApogeeProcess['ports']>): Open[] {
  const { broker, grpcSecond: proxy, ha, http, namesrv } = ports
  return [
    () => exchange(namesrv, CLUSTER_INFO),
    () => exchange(broker, SEND),
    () => exchange(broker, SEND, true),
    () => exchange(proxy, SEND),
    () => grpc(ports.grpc),
    () => probe(http, Buffer.from('GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n')),
    // An Apache slave reports its offset.
    () => probe(ha, Buffer.alloc(8)),
    // The start of a TLS handshake.
    () => probe(ports.grpc, Buffer.of(22, 3, 1)),
    ...[namesrv, broker, ha, http, proxy].map((port) => () => probe(port)),
  ]
}

async function wave(kinds: readonly Open[], size: number): Promise<void> {
  for (const open of kinds) {
    for (const connection of await Promise.all(Array.from({ length: size }, open))) {
      connection.destroy()
    }
  }
}

async function census(
  { ports, running }: ApogeeProcess,
  folder: string,
  earlier?: Census,
): Promise<Census> {
  const find = (): string | undefined => readdirSync(folder).find((one) => one.startsWith('Heap.'))
  process.kill(running.pid, 'SIGWINCH')
  await until('a heap snapshot', WAIT_MS, () => find() !== undefined)
  // The server responds when it has finished writing.
  const socket = await exchange(ports.namesrv!, CLUSTER_INFO)
  socket.destroy()
  const file = join(folder, 'snapshot')
  renameSync(join(folder, find()!), file)
  return censusOf(file, earlier)
}

test('a server releases the memory and descriptors of every kind of connection', async (t) => {
  const folder = testFolder(t)
  process.env['NODE_OPTIONS'] = '--heapsnapshot-signal=SIGWINCH'
  const ports = ['--port=0', '--namesrv-port=0', '--http-port=0']
  const proxy = ['--set=grpcServerPort=0', '--set=remotingListenPort=0']
  const server = await startApogeeProcess('start', [...ports, ...proxy], folder)
  t.after(() => server.running.kill())
  const kinds = kindsOfConnection(server.ports as Required<ApogeeProcess['ports']>)
  const descriptors = (): number => readdirSync(`/proc/${server.running.pid}/fd`).length
  // The store opens a few files, and the proxy connects to the broker.
  const descriptorsMax = descriptors() + 16
  const closed = (): Promise<number> =>
    until('closed descriptors', WAIT_MS, () => descriptors() <= descriptorsMax)

  for (const size of [1, FIRST_WAVE]) await wave(kinds, size)
  await closed()
  const before = await census(server, folder)
  ok(
    before.holdings.has('ConnectionLoop.connections'),
    'the census must know the classes of the server',
  )
  for (const size of WAVES) await wave(kinds, size)
  await closed()
  assertNoSurvivors(before, await census(server, folder, before))
})
