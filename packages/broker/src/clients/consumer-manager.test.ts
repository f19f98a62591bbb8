import { deepEqual, equal } from 'node:assert/strict'
import { mock, test } from 'node:test'
import { runSteps, silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { BrokerStats } from '../stats/broker-stats.ts'
import { FakeConnection } from '../testing/fake-connection.ts'
import type { ClientConnection } from './client-channel.ts'
import { ConsumerManager, type ConsumerRegistration } from './consumer-manager.ts'
import type { SubscriptionFields } from './filter-compiler.ts'
import { FilterCompiler } from './filter-compiler.ts'
import { ProducerManager } from './producer-manager.ts'
import { ProxiedClients } from './proxied-clients.ts'

interface Setup {
  clock: ManualClock
  consumers: ConsumerManager
  producers: ProducerManager
}

function setUp(values: Partial<BrokerConfigValues> = {}): Setup {
  const clock = new ManualClock()
  const config = BrokerConfig.of(values)
  const stats = new BrokerStats({}, { clock })
  const compiler = new FilterCompiler(config, clock)
  const log = silentLogger
  return {
    clock,
    consumers: new ConsumerManager(config, { clock, log, compiler, stats }),
    producers: new ProducerManager(config, { clock, log }),
  }
}

function subscription(topic: string, subVersion = 1): SubscriptionFields {
  return {
    topic,
    subString: '*',
    tagsSet: [],
    codeSet: [],
    subVersion,
    expressionType: 'TAG',
    classFilterMode: false,
  }
}

function registration(
  connection: ClientConnection,
  clientId: string,
  topics: string[],
  more: Partial<ConsumerRegistration> = {},
): ConsumerRegistration {
  return {
    group: 'g',
    client: { connection, clientId, language: 0, version: 400 },
    mode: {
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    },
    subscriptions: topics.map((topic) => subscription(topic)),
    fingerprint: 0,
    notify: true,
    ...more,
  }
}

test('a producer is found while one of its connections is there', () => {
  const { producers } = setUp()
  const [first, second] = [new FakeConnection(), new FakeConnection()]
  const beat = (connection: FakeConnection): boolean =>
    producers.register('p', { connection, clientId: 'c', language: 0, version: 400 })
  beat(first)
  beat(second)
  equal(producers.findChannel('c')?.connection, second)
  second.close()
  beat(first)
  equal(producers.findChannel('c')?.connection, first)
  first.close()
  equal(producers.findChannel('c'), undefined)
})

test('all members hear of a change once, however many changes a turn brings', () => {
  const { clock, consumers } = setUp()
  const [one, two] = [new FakeConnection(), new FakeConnection()]
  consumers.register(registration(one, 'c1', ['t']))
  consumers.register(registration(two, 'c2', ['t']))
  clock.turn()
  equal(one.sent.length, 1)
  equal(two.sent.length, 1)
  deepEqual(one.sent[0]?.fields, new Map([['consumerGroup', 'g']]))
  consumers.register(registration(two, 'c2', ['t']))
  clock.turn()
  equal(one.sent.length, 1)
  two.close()
  clock.turn()
  equal(one.sent.length, 2)
  deepEqual(consumers.get('g')?.clientIds(), ['c1'])
})

test('a client whose old connection went silent is one member, reached on its new connection', () => {
  const { consumers } = setUp()
  const [silent, fresh] = [new FakeConnection(), new FakeConnection()]
  consumers.register(registration(silent, 'c1', ['t']))
  consumers.register(registration(fresh, 'c1', ['t']))
  deepEqual(consumers.get('g')?.clientIds(), ['c1'])
  equal(consumers.findChannel('g', 'c1')?.connection, fresh)
})

test('broadcast groups and groups that do not want it hear nothing', () => {
  const { clock, consumers } = setUp()
  const one = new FakeConnection()
  consumers.register(registration(one, 'c1', ['t'], { notify: false }))
  const two = new FakeConnection()
  const mode = { ...registration(two, 'c2', []).mode, messageModel: 'BROADCASTING' } as const
  consumers.register(registration(two, 'c2', ['t'], { group: 'b', mode }))
  clock.turn()
  equal(one.sent.length + two.sent.length, 0)
})

test('the last subscription of a client counts, whatever its clock does, and topics that it leaves out are dropped', () => {
  const { consumers } = setUp()
  const one = new FakeConnection()
  consumers.register(registration(one, 'c1', ['a', 'b']))
  const newer = { ...subscription('a', 2), subString: 'x' }
  consumers.register(registration(one, 'c1', [], { subscriptions: [newer] }))
  equal(consumers.findSubscription('g', 'a')?.data.subString, 'x')
  equal(consumers.findSubscription('g', 'b'), undefined)
  deepEqual(consumers.queryTopicConsumeByWho('a'), ['g'])
  deepEqual(consumers.queryTopicConsumeByWho('b'), [])
  // Another client that has not said anything before is believed when it is newer.
  const other = { ...subscription('a', 1), subString: 'y' }
  consumers.register(registration(new FakeConnection(), 'c2', [], { subscriptions: [other] }))
  equal(consumers.findSubscription('g', 'a')?.data.subString, 'x')
  consumers.register(registration(one, 'c1', [], { subscriptions: [subscription('a', 1)] }))
  const { data } = consumers.findSubscription('g', 'a')!
  equal(data.subString, '*')
  equal(data.subVersion, 2, 'pulls of other members, which name version 2, are served')
})

test('the last member takes its group with it', () => {
  const { consumers } = setUp()
  const one = new FakeConnection()
  consumers.register(registration(one, 'c1', ['t']))
  consumers.unregister('g', one, true)
  equal(consumers.get('g'), undefined)
  deepEqual(consumers.queryTopicConsumeByWho('t'), [])
  one.close()
})

test('a client without heartbeat for two minutes is dropped and its connection closed', () => {
  const { clock, consumers, producers } = setUp()
  const [one, two] = [new FakeConnection(), new FakeConnection()]
  consumers.register(registration(one, 'c1', ['t']))
  consumers.register(registration(two, 'c2', ['t']))
  producers.register('p', { connection: one, clientId: 'c1', language: 0, version: 400 })
  clock.advance(100_000)
  consumers.register(registration(two, 'c2', ['t']))
  clock.advance(20_001)
  runSteps(consumers.removeExpired())
  equal(one.open, false)
  equal(two.open, true)
  deepEqual(consumers.get('g')?.clientIds(), ['c2'])
  equal(producers.channels('p'), undefined)
})

test('a jump of the wall clock ends no client, and keeps none alive', () => {
  for (const jumpMs of [365 * 24 * 3_600_000, -365 * 24 * 3_600_000]) {
    const { clock, consumers, producers } = setUp()
    const one = new FakeConnection()
    consumers.register(registration(one, 'c1', ['t']))
    producers.register('p', { connection: one, clientId: 'c1', language: 0, version: 400 })
    clock.jump(jumpMs)
    runSteps(consumers.removeExpired())
    runSteps(producers.removeExpired())
    equal(one.open, true)
    clock.advance(120_001)
    runSteps(consumers.removeExpired())
    equal(one.open, false)
  }
})

test('one connection can be in so many groups and no more', () => {
  const { consumers, producers } = setUp({ registrationsPerConnectionMax: 2 })
  const one = new FakeConnection()
  const client = { connection: one, clientId: 'c1', language: 0, version: 400 }
  for (const group of ['a', 'b']) {
    equal(consumers.register(registration(one, 'c1', ['t'], { group })), true)
    equal(producers.register(group, client), true)
  }
  equal(consumers.register(registration(one, 'c1', ['t'], { group: 'c' })), false)
  equal(producers.register('c', client), false)
  equal(consumers.register(registration(one, 'c1', ['t'], { group: 'a' })), true)
})

test('heartbeat V2: a client must send its subscriptions when they differ or are not known here', () => {
  const { consumers } = setUp({ registrationsPerConnectionMax: 1 })
  const connection = new FakeConnection()
  equal(consumers.lacksSubscriptions('g', 7, false), false)
  consumers.register(registration(connection, 'c1', ['t'], { fingerprint: 7 }))
  equal(consumers.lacksSubscriptions('g', 7, true), false)
  equal(consumers.lacksSubscriptions('g', 8, true), true)
  equal(consumers.lacksSubscriptions('unknown', 8, true), true)
  const more = { fingerprint: 7, group: 'refused' }
  equal(consumers.register(registration(connection, 'c1', ['t'], more)), false)
  equal(consumers.lacksSubscriptions('refused', 8, false), false, 'nothing of it is kept')
})

test('a client whose clock is ahead rules over what its group reads no longer than it is there', () => {
  const { clock, consumers } = setUp()
  const [ahead, right] = [new FakeConnection(), new FakeConnection()]
  const says = (connection: FakeConnection, id: string, subString: string, version: number) => {
    const subscriptions = [{ ...subscription('t', version), subString }]
    consumers.register(registration(connection, id, [], { subscriptions }))
    return consumers.findSubscription('g', 't')?.data.subString
  }
  const yearMs = 365 * 24 * 3_600_000
  equal(says(ahead, 'c1', 'paid', yearMs), 'paid')
  equal(says(right, 'c2', 'paid || shipped', 1000), 'paid')
  ahead.close()
  clock.turn()
  equal(says(right, 'c2', 'paid || shipped', 1000), 'paid || shipped')
})

const POP_MODE = {
  consumeType: 'CONSUME_ACTIVELY',
  messageModel: 'CLUSTERING',
  consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
} as const

test('members behind a proxy change nothing for members with a connection of their own', () => {
  const { clock, consumers } = setUp()
  const direct = new FakeConnection()
  const behind = new ProxiedClients().register(new FakeConnection(), 'c2', '10.0.0.1:1')!
  const directBeats = () => consumers.register(registration(direct, 'c1', ['orders', 'invoices']))
  const behindBeats = (topic: string, subVersion: number) => {
    const subscriptions = [{ ...subscription(topic, subVersion), subString: 'paid' }]
    consumers.register(registration(behind, 'c2', [], { subscriptions, mode: POP_MODE }))
  }
  const topics = () => [...consumers.get('g')!.subscriptions.keys()].sort()
  directBeats()
  clock.turn()
  const { mode } = consumers.get('g')!
  const heard = direct.sent.length
  for (const subVersion of [8, 9]) {
    behindBeats('orders', subVersion)
    clock.turn()
    deepEqual(topics(), ['invoices', 'orders'])
    equal(consumers.findSubscription('g', 'orders')?.data.subString, '*')
    equal(consumers.get('g')!.mode, mode)
  }
  behindBeats('refunds', 10)
  directBeats()
  deepEqual(topics(), ['invoices', 'orders', 'refunds'], 'each kind keeps its own topics')
  behindBeats('orders', 11)
  deepEqual(topics(), ['invoices', 'orders'])
  behind.close()
  clock.turn()
  equal(direct.sent.length, heard, 'nobody has to share out the queues anew')
})

test('a group is as its members behind proxies say while it has no others', () => {
  const { consumers } = setUp()
  const direct = new FakeConnection()
  const behind = new ProxiedClients().register(new FakeConnection(), 'c2', '10.0.0.1:1')!
  const behindBeats = () => {
    const subscriptions = [{ ...subscription('orders', 5), subString: 'paid' }]
    consumers.register(registration(behind, 'c2', [], { subscriptions, mode: POP_MODE }))
  }
  const state = () => {
    const { mode, subscriptions } = consumers.get('g')!
    const texts = [...subscriptions.values()].map(({ data }) => `${data.topic} ${data.subString}`)
    return [mode.consumeType, ...texts.sort()]
  }
  behindBeats()
  deepEqual(state(), ['CONSUME_ACTIVELY', 'orders paid'])
  consumers.register(registration(direct, 'c1', ['orders', 'invoices']))
  deepEqual(state(), ['CONSUME_PASSIVELY', 'invoices *', 'orders *'])
  direct.close()
  behindBeats()
  deepEqual(state(), ['CONSUME_ACTIVELY', 'orders paid'])
  equal(consumers.lacksSubscriptions('g', 7, true), true, 'invoices are not known any more')
})

test('heartbeats in a large group do not go through all its members', () => {
  const { consumers } = setUp()
  const connections = [1, 2, 3].map(() => new FakeConnection())
  const beat = (i: number) => {
    const subscriptions = [subscription('t', i + 1)]
    consumers.register(registration(connections[i]!, `c${i}`, [], { subscriptions }))
  }
  for (const i of connections.keys()) beat(i)
  const { channels } = consumers.get('g')!
  const listed = mock.method(channels, 'values')
  for (const i of connections.keys()) beat(i)
  equal(listed.mock.callCount(), 0)
  equal(consumers.findSubscription('g', 't')?.data.subVersion, 3)
})

test('producers of a group take turns, and are not listed for each question', () => {
  const { producers } = setUp()
  const join = (group: string, clientId: string) => {
    const connection = new FakeConnection()
    producers.register(group, { connection, clientId, language: 0, version: 400 })
    return connection
  }
  const ask = (group: string) => producers.availableChannel(group, 't')?.clientId
  for (const group of ['p', 'q']) for (const id of ['a', 'b']) join(group, id)
  deepEqual(
    ['p', 'q', 'p', 'q'].map((group) => `${group} ${ask(group)}`),
    ['p a', 'q a', 'p b', 'q b'],
  )
  const listed = mock.method(producers.channels('p') as Map<unknown, unknown>, 'values')
  deepEqual([ask('p'), ask('p')], ['a', 'b'])
  equal(listed.mock.callCount(), 0)
  const third = join('p', 'c')
  deepEqual([ask('p'), ask('p'), ask('p')], ['a', 'b', 'c'])
  third.open = false
  deepEqual([ask('p'), ask('p'), ask('p')], ['a', 'b', 'a'])
  equal(ask('unknown'), undefined)
})

for (const [title, lastRound, subVersion, port, foundIn] of [
  ['two processes with their own subscription versions', 9, 2, 10911, 1],
  ['two processes with equal subscription versions', 9, 1, 10911, 3],
  ['a reconnect whose old connection stays open', 0, 2, 10911, -1],
  ['a process that uses two addresses for a minute', 2, 1, 10911, -1],
  ['a process that uses the main and the VIP port', 9, 1, 10909, -1],
] as const) {
  test(`a duplicate client id is ${foundIn < 0 ? 'not ' : ''}reported for ${title}`, () => {
    const { clock, consumers } = setUp()
    const [old, next] = [10911, port].map((at) =>
      Object.assign(new FakeConnection(), { localAddress: `b:${at}` }),
    )
    const subscriptions = [subscription('T', subVersion)]
    const counts = Array.from({ length: 9 }, (_, round) => {
      if (round <= lastRound) consumers.register(registration(old!, 'shop', ['T']))
      consumers.register(registration(next!, 'shop', [], { subscriptions }))
      clock.advance(30_000)
      runSteps(consumers.reportDuplicates())
      return consumers.get('g')!.duplicates.size
    })
    equal(counts.indexOf(1), foundIn)
    consumers.unregister('g', old!, false)
    runSteps(consumers.reportDuplicates())
    equal(consumers.get('g')!.duplicates.size, 0)
  })
}

test('a large group is notified once for all changes during its pause', () => {
  const { clock, consumers } = setUp()
  const join = (index: number): FakeConnection => {
    const connection = new FakeConnection()
    consumers.register(registration(connection, `c${index}`, ['orders']))
    return connection
  }
  const [first] = Array.from({ length: 500 }, (_, index) => join(index))
  for (let index = 500; index < 600; index++) {
    clock.advance(5)
    join(index)
  }
  equal(first!.sent.length, 1)
  clock.advance(600)
  equal(first!.sent.length, 2)
  clock.advance(20_000)
  equal(first!.sent.length, 2)
})
