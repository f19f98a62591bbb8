import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import {
  ApogeeRequestCode,
  decodeRecords,
  GiveUpDivergedLogRequestHeader,
  ResponseCode,
} from '@apogee/protocol'
import { textsOf } from '../testing/requests.ts'
import type { BrokerNode } from './slave/testing/cluster-world.ts'
import { ReplicaPair } from './testing/replica-pair.ts'
import { expire, fillFiles, SMALL_FILES } from './testing/small-files.ts'

const SEED = testSeed(71_200)

function keptTexts({ simHost }: BrokerNode): string[] {
  return simHost.disk.list('/store/diverged').flatMap((name) => {
    const records = decodeRecords(
      Buffer.from(simHost.disk.contents().get(`/store/diverged/${name}`)!),
    )
    ok(Array.isArray(records))
    return records.map(({ body }) => Buffer.from(body).toString())
  })
}

/** The master comes back with a backup, or with nothing, and takes sends while its slave is down. */
async function diverge(hasCommonPart: boolean, errors: string[] = []): Promise<ReplicaPair> {
  const pair = new ReplicaPair(SEED)
  const { cluster, master, slave } = pair
  cluster.log = {
    ...cluster.log,
    error: (fields) => void errors.push((fields as { event: string }).event),
  }
  await pair.start()
  await pair.send('both')
  master.services.groups.find('h')
  const backup = master.simHost.backUp()
  await pair.send('slave 1')
  await cluster.createTopic(master, 'of-slave', 7)
  await cluster.commit(master, 'g', 'orders', 1)
  await cluster.until(() => slave.services.offsets.queryOffset('g', 'orders', 0) === 1)
  await slave.stop()
  await master.stop()
  if (hasCommonPart) master.simHost.restore(backup)
  else master.simHost.replaceDisk()
  await master.start()
  await cluster.createTopic(master, 'orders')
  await cluster.createTopic(master, 'of-master')
  for (const text of ['master 1', 'master 2']) await pair.send(text)
  master.services.groups.find('g')
  await cluster.commit(master, 'g', 'orders', 2)
  await slave.start()
  return pair
}

test('diverged brokers change nothing, and both say once what each side has and what to run', async () => {
  const errors: string[] = []
  const pair = await diverge(true, errors)
  const { cluster, master, slave } = pair
  const found = await pair.divergence(slave)
  deepEqual(await pair.divergence(master), found)
  deepEqual([found.hasCommonPart, found.master?.messages, found.slave.messages], [true, 2, 1])
  equal(found.slave.end, slave.services.store.maxPhysicalOffset)
  await cluster.pass(20_000)
  for (const node of [master, slave]) {
    const problem = (await pair.runtimeInfo(node)).get('replicationProblem')!
    match(
      problem,
      /^HA_DIVERGED_TOO_FAR: .* 2 messages .* 1 message .*resolve-divergence -b broker-a --keep/,
    )
  }
  deepEqual(errors, ['ha_logs_diverged', 'ha_logs_diverged'])
  equal(slave.services.store.maxOffset('orders', 0), 2)
  equal(slave.services.topics.select('of-master'), undefined)
  equal(await cluster.offset(slave, 'g', 'orders'), 1)
  const outdated = { slaveId: 1, from: found.slave.from + 1 }
  const header = GiveUpDivergedLogRequestHeader
  const answer = await cluster.call(
    slave.address,
    ApogeeRequestCode.GIVE_UP_DIVERGED_LOG,
    header,
    outdated,
  )
  equal(answer.code, ResponseCode.SYSTEM_ERROR)
})

for (const hasCommonPart of [true, false]) {
  for (const keep of ['master', 'slave'] as const) {
    test(`the ${keep} is kept, with${hasCommonPart ? '' : 'out'} a common part`, async () => {
      const pair = await diverge(hasCommonPart)
      const { cluster, master, slave } = pair
      const [winner, loser] = keep === 'master' ? [master, slave] : [slave, master]
      const { replicaSetId } = winner.services.identity
      const common = hasCommonPart ? ['both'] : []
      const sides = { master: [...common, 'master 1', 'master 2'], slave: ['both', 'slave 1'] }
      const lost = keep === 'master' ? 'slave' : 'master'
      if (keep === 'master')
        equal(await cluster.commit(slave, 'h', 'orders', 2), ResponseCode.SUCCESS)
      await pair.giveUp(loser)
      await cluster.until(() => master.services.ha.master!.inSyncReplicas === 2)
      await pair.send('new')
      await cluster.pass(3000)
      deepEqual(keptTexts(loser), sides[lost].slice(common.length))
      for (const node of [master, slave]) {
        const { identity, topics } = node.services
        const pulled = await pair.pull(node, 0, 0, { consumerGroup: 'reader' })
        deepEqual(textsOf(pulled), [...sides[keep], 'new'])
        equal(await cluster.offset(node, 'g', 'orders'), keep === 'master' ? 2 : 1)
        equal(await cluster.offset(node, 'h', 'orders'), -1)
        deepEqual([identity.replicaSetId, topics.select(`of-${lost}`)], [replicaSetId, undefined])
        ok(topics.select(`of-${keep}`))
        equal((await pair.runtimeInfo(node)).get('replicationProblem') ?? '', '')
      }
    })
  }
}

