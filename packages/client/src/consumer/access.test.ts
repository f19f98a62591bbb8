import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { addUser, credentialsFor, SECURED } from '@apogee/broker/testing'
import { Action } from '@apogee/remoting'
import type { ClientStatus } from '../api/consume.ts'
import { ErrorCode } from '../api/errors.ts'
import type { Credentials, RocketMQOptions } from '../api/options.ts'
import { startProducer, startTransactionProducer } from '../producer/start-producer.ts'
import { ClientWorld } from '../testing/client-world.ts'
import { TestLog } from '../testing/consumer-world.ts'
import { startConsumer, startPullConsumer, startSimpleConsumer } from './start-consumer.ts'

const SEED = 42_400
const READING = { group: 'G', subscriptions: { T: '*' }, from: 'first' } as const

function keysOf(user: string): Credentials {
  return { accessKey: user, secretKey: credentialsFor(user).secretKey }
}

/** A broker with access control, the topic T with one message, and the user `app` with these grants. */
async function secured(seed: number, ...grants: string[]) {
  const world = new ClientWorld(seed, { values: { ...SECURED, transactionCheckInterval: 2_000 } })
  await world.start()
  const access = world.brokers.get(1)!.services!.access!
  addUser(access, 'app', ...grants)
  const admin = world.client(9, { credentials: keysOf('admin') })
  await world.createTopic(admin, 'T', 8)
  const producer = await world.settle(startProducer(admin, {}))
  await world.settle(producer.send({ topic: 'T', body: 'x' }))
  const log = new TestLog()
  const client = (options: RocketMQOptions = {}) =>
    world.client(1, { credentials: keysOf('app'), logger: log, ...options })
  const refused = (): number => access.refusals.list().reduce((sum, { count }) => sum + count, 0)
  const grant = (resource: string): void => {
    access.table.putRules('app', [
      { policy: 'Custom', resource, actions: Action.Sub, sourceIps: [], decision: 'Allow' },
    ])
  }
  return { world, client, log, refused, grant }
}

test('every path of a user with the plain rights is served, with both encodings of headers', async () => {
  for (const headers of ['binary', 'json'] as const) {
    const { world, client, refused } = await secured(SEED, 'Topic:T=Pub,Sub', 'Group:G*=Sub')
    const app = client({
      headers,
      credentials: { ...keysOf('app'), securityToken: 'token' },
    })
    const producer = await world.settle(startProducer(app, {}))
    const message = {
      topic: 'T',
      body: 'y'.repeat(5_000),
      properties: { name: 'Zoë 🚀' },
      flag: -3,
    }
    await world.settle(producer.send(message))
    await world.settle(producer.send([message, message]))
    producer.sendOneway(message)
    const check = async () => 'commit' as const
    const undecided = await world.settle(startTransactionProducer(app, { group: 'P', check }))
    await world.settle(undecided.sendInTransaction(message, async () => 'unknown'))
    const seen = { pull: 0, pop: 0 }
    for (const mode of ['pull', 'pop'] as const) {
      const consumer = await world.settle(
        startConsumer(app, { ...READING, group: `G${mode}`, mode }),
      )
      await world.settle(consumer.run(() => void seen[mode]++))
    }
    await world.until(() => seen.pull === 6 && seen.pop === 6, 60_000)
    // Quiet connections are pinged in this time.
    await world.pass(12_000)
    equal(refused(), 0)
  }
})

test('a wrong key fails a send and the start of every consumer at the first request', async () => {
  const { world, client, refused } = await secured(SEED + 1, '*=All')
  const app = client({ credentials: { accessKey: 'app', secretKey: 'mistyped' } })
  const error = {
    code: ErrorCode.NO_PERMISSION,
    retriable: false,
    message: /check signature failed/,
  }
  const options = { group: 'G', subscriptions: { T: '*' } }
  await rejects(world.settle(startConsumer(app, options)), error)
  await rejects(world.settle(startPullConsumer(app, options)), error)
  await rejects(world.settle(startSimpleConsumer(app, options)), error)
  equal(refused(), 3)
  const producer = await world.settle(startProducer(app, {}))
  await rejects(world.settle(producer.send({ topic: 'T', body: 'x' })), error)
})

test('a consumer without a right says so at its start, asks seldom, and goes on after the grant', async () => {
  const cases = [
    { has: 'Group:G=Sub', lacks: 'Topic:T', mode: 'pull', perMinute: 20 },
    { has: 'Topic:T=Sub', lacks: 'Group:G', mode: 'pull', perMinute: 40 },
    { has: 'Topic:T=Sub', lacks: 'Group:G', mode: 'pop', perMinute: 40 },
  ] as const
  for (const { has, lacks, mode, perMinute } of cases) {
    const { world, client, log, refused, grant } = await secured(SEED + 2, has)
    const app = client()
    const told: ClientStatus[] = []
    void (async () => {
      for await (const status of app.status.iterate()) told.push(status)
    })()
    let handled = 0
    const consumer = await world.settle(startConsumer(app, { ...READING, mode }))
    await world.settle(consumer.run(() => void handled++))
    equal(log.count('consumer_refused'), 1)
    const [failure] = told.filter((status) => status.type === 'read-failed')
    deepEqual([failure?.topic, failure?.error.code], ['T', ErrorCode.NO_PERMISSION])
    match(failure!.error.message, new RegExp(`no permission to access ${lacks} `))
    await world.pass(20_000)
    const before = refused()
    await world.pass(60_000)
    ok(
      refused() - before <= perMinute,
      `${refused() - before} refusals without ${lacks} by ${mode}`,
    )
    deepEqual([log.count('consumer_refused'), log.count('group_not_registered')], [1, 0])
    grant(lacks)
    await world.until(() => handled === 1, 7_000)
  }
})

test('a refused consumer does not keep the other consumers of its client from their groups', async () => {
  const { world, client, log } = await secured(SEED + 3, 'Topic:T=Sub', 'Group:G=Sub')
  const app = client()
  let handled = 0
  for (const group of ['other', 'G']) {
    const consumer = await world.settle(startConsumer(app, { ...READING, group }))
    await world.settle(consumer.run(() => void handled++))
  }
  await world.until(() => handled === 1, 3_000)
  const refusals = log.events.filter(({ event }) => event === 'consumer_refused')
  deepEqual(
    refusals.map(({ fields }) => fields['group']),
    ['other'],
  )
})
