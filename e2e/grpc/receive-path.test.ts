// Consumers of unmodified SDKs in front of two masters and two proxies.

import { deepEqual, equal, ok } from 'node:assert/strict'
import { connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { deflateSync } from 'node:zlib'
import { assertBound } from '@apogee/base/testing'
import { MessageSysFlag } from '@apogee/protocol'
import { apogeeCommand, startApogeeProcess } from '../harness/apogee.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import { bodies, bodiesOf } from '../harness/expect.ts'
import { startNamesrv } from '../harness/name-server.ts'
import { freePorts, temporaryFolder } from '../harness/processes.ts'
import { codes, RawClient } from '../harness/raw-client.ts'
import { Server, type ServerProcess } from '../harness/server.ts'
import { chosenTarget } from '../harness/target.ts'
import { createRetryGroup, createTypedTopic, type GroupOptions, type TopicType } from './admin.ts'
import { awaitStored } from './scenario.ts'
import { Sdk } from './sdks.ts'
import { grpcConf } from './servers.ts'

const LIMIT = { timeout: 120_000 }
const MIB = 1024 * 1024
const HIDDEN_MS = 30_000
/** The proxies take a silent client for gone after this time, and the slow listener needs longer. */
const EXPIRED_MS = 8_000
const WORK_MS = 15_000
/** The programs wait for 5 s in each call of a simple consumer. */
const PROMPT_MS = 4_000

const dir = temporaryFolder('grpc-receive-path')
const servers: ServerProcess[] = []
const masters: string[] = []
const proxies: Server[] = []
let namesrvAddr: string
/** The gRPC port of the first master. */
let brokerEndpoints: string
let node: Sdk
let python: Sdk

async function startMaster(brokerName: string, grpcServerPort: number): Promise<void> {
  const conf = { ...grpcConf, grpcServerPort, enableGrpcNamespace: true }
  const place = { dir: join(dir, brokerName), brokerName, brokerId: 0, namesrvAddr, conf }
  const master = await BrokerNode.place({ ...place, kind: 'apogee', role: 'ASYNC_MASTER' })
  servers.push(master)
  await master.start()
  masters.push(master.address)
}

async function startProxy(name: string): Promise<void> {
  const port = await freePorts(2)
  const keys = [
    '--set',
    `grpcClientExpiredMillis=${EXPIRED_MS}`,
    '--set',
    'enableGrpcNamespace=true',
  ]
  const args = ['-n', namesrvAddr, '--port', String(port), ...keys]
  const start = async () => (await startApogeeProcess('proxy', args, join(dir, name))).running
  const proxy = new Server(name, port, start)
  servers.push(proxy)
  proxies.push(proxy)
  await proxy.start()
}

async function startAll(): Promise<void> {
  const namesrv = await startNamesrv('apogee', join(dir, 'namesrv'))
  servers.push(namesrv)
  namesrvAddr = namesrv.address
  const port = await freePorts(1)
  brokerEndpoints = `127.0.0.1:${port}`
  await Promise.all([
    startMaster('a', port),
    startMaster('b', -1),
    startProxy('p'),
    startProxy('q'),
  ])
  node = await Sdk.start('nodejs', brokerEndpoints, dir)
  python = await Sdk.start('python', proxies[0]!.address, dir)
}

async function endAll(): Promise<void> {
  await Promise.all([node.kill(), python.kill()])
  await Promise.all(servers.map((server) => server.kill()))
}

/** Creates a topic and a group of the same name on both masters, and waits until the route has both. */
async function create(
  name: string,
  group: GroupOptions = {},
  type: TopicType = 'NORMAL',
): Promise<void> {
  for (const master of masters) {
    await createTypedTopic(master, name, { queues: 1, type })
    await createRetryGroup(master, name, { policy: 'EXPONENTIAL', ...group })
  }
  const client = await RawClient.connect(namesrvAddr)
  const route = async () => String((await client.request(codes.routeByTopic, { topic: name })).body)
  while ((await route()).split('readQueueNums').length <= masters.length) await sleep(50)
  client.close()
}

/** Counts the messages of a topic at both masters. */
async function stored(topic: string): Promise<number> {
  let count = 0
  for (const master of masters) {
    const client = await RawClient.connect(master)
    count += Math.max(0, await client.maxOffset(topic, 0))
    client.close()
  }
  return count
}

async function noLimit(): Promise<void> {
  await Promise.all([create('steps', { retries: -1, isOrdered: true }, 'FIFO'), create('jobs')])
  const words = ['group', 'create', 'jobs', '--retryMaxTimes', '-1', '-n', namesrvAddr]
  await apogeeCommand(words)
  await node.consume('push', 'steps', 'steps', { fail: 20 })
  await node.send('steps', { count: 2, groups: 'one' })
  const steps = await node.awaitDeliveries('steps', 42)
  deepEqual([steps[20]!.body, steps[21]!.body, steps.length], ['message-0', 'message-1', 42])
  await node.consume('simple', 'jobs', 'jobs')
  await node.send('jobs')
  for (let attempt = 1; attempt <= 20; attempt++) {
    const [message] = await node.receive('jobs', HIDDEN_MS)
    equal(message!.attempt, attempt)
    await node.hide('jobs', message!.messageId, 0)
  }
}

async function tags(): Promise<void> {
  await create('colors')
  await node.consume('simple', 'colors', 'colors', { name: 'red', expression: 'red' })
  await node.send('colors', { count: 10, tags: 'red' })
  const failed: string[] = []
  while (failed.length < 10) {
    failed.push(...(await node.receive('red', HIDDEN_MS)).map(({ messageId }) => messageId))
  }
  await node.consume('push', 'colors', 'colors', { name: 'blue', expression: 'blue' })
  await node.awaitMessages('blue', await node.send('colors', { count: 2, tags: 'blue' }))
  for (const id of failed) await node.hide('red', id, 0)
  while ((await stored('%RETRY%colors+colors')) < 10) await sleep(50)
  const again: string[] = []
  while (again.length < 10) again.push(...bodiesOf(await node.receive('red', HIDDEN_MS)))
  deepEqual(again.toSorted(), bodies('message', 10))
  equal(node.deliveries('blue').length, 2)
}

async function twoMasters(): Promise<void> {
  await create('singles')
  await python.consume('simple', 'singles', 'singles')
  for (const [index, master] of [0, 0, 0, 1, 1, 1].entries()) {
    await store(masters[master]!, 'singles', Buffer.from(`m${index}`))
    const startMs = Date.now()
    const received = await python.receive('singles', HIDDEN_MS)
    assertBound(Date.now() - startMs < PROMPT_MS, `m${index} took ${Date.now() - startMs} ms`)
    deepEqual(bodiesOf(received), [`m${index}`])
    await python.acknowledge('singles', received[0]!.messageId)
  }
}

async function moved(t: TestContext): Promise<void> {
  await create('slow')
  const balancer = await startBalancer(proxies[0]!.address)
  t.after(() => balancer.close())
  await node.consume('push', 'slow', 'slow', { endpoints: balancer.address, workMs: WORK_MS })
  await node.awaitMessages('slow', await node.send('slow'))
  balancer.moveTo(proxies[1]!.address)
  // The absence of a second delivery shows only after the listener has ended.
  await sleep(WORK_MS + 1_000)
  const sent = await node.send('slow', { prefix: 'later' })
  deepEqual(bodiesOf(await node.awaitMessages('slow', sent)), ['message-0', 'later-0'])
}

async function namespaces(): Promise<void> {
  await Promise.all([create('live%orders'), create('test%orders')])
  const endpoints = proxies[1]!.address
  await node.consume('push', 'orders', 'orders', { name: 'live', namespace: 'live', fail: 1 })
  await node.consume('push', 'orders', 'orders', { name: 'test', namespace: 'test', endpoints })
  await node.send('orders', { namespace: 'live', prefix: 'live', count: 4, endpoints })
  const sent = await node.send('orders', { namespace: 'test', prefix: 'test', count: 4 })
  const live = await node.awaitDeliveries('live', 8)
  deepEqual([...new Set(bodiesOf(live))].sort(), bodies('live', 4))
  deepEqual(bodiesOf(await node.awaitMessages('test', sent)).sort(), bodies('test', 4))
  ok(live.every(({ topic }) => topic === 'orders'))
  equal(await stored('live%orders'), 4)
}

async function largeBodies(): Promise<void> {
  await create('large')
  const filled = (text: string, size: number) => deflateSync(text.padEnd(size, '.'))
  const packed = [
    filled('a', 3 * MIB),
    Buffer.from('damaged'),
    filled('b', 5 * MIB),
    filled('c', 3 * MIB),
  ]
  for (const body of packed) await store(masters[0]!, 'large', body, MessageSysFlag.COMPRESSED)
  await node.consume('simple', 'large', 'large')
  deepEqual(
    (await node.receive('large', HIDDEN_MS)).map(({ body, size }) => [body, size / MIB]),
    [
      ['a', 3],
      ['b', 5],
      ['c', 3],
    ],
  )
  await awaitStored(masters[0]!, '%DLQ%large', 1)
}

const options = { skip: chosenTarget() !== 'apogee', concurrency: true }

describe('consumers in front of two masters', options, () => {
  before(startAll)
  after(endAll)
  test(
    'with retryMaxTimes -1, ordered and simple consumers get their messages again and again',
    LIMIT,
    noLimit,
  )
  test('failed messages come again to the member with their tag', LIMIT, tags)
  test(
    'a simple consumer of Python gets each message at once, from either master',
    LIMIT,
    twoMasters,
  )
  test(
    'a slow message comes once, although a balancer moves its consumer to another proxy',
    LIMIT,
    moved,
  )
  test('namespaces keep their messages apart, at a broker and at a proxy', LIMIT, namespaces)
  test('large and damaged bodies do not fail the receive of their neighbours', LIMIT, largeBodies)
})

/** Stores a message at one master, by the remoting protocol. */
async function store(master: string, topic: string, body: Buffer, sysFlag = 0): Promise<void> {
  const client = await RawClient.connect(master)
  const fields = {
    a: 'producers',
    b: topic,
    c: 'TBW102',
    d: 4,
    e: 0,
    f: sysFlag,
    g: Date.now(),
    h: 0,
  }
  const answer = await client.request(codes.sendMessageV2, fields, body)
  client.close()
  equal(answer.code, 0, answer.remark ?? '')
}

/** Starts a TCP balancer with one target. `moveTo` cuts all connections, and sends the next ones to another target. */
async function startBalancer(first: string) {
  let target = first
  const sockets = new Set<Socket>()
  const pump = (from: Socket, to: Socket): void => {
    sockets.add(from)
    from.on('error', () => to.destroy()).on('close', () => to.destroy())
    from.pipe(to)
  }
  const server = createServer({ noDelay: true }, (client) => {
    const proxy = connect({ host: '127.0.0.1', port: Number(target.split(':')[1]), noDelay: true })
    pump(client, proxy)
    pump(proxy, client)
  })
  const port = await freePorts(1)
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  const moveTo = (next: string): void => {
    target = next
    for (const socket of sockets) socket.destroy()
    sockets.clear()
  }
  const close = (): void => {
    moveTo(target)
    server.close()
  }
  return { address: `127.0.0.1:${port}`, moveTo, close }
}
