// The gRPC port with gRPC's own client: what every client of RocketMQ 5 needs of HTTP/2, whatever it calls.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { isMalformed } from '@apogee/base'
import {
  Code,
  decodeSendMessageResponse,
  encodeReceiveMessageRequest,
  encodeSendMessageRequest,
} from '@apogee/proxy/proto'
import {
  type GrpcJs,
  type GrpcJsClient,
  loadGrpcJs,
  type ServiceError,
} from '../grpc-js/load-grpc-js.ts'
import { type ApogeeProcess, startApogeeProcess } from '../harness/apogee.ts'
import { freePorts, temporaryFolder } from '../harness/processes.ts'
import { createTopic, waitForRoute } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'

const TOPIC = 'GrpcTransport'
const READY = 2
/** The number of gzip among the compression algorithms of gRPC. */
const GZIP = 2
const UNAVAILABLE = 14
const DEADLINE_EXCEEDED = 4
const WAIT_MS = 60_000

const dir = temporaryFolder('grpc-transport')
let grpcJs: GrpcJs
let server: ApogeeProcess
let port = 0
let args: string[]

before(async () => {
  grpcJs = await loadGrpcJs()
  port = await freePorts(6)
  const ports = ['--port', String(port + 2), '--namesrv-port', String(port + 4)]
  const own = ['--store', join(dir, 'store'), '--set', `grpcServerPort=${port + 5}`]
  // By default, a broker refuses sends that wait 2 s for their turn, or while a write takes 1 s. A busy machine is slower.
  const queueWait = ['--set', `waitTimeMillsInSendQueue=${WAIT_MS}`]
  const diskWait = ['--set', `osPageCacheBusyTimeOutMills=${WAIT_MS}`]
  args = [...ports, '--http-port', '0', ...own, ...queueWait, ...diskWait]
  server = await startApogeeProcess('start', args, dir)
  await createTopic(`127.0.0.1:${port + 2}`, TOPIC, 4)
  await waitForRoute(`127.0.0.1:${port + 4}`, TOPIC)
})

after(async () => {
  await server.running.stop()
})

function connect(
  options: { tls?: boolean; pingMs?: number; compression?: number } = {},
): GrpcJsClient {
  const { credentials } = grpcJs
  const trusting = { rejectUnauthorized: false, checkServerIdentity: () => undefined }
  const secret =
    options.tls === true
      ? credentials.createSsl(null, null, null, trusting)
      : credentials.createInsecure()
  return new grpcJs.Client(`localhost:${port + 5}`, secret, {
    'grpc.max_send_message_length': -1,
    ...(options.pingMs === undefined ? {} : { 'grpc.keepalive_time_ms': options.pingMs }),
    'grpc.keepalive_permit_without_calls': 1,
    'grpc.default_compression_algorithm': options.compression ?? 0,
  })
}

function call(
  client: GrpcJsClient,
  method: string,
  request: readonly Uint8Array[],
  deadlineMs = WAIT_MS,
): Promise<Buffer> {
  const metadata = new grpcJs.Metadata()
  metadata.set('x-mq-client-id', 'transport@1')
  metadata.set('x-mq-language', 'NODE_JS')
  const same = (bytes: Buffer): Buffer => bytes
  const path = `/apache.rocketmq.v2.MessagingService/${method}`
  return new Promise((resolve, reject) => {
    const options = { deadline: Date.now() + deadlineMs }
    client.makeUnaryRequest(
      path,
      same,
      same,
      Buffer.concat(request),
      metadata,
      options,
      (error, answer) => {
        if (error === null) resolve(answer)
        else reject(error)
      },
    )
  })
}

async function send(client: GrpcJsClient, body: Buffer): Promise<number | undefined> {
  const system = { keys: [], messageId: `id-${body.length}`, bodyEncoding: 1, messageType: 1 }
  const systemProperties = { ...system, bornHost: 'here', storeHost: '', queueId: 0 }
  const topic = { resourceNamespace: '', name: TOPIC }
  const message = { topic, userProperties: new Map(), systemProperties, body }
  const answer = decodeSendMessageResponse(
    await call(client, 'SendMessage', encodeSendMessageRequest({ messages: [message] })),
  )
  return isMalformed(answer) ? undefined : answer.status?.code
}

describe('the gRPC port with grpc-js', () => {
  for (const tls of [false, true]) {
    test(`many calls and large ones, ${tls ? 'with' : 'without'} TLS`, async () => {
      const client = connect({ tls })
      const sizes = Array.from({ length: 300 }, (_, index) => 1 + index * 100)
      const codes = await Promise.all(
        [...sizes, 4 << 20, 4 << 20].map((size) => send(client, Buffer.alloc(size, 'x'))),
      )
      deepEqual(new Set(codes), new Set([Code.OK]))
      client.close()
    })
  }

  test('a client can compress its requests', async () => {
    const client = connect({ compression: GZIP })
    for (const size of [1, 100_000, 4 << 20]) {
      equal(await send(client, Buffer.alloc(size, 'x')), Code.OK)
    }
    client.close()
  })

  test('a client that pings while it has nothing to do stays connected', async () => {
    const client = connect({ pingMs: 300 })
    equal(await send(client, Buffer.from('first')), Code.OK)
    await sleep(2000)
    equal(client.getChannel().getConnectivityState(false), READY)
    client.close()
  })

  test('a client that does not wait for the end of its call can go on', async () => {
    const client = connect()
    const topic = { resourceNamespace: '', name: 'none' }
    const messageQueue = { topic, id: -1, permission: 4, acceptMessageTypes: [] }
    const group = { resourceNamespace: '', name: 'group' }
    const request = {
      group,
      messageQueue,
      batchSize: 1,
      autoRenew: true,
      longPollingTimeout: 20_000,
    }
    const path = 'ReceiveMessage'
    const ended = await call(client, path, encodeReceiveMessageRequest(request), 1).catch(
      (error: ServiceError) => error,
    )
    ok(!Buffer.isBuffer(ended))
    equal(ended.code, DEADLINE_EXCEEDED)
    equal(await send(client, Buffer.from('next')), Code.OK)
    client.close()
  })

  test('a restart of the server costs a client only the calls of that time', async () => {
    const client = connect()
    equal(await send(client, Buffer.from('before')), Code.OK)
    const stopped = server.running.stop()
    const lost = await send(client, Buffer.from('while it stops')).catch(
      (error: ServiceError) => error.code,
    )
    ok(lost === Code.OK || lost === UNAVAILABLE, String(lost))
    await stopped
    server = await startApogeeProcess('start', args, dir)
    await waitForRoute(`127.0.0.1:${port + 4}`, TOPIC)
    const isReady = (): boolean => client.getChannel().getConnectivityState(true) === READY
    await until('the client has reconnected', WAIT_MS, isReady)
    equal(await send(client, Buffer.from('after')), Code.OK)
    client.close()
  })
})
