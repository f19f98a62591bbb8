// Tests `apogee cluster start --proxy-port`.
import { deepEqual, equal, match, rejects } from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { framed, GrpcClient } from '@apogee/proxy/testing'
import { RocketMQ, type RocketMQOptions } from 'apogee'
import { ApogeeProcess, RawClient } from 'apogee/testing'
import { until } from '../harness/until.ts'
import { basePort } from './base-port.ts'
import {
  adminOf,
  bannerOf,
  clusterFolder,
  ownContexts,
  POLLING,
  seen,
  setEnvironment,
  WAIT_LIMIT_MS,
} from './cluster-folder.ts'
import { schemaProblems } from './json-schema.ts'

async function send(options: RocketMQOptions): Promise<string> {
  await using mq = new RocketMQ(options)
  const producer = await mq.producer({ group: 'shop' })
  return (await producer.send({ topic: 'orders', body: 'one' })).status
}

test('one port serves remoting and gRPC for a Raft group, and stays the same across restarts', async (t) => {
  const { run, status } = clusterFolder(t)
  const shape = ['--mode', 'raft', '--base-port', await basePort(), '--proxy-port', '0', '--detach']
  const address = String(bannerOf(await run(...shape))['proxy'])
  match(address, /^127\.0\.0\.1:[1-9]\d+$/)
  const items = await status()
  deepEqual(schemaProblems('cluster', { items }), [])
  deepEqual([seen(items).at(-1), items.at(-1)?.address], ['proxy PROXY running', address])
  const isServed = async (): Promise<boolean> =>
    (await send({ nameservers: address })) === 'SEND_OK'
  await until('the group accepts a message', WAIT_LIMIT_MS, isServed)
  using grpc = new GrpcClient(address)
  equal((await grpc.call('/grpc.health.v1.Health/Check', [framed(Buffer.alloc(0))])).status, '0')

  match((await run('start', '--proxy-address', 'mq.example')).text, /stop it first/)
  equal((await run('kill', 'proxy')).code, 0)
  equal((await run('start', 'proxy')).text, `proxy serves at ${address}\n`)
  match((await run('stop')).text, /^stopped: .*, proxy$/m)
  equal(bannerOf(await run(...shape))['proxy'], address)
  await until('the restarted group accepts a message', WAIT_LIMIT_MS, isServed)
})

test('a proxy that is added to a secured cluster requires credentials', async (t) => {
  ownContexts(t)
  const { dir, run } = clusterFolder(t)
  bannerOf(await run('--mode', 'single', '--base-port', await basePort(), '--secure', '--detach'))
  const nameservers = String(bannerOf(await run('--proxy-port', '0', '--detach'))['proxy'])
  equal(await send({ nameservers, credentials: adminOf(dir) }), 'SEND_OK')
  await rejects(send({ nameservers }), { code: 'RMQ_NO_PERMISSION' })
  equal(bannerOf(await run('--secure', '--detach'))['accessControl'], 'enforcing')
})

test('in a container, only the proxy listens on all interfaces, and it advertises the published port', async (t) => {
  setEnvironment(t, { APOGEE_CONTAINER: 'true' })
  const { dir, run, status } = clusterFolder(t)
  const base = Number(await basePort())
  const words = ['--mode', 'single', '--base-port', `${base}`, '--restart', '--dir', dir]
  const proxy = ['--proxy-port', `${base + 90}`, '--proxy-address', 'mq.example:18080']
  const command = new ApogeeProcess(['cluster', 'start', ...words, ...proxy])
  t.after(() => command.kill('SIGTERM'))
  equal((await command.event('boot_success'))['proxy'], 'mq.example:18080')
  equal((await command.event('no_access_control'))['part'], 'proxy')
  await using client = new RawClient()
  equal((await client.send(`127.0.0.1:${base + 20}`, 'orders', 'one')).code, 0)
  await rejects(client.send(`127.0.0.2:${base + 20}`, 'orders', 'two'))
  const isRouted = async (): Promise<boolean> =>
    (await client.masters(`127.0.0.2:${base + 90}`, 'orders')).join() === 'mq.example:18080'
  await until('the route names the proxy', WAIT_LIMIT_MS, isRouted)

  equal((await run('kill', 'proxy')).code, 0)
  await command.event('node_restarting')
  await until('the proxy has restarted', WAIT_LIMIT_MS, isRouted, { ...POLLING, failFast: false })
  command.kill('SIGTERM')
  equal(await command.ended, 0)
  equal(seen(await status()).at(-1), 'proxy PROXY stopped')
})

test('wrong proxy options are rejected before the directory is written', async (t) => {
  const { dir, run } = clusterFolder(t)
  const base = await basePort()
  const cases: [words: string[], text: RegExp][] = [
    [['--proxy-address', 'mq.example'], /requires --proxy-port.*\[CLUSTER_OPTION_INVALID\]/],
    [['--proxy-port', '0', '--proxy-address', 'http://mq'], /must be host or host:port/],
    [['--proxy-port', base], /another node's port \[CLUSTER_PORT_IN_USE\]/],
  ]
  for (const [words, text] of cases) {
    match((await run('--mode', 'single', '--base-port', base, ...words)).text, text)
  }
  equal(existsSync(dir), false)
})
