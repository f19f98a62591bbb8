// The work for one topic, group or client does not grow with the tables, and the work for all of them is done in slices.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { assertShortTurns } from '@apogee/env/testing'
import { liteQueueOf, popRetryTopicOf, popRetryTopicV2Of } from '@apogee/protocol'
import { type Connection, UNCHECKED_CALLER } from '@apogee/remoting'
import type { BrokerServices } from './broker-services.ts'
import { register } from './clients/client-manage.ts'
import { StartSurvey } from './position/start-survey.ts'
import { BrokerWorld } from './testing/broker-world.ts'
import { FakeConnection } from './testing/fake-connection.ts'
import { largeGroup, largeTopic, writeLargeTables } from './testing/large-tables.ts'
import { SECURED } from './testing/secured.ts'
import { removeTopics } from './topic/remove-topics.ts'

type Values = ConstructorParameters<typeof BrokerWorld>[1]

const COUNT = 4000
/** A scan of any table exceeds this. */
const ONE_ENTRY_STEPS = COUNT / 2

/** A broker on which group n uses topic n in every way. */
class Site {
  readonly world: BrokerWorld
  readonly resumed: string[] = []
  expired = 0
  hasMessages = false

  constructor(values: Values) {
    this.world = new BrokerWorld(1, values)
  }

  static async start(count: number, values: Values = {}): Promise<Site> {
    const site = new Site(values)
    writeLargeTables(site.world.host.disk, { topics: count, groups: count, queues: 1 })
    await site.world.start()
    for (let index = 0; index < count; index++) site.use(largeGroup(index), largeTopic(index))
    await site.world.pass(100)
    return site
  }

  get services(): BrokerServices {
    return this.world.broker!.services!
  }

  /** Runs `work` in a turn of its own, without the saves and registrations that follow. */
  async assertBounded(work: () => unknown): Promise<void> {
    const { world } = this
    let isDone = false
    world.env!.clock.soon(() => {
      work()
      isDone = true
    })
    const run = (): Promise<void> => {
      while (!isDone) world.world.clock.step()
      return Promise.resolve()
    }
    await assertShortTurns([world.host], run, ONE_ENTRY_STEPS)
    await world.pass(100)
  }

  connect(groupName: string, topic: string): void {
    const all = { subString: '*', tagsSet: [], codeSet: [], subVersion: 1, classFilterMode: false }
    const consumer = {
      groupName,
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
      subscriptionDataSet: [{ ...all, topic, expressionType: 'TAG' }],
      unitMode: false,
    }
    const producerDataSet = [{ groupName }]
    const data = { consumerDataSet: [consumer], producerDataSet, heartbeatFingerprint: 0 }
    const client = { connection: new FakeConnection(), clientId: 'c', language: 0, version: 400 }
    register(this.services, data as never, client, UNCHECKED_CALLER)
  }

  private use(group: string, topic: string): void {
    const { locks, modes, offsets, pop, positions } = this.services
    this.connect(group, topic)
    offsets.commitPullOffset(group, topic, 0, 0)
    offsets.history.add(group, { topic, queueId: 0 }, 0, 1, null)
    positions.served(group, topic, 0, 0, 0)
    modes.set({ topic, consumerGroup: group, mode: 'POP', popShareQueueNum: 0 })
    locks.tryLockBatch(group, [{ topic, brokerName: 'b', queueId: 0 }], 'c', UNCHECKED_CALLER)
    pop.lite.subscriptions.add({ clientId: 'c', group, topic }, ['lite'])
    const kind = { isOrdered: false, isNotification: false, attemptId: null, liteSections: null }
    const waiter = {
      ...kind,
      group,
      topic,
      queueId: -1,
      expression: '*',
      connection: new FakeConnection() as unknown as Connection,
      caller: UNCHECKED_CALLER,
      hasMessages: () => this.hasMessages,
      resume: () => this.resumed.push(group),
      expire: () => this.expired++,
    }
    ok(pop.polling.park(waiter, 3_600_000))
  }
}

