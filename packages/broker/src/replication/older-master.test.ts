import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { mock, test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import { discardSocket } from '@apogee/env'
import { ResponseCode } from '@apogee/protocol'
import { BrokerConfig } from '../config/broker-config.ts'
import { properties } from '../testing/requests.ts'
import { MASTER_HOST, ReplicaPair } from './testing/replica-pair.ts'
import { expire, fillFiles, SMALL_FILES } from './testing/small-files.ts'

// A master starts with a backup or with an empty volume. Its slave has the only copy of the rest.

const SEED = testSeed(71_100)
const SYNC = { brokerRole: 'SYNC_MASTER' } as const

/** Changes every kind of table, and waits until the slave has the changes. */
async function work(pair: ReplicaPair): Promise<void> {
  const { cluster, master, slave } = pair
  await pair.send('second')
  await pair.send('due', { properties: properties(['DELAY', '1']) })
  await pair.send('timed', { properties: properties(['TIMER_DELAY_SEC', '1']) })
  await cluster.createTopic(master, 'later', 7)
  await cluster.send(master, 'later', 'waits')
  await cluster.deleteTopic(master, 'old')
  master.services.groups.find('h')
  await cluster.commit(master, 'g', 'orders', 2)
  await cluster.until(() => slave.services.store.maxOffset('orders', 0) === 4)
  await cluster.pass(3000)
}

async function begin(pair: ReplicaPair): Promise<ReplicaPair> {
  await pair.start()
  await pair.send('first')
  await pair.cluster.createTopic(pair.master, 'old')
  await pair.cluster.send(pair.master, 'old', 'deleted')
  return pair
}

async function checkWhole(pair: ReplicaPair): Promise<void> {
  const { cluster, master, slave } = pair
  const { groups, identity, topics } = master.services
  equal(topics.select('later')?.readQueueNums, 7)
  equal(topics.select('old'), undefined)
  ok(groups.select('h'))
  equal(await cluster.offset(master, 'g', 'orders'), 2)
  equal(identity.replicaSetId, slave.services.identity.replicaSetId)
  await pair.untilInSync()
  equal((await pair.send('new')).code, ResponseCode.SUCCESS)
  await cluster.pass(2000)
  const texts = await cluster.allTexts(master, 'orders')
  deepEqual([...texts].sort(), ['due', 'first', 'new', 'second', 'timed'])
  await pair.untilSame()
  deepEqual(await cluster.allTexts(master, 'later'), ['waits'])
  ok((await cluster.route('later'))?.queueDatas.length)
  await pair.stop()
}

for (const copy of ['stopped', 'running'] as const) {
  test(`a master that is restored from a copy of its ${copy} store takes back the log and the tables`, async () => {
    const pair = await begin(new ReplicaPair(SEED, SYNC))
    const { master } = pair
    if (copy === 'stopped') await master.stop()
    const backup = master.simHost.backUp()
    if (copy === 'stopped') await master.start()
    await pair.untilInSync()
    await work(pair)
    master.simHost.restore(backup)
    await master.start()
    await checkWhole(pair)
  })
}

test('a master with an empty volume takes the log, the tables and the replica set, also without a NameServer', async () => {
  for (const namesrvAddr of [undefined, '10.0.9.7:9876']) {
    const pair = await begin(new ReplicaPair(SEED + 1, SYNC))
    const { master } = pair
    await work(pair)
    master.services.topics.takeOver()
    await pair.cluster.until(() => pair.slave.services.topics.dataVersion.stateVersion === 1)
    master.simHost.replaceDisk()
    await master.start(namesrvAddr ? { namesrvAddr } : {})
    equal(master.services.topics.dataVersion.stateVersion, 1)
    await checkWhole(pair)
  }
})

for (const lags of [false, true]) {
  test(`a master that has lost its config folder takes the tables of a slave that ${lags ? 'lags' : 'has the same log'}`, async () => {
    const pair = await begin(new ReplicaPair(SEED + 7))
    const { cluster, master, slave } = pair
    await work(pair)
    if (lags) {
      await slave.stop()
      await cluster.send(master, 'later', 'only at the master', 1)
    }
    await master.stop()
    if (lags) {
      await slave.start()
      // The master learns of this slave only from the NameServer.
      await cluster.pass(500)
    }
    const { disk } = master.simHost
    for (const name of disk.list('/store/config')) disk.remove(`/store/config/${name}`)
    await master.start()
    await checkWhole(pair)
  })
}

test('a slave that comes later makes the master restart and take its log', async () => {
  const pair = await begin(new ReplicaPair(SEED + 2))
  const { master, slave } = pair
  const backup = master.simHost.backUp()
  await work(pair)
  await slave.stop()
  master.simHost.restore(backup)
  const startMs = pair.nowMs
  await master.start()
  ok(pair.nowMs - startMs < 5000, 'a slave that is down costs a few seconds')
  const restarted = pair.restartWish(master)
  await slave.start()
  await restarted()
  await checkWhole(pair)
})

test('a master that is killed between the log and the tables completes the tail recovery at its next start', async () => {
  const pair = await begin(new ReplicaPair(SEED + 3))
  const { cluster, master } = pair
  await work(pair)
  master.simHost.replaceDisk()
  const info = ({ event }: { event?: string }): void => {
    if (event === 'ha_tail_recovery_finished') master.kill()
  }
  void master
    .boot({ ...cluster.log, info })
    .start()
    .catch(() => {})
  await cluster.pass(5000)
  await master.start()
  await checkWhole(pair)
})

test('a take-back whose port is taken fails the start, and leaves no connection open', async () => {
  const pair = await begin(new ReplicaPair(SEED + 8))
  const { cluster, master } = pair
  await pair.untilSame()
  master.simHost.replaceDisk()
  const broker = master.boot()
  const { net } = master.env!
  net.listen(
    { host: master.host, port: broker.config.values.haListenPort },
    discardSocket,
    () => {},
  )
  const connect = mock.method(net, 'connect')
  await rejects(cluster.settle(broker.start()), { code: 'REMOTING_BIND_FAILED' })
  await cluster.pass(2000)
  const sockets = connect.mock.calls.map(({ result }) => result as unknown as { isClosed: boolean })
  ok(sockets.length > 0 && sockets.every(({ isClosed }) => isClosed))
})

test('a slave that is tied to a refused master makes it restart only once', async () => {
  const pair = new ReplicaPair(SEED + 9, {}, { haMasterAddress: `${MASTER_HOST}:10912` })
  const { cluster, master } = await pair.start()
  const second = cluster.slave('10.0.0.3', { brokerId: 2 })
  await second.start()
  await pair.send('one')
  await pair.untilSame()
  await cluster.until(() => second.services.store.maxOffset('orders', 0) === 1)
  await master.stop()
  master.simHost.replaceDisk()
  await second.stop()
  await second.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  master.noticesCuts = true
  await master.start()
  await cluster.until(() => master.isCut)
  await master.start()
  await cluster.pass(10_000)
  equal(master.isCut, false)
  equal(pair.slave.services.store.maxOffset('orders', 0), 1)
})

test('of two slaves the longer log wins, and the other slave follows', async () => {
  const pair = await new ReplicaPair(SEED + 4).start()
  const { cluster, master, slave } = pair
  const second = cluster.slave('10.0.0.3', { brokerId: 2 })
  await second.start()
  await pair.send('both')
  await pair.untilSame()
  pair.cut()
  await pair.send('longer')
  await cluster.until(() => second.services.store.maxOffset('orders', 0) === 2)
  master.simHost.replaceDisk()
  cluster.world.network.resetConnections(master.host, slave.host)
  pair.heal()
  await master.start()
  deepEqual(await cluster.allTexts(master, 'orders'), ['both', 'longer'])
  await pair.untilSame()
})

for (const store of ['empty', 'too old'] as const) {
  test(`a master whose store is ${store} takes a log whose first files have expired`, async () => {
    const pair = await new ReplicaPair(SEED + 5, SMALL_FILES, SMALL_FILES).start()
    const { cluster, master, slave } = pair
    await pair.send('expires')
    await cluster.pass(2000)
    const backup = master.simHost.backUp()
    const count = 1 + (await fillFiles(pair))
    await pair.untilSame()
    await expire(pair, slave)
    if (store === 'empty') master.simHost.replaceDisk()
    else master.simHost.restore(backup)
    master.noticesCuts = true
    await master.start()
    if (store === 'too old') {
      await cluster.until(() => master.isCut)
      equal(master.simHost.disk.list('/store/diverged').length, 1)
      await master.start()
    }
    equal(master.services.store.minPhysicalOffset, slave.services.store.minPhysicalOffset)
    equal((await pair.send('new')).fields.get('queueOffset'), String(count))
    await pair.untilSame()
  })
}

test('an ordinary start waits for nobody, and keeps an offset that was reset', async () => {
  const pair = new ReplicaPair(SEED + 6, SYNC)
  const { cluster, master } = pair
  const timeOf = async (start: () => Promise<unknown>): Promise<number> => {
    const startMs = pair.nowMs
    await start()
    return pair.nowMs - startMs
  }
  ok((await timeOf(() => pair.startMaster())) < 500, 'a fresh cluster')
  await pair.slave.start()
  await pair.untilInSync()
  await pair.send('one')
  await cluster.commit(master, 'g', 'orders', 1)
  await cluster.until(() => pair.slave.services.offsets.queryOffset('g', 'orders', 0) === 1)
  await cluster.commit(master, 'g', 'orders', 0)
  await master.stop(0)
  ok((await timeOf(() => master.start())) < 500, 'a live slave')
  equal(await cluster.offset(master, 'g', 'orders'), 0)
  const lone = cluster.node('10.0.0.7', { brokerName: 'lone' })
  cluster.world.network.partition([lone.host], cluster.nameServerHosts)
  // An empty store serves only once its attempt to connect to the NameServer has failed.
  const { connectTimeoutMillis } = BrokerConfig.of({}).values
  const loneMs = await timeOf(() => lone.start())
  ok(loneMs < connectTimeoutMillis + 1200, 'a NameServer that is silent')
})
