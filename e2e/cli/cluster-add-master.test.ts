// Tests `apogee cluster add-master`.
import { deepEqual, equal, match } from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { connectAdmin, RocketMQ } from 'apogee'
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
  WAIT_LIMIT_MS,
} from './cluster-folder.ts'

test('existing clients and users reach a master that is added to a supervised cluster', async (t) => {
  ownContexts(t)
  const { dir, run, status } = clusterFolder(t)
  const shape = ['--mode', 'single', '--base-port', await basePort(), '--secure', '--restart']
  const settings = [
    '--set',
    'autoCreateTopicEnable=false',
    '--set',
    'autoCreateSubscriptionGroup=false',
  ]
  const command = new ApogeeProcess(['cluster', 'start', ...shape, ...settings, '--dir', dir])
  t.after(() => command.kill('SIGKILL'))
  const nameservers = String((await command.event('boot_success'))['namesrv'])
  await using admin = await connectAdmin({ nameservers, credentials: adminOf(dir) })
  await admin.topics.create('orders', { queues: 1 })
  await admin.groups.create('billing')
  const credentials = { accessKey: 'shop', secretKey: 'the password of the shop' }
  await admin.users.create('shop', { password: credentials.secretKey })
  await admin.access.grant('shop', {
    sendsTo: ['orders'],
    reads: [{ topic: 'orders', group: 'billing' }],
  })
  await using mq = new RocketMQ({ nameservers, credentials, pollNameServerIntervalMs: 1000 })
  const producer = await mq.producer({ group: 'shop' })
  const consumer = await mq.consumer({ group: 'billing', subscriptions: { orders: '*' } })
  const received = new Set<string>()
  const consuming = consumer.run(({ body }) => void received.add(String(body)))
  await producer.send({ topic: 'orders', body: 'before' })

  match(
    (await run('add-master')).text,
    /remaps the keys of ordered messages.*\[CLI_NOT_CONFIRMED\]/,
  )
  equal(existsSync(join(dir, 'broker-b')), false)
  const added = await run('add-master', '--yes')
  match(added.text, /^Added broker-b at .*\nTopics copied: 1\. Groups copied: 1\.$/m)
  let body = ''
  const isUsed = async (): Promise<boolean> => {
    body += '.'
    return (await producer.send({ topic: 'orders', body })).queue.brokerName === 'broker-b'
  }
  await until('the producer uses the new master', WAIT_LIMIT_MS, isUsed, POLLING)
  await until('the consumer has its message', WAIT_LIMIT_MS, () => received.has(body), POLLING)
  await mq.close()
  await consuming
  match((await run('add-master', 'broker-b')).text, /already a master/)

  equal((await run('kill', 'broker-b')).code, 0)
  equal((await command.event('node_restarting'))['node'], 'broker-b')
  command.kill('SIGTERM')
  equal(await command.ended, 0)
  deepEqual(new Set((await status()).map(({ state }) => state)), new Set(['stopped']))
})

test('an interrupted addition of a Raft group to a stopped cluster is finished by a repetition', async (t) => {
  const { dir, run, status } = clusterFolder(t)
  const shape = ['--mode', 'raft', '--witness', '--masters', '1', '--base-port', await basePort()]
  const nameservers = String(bannerOf(await run(...shape, '--detach'))['namesrv'])
  await using admin = await connectAdmin({ nameservers })
  const create = async (): Promise<boolean> =>
    (await admin.topics.create('orders')).results.length > 0
  await until('the topic is created', WAIT_LIMIT_MS, create)
  equal((await run('stop')).code, 0)

  const first = new ApogeeProcess(['cluster', 'add-master', '--yes', '--dir', dir])
  t.after(() => first.kill('SIGKILL'))
  const hasBegun = (): boolean => existsSync(join(dir, 'broker-b', 'broker.conf'))
  await until('the files are written', WAIT_LIMIT_MS, hasBegun, { pollMs: 5 })
  first.kill('SIGINT')
  equal(await first.ended, 130)
  match((await run('add-master', 'other', '--yes')).text, /\[CLUSTER_MASTER_INCOMPLETE\]/)
  const { text } = await run('add-master', '--yes')
  match(
    text,
    /^Added broker-b\/n0 .*broker-b\/n2 .*\nTopics copied: 1\..*\nThe cluster is stopped/m,
  )
  deepEqual(new Set((await status()).map(({ state }) => state)), new Set(['stopped']))

  // The command that created the cluster still starts it.
  bannerOf(await run(...shape, '--detach'))
  await using client = new RawClient()
  const isRouted = async (): Promise<boolean> =>
    (await client.masters(nameservers, 'orders')).length === 2
  await until('both groups are in the route', WAIT_LIMIT_MS, isRouted, POLLING)
  equal(seen(await status()).filter((node) => node.includes('WITNESS running')).length, 2)
})

test('nothing is added while a master is down', async (t) => {
  const { dir, run } = clusterFolder(t)
  bannerOf(await run('--mode', 'single', '--base-port', await basePort(), '--detach'))
  equal((await run('kill', 'broker-a')).code, 0)
  match(
    (await run('add-master', '--yes')).text,
    /broker-a has no running master.*CLUSTER_NODE_STATE/,
  )
  equal(existsSync(join(dir, 'broker-b')), false)
})