test('a topic that only the losing side has deleted comes back with its messages', async () => {
  const pair = await diverge(true)
  const { cluster, master } = pair
  await cluster.deleteTopic(master, 'orders')
  await pair.giveUp(master)
  deepEqual(await cluster.allTexts(master, 'orders'), ['both', 'slave 1'])
})

/** The slave has one message and an offset of its own, and is down. */
async function leftBehind(): Promise<ReplicaPair> {
  const pair = await new ReplicaPair(SEED + 1, SMALL_FILES, SMALL_FILES).start()
  await pair.send('expires')
  await pair.untilSame()
  pair.cut()
  await pair.cluster.commit(pair.slave, 'g', 'orders', 1)
  await pair.slave.stop()
  pair.cluster.world.network.resetConnections(pair.master.host, pair.slave.host)
  pair.heal()
  return pair
}

for (const version of ['this', 'an earlier'] as const) {
  test(`a slave of ${version} version reseeds when its next bytes have expired at the master`, async () => {
    const pair = await leftBehind()
    const { cluster, master, slave } = pair
    const count = 1 + (await fillFiles(pair))
    await expire(pair, master)
    if (version !== 'this') {
      const { disk } = slave.simHost
      for (const name of disk.list('/store/config')) {
        if (name.startsWith('identity')) disk.remove(`/store/config/${name}`)
      }
      disk.remove('/store/apogee.tables')
    }
    await slave.start()
    await pair.restartWish(slave)()
    await pair.untilSame()
    const { identity, store } = slave.services
    equal(store.maxOffset('orders', 0), count)
    equal(store.minPhysicalOffset, master.services.store.minPhysicalOffset)
    equal(identity.replicaSetId, master.services.identity.replicaSetId)
    // Without a replica set, nothing proves that the master ever had this log.
    deepEqual(keptTexts(slave), version === 'this' ? [] : ['expires'])
    await cluster.until(() => master.services.offsets.queryOffset('g', 'orders', 0) >= 1)
  })
}

test('a slave of another replica set never reseeds by itself', async () => {
  const pair = await leftBehind()
  const { cluster, master, slave } = pair
  await master.stop()
  master.simHost.replaceDisk()
  await master.start()
  await cluster.createTopic(master, 'orders')
  await fillFiles(pair)
  await expire(pair, master)
  await slave.start()
  equal((await pair.divergence(slave)).hasCommonPart, false)
  equal(slave.services.store.maxOffset('orders', 0), 1)
  notEqual(slave.services.identity.replicaSetId, master.services.identity.replicaSetId)
})

test('a slave that has diverged does not reseed when the common part expires', async () => {
  const pair = await leftBehind()
  const { master, slave } = pair
  await master.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0, namesrvAddr: '' })
  await pair.send('only here', {}, slave)
  await slave.stop()
  await master.start()
  await fillFiles(pair)
  await slave.start({ brokerRole: 'SLAVE', brokerId: 1, namesrvAddr: master.values.namesrvAddr! })
  equal((await pair.divergence(slave)).hasCommonPart, true)
  await expire(pair, master)
  await pair.cluster.pass(2000)
  equal((await pair.divergence(slave)).hasCommonPart, false)
  equal(slave.services.store.maxOffset('orders', 0), 2)
})

test("in Apache's protocol a slave follows neither a shorter log nor one that has outgrown its own", async () => {
  const pair = await new ReplicaPair(
    SEED + 2,
    { haTakeBackTimeout: 0 },
    { haPeerProtocol: 'apache' },
  ).start()
  const { cluster, master, slave } = pair
  await pair.send('only here')
  await pair.untilSame()
  master.simHost.replaceDisk()
  await master.start()
  await cluster.createTopic(master, 'orders')
  for (const texts of [[], ['other', 'and more']]) {
    for (const text of texts) await pair.send(text)
    await cluster.pass(12_000)
    match((await pair.runtimeInfo(slave)).get('replicationProblem')!, /^HA_DIVERGED_TOO_FAR: /)
    equal(slave.services.store.maxOffset('orders', 0), 1)
  }
})