test('creating, changing or deleting one topic or group scans no table', async () => {
  const site = await Site.start(COUNT)
  const { services, world } = site
  const { deletedGroups, groupChanges, locks, modes, retryOwners, store, topics } = services

  await site.assertBounded(() => site.connect('new-group', largeTopic(0)))
  ok(topics.select('%RETRY%new-group'))

  site.hasMessages = true
  await site.assertBounded(() => retryOwners.createForPop(largeGroup(1), largeTopic(1)))
  await site.assertBounded(() => topics.updateOrderTopics([largeTopic(2)]))
  deepEqual(site.resumed, [largeGroup(1), largeGroup(2)])
  site.hasMessages = false

  const topic = largeTopic(1)
  await site.assertBounded(() => {
    const doomed = retryOwners.releaseTopic(topic, store.maxPhysicalOffset)
    for (const name of doomed) locks.releaseTopic(name)
    removeTopics(services, doomed, store.maxPhysicalOffset)
  })
  for (const nameOf of [popRetryTopicOf, popRetryTopicV2Of])
    equal(topics.select(nameOf(topic, largeGroup(1))), undefined)
  equal(store.liteQueueNames().has(liteQueueOf(topic, 'lite')), false)

  const group = largeGroup(3)
  await site.assertBounded(() => {
    const doomed = retryOwners.releaseGroup(group, store.maxPhysicalOffset)
    const deletion = deletedGroups.next(group, true)
    groupChanges.make({ kind: 'delete', group, deletion, withOffsets: true })
    removeTopics(services, doomed, store.maxPhysicalOffset)
  })
  equal(topics.select(`%RETRY%${group}`), undefined)
  equal(modes.find(largeTopic(3), group), undefined)
  equal(locks.size, COUNT - 2)
  await world.stop()
})

test('a revocation check and the end of all POP polls are done in slices', async () => {
  const site = await Site.start(COUNT, SECURED)
  const { services, world } = site
  const { clock } = world.env!
  await world.pass(3000)
  services.access!.revocations.check()
  await assertShortTurns([world.host], () => world.pass(10), 5 * COUNT)

  let expiredAtOnce = 0
  clock.soon(() => {
    services.pop.drain()
    expiredAtOnce = site.expired
  })
  await world.pass(10)
  ok(expiredAtOnce < COUNT / 10, `${expiredAtOnce} polls were answered in one turn`)
  equal(site.expired, COUNT)
})

test('a repeated offset does not cause a save, and log breaks are saved in slices', async (t) => {
  const site = await Site.start(1)
  const { world } = site
  const { logBreaks, offsets, positions } = site.services
  const saves = t.mock.method(offsets, 'onChange').mock
  const [group, topic] = [largeGroup(0), largeTopic(0)]
  offsets.commitOffset(group, topic, 0, 0)
  offsets.merge([{ group, topic, offsets: [[0, 0]] }])
  equal(saves.callCount(), 0)
  offsets.merge([{ group, topic, offsets: [[0, 1]] }])
  offsets.commitOffset(group, topic, 0, 0)
  equal(saves.callCount(), 2)

  for (let index = 0; index < 20_000; index++) positions.served(largeGroup(index), topic, 0, 0, 0)
  logBreaks.onChange()
  await assertShortTurns([world.host], () => world.pass(100))
  equal(JSON.parse(logBreaks.encode()).readers.length, 20_000)
})

test('a new master surveys fewer topics while clients connect', async (t) => {
  const site = await Site.start(300)
  const surveys = t.mock.method(StartSurvey.prototype, 'run').mock
  const { clock } = site.world.env!
  clock.isAccepting = () => true
  await site.world.pass(6000)
  ok(surveys.callCount() > 0 && surveys.callCount() < 100, `${surveys.callCount()} surveys`)
  clock.isAccepting = () => false
  await site.world.pass(1000)
  equal(surveys.callCount(), 300)
})
