import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import { ResponseCode } from '@apogee/protocol'
import { textsOf } from '../testing/requests.ts'
import { MASTER_HOST, ReplicaPair, SLAVE_HOST } from './testing/replica-pair.ts'

// Two brokers say that they are the master of one name.

const SEED = testSeed(70_100)

test('an old master that starts again after a promotion takes no messages, and says why', async () => {
  const pair = await new ReplicaPair(SEED).start()
  const { cluster, master, slave } = pair
  await pair.send('both')
  await pair.untilSame()
  master.kill()
  await slave.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  equal((await pair.send('at the new one', {}, slave)).code, ResponseCode.SUCCESS)
  const errors: Record<string, unknown>[] = []
  cluster.log = { ...cluster.log, error: (fields) => void errors.push(fields as never) }
  await master.start()
  await cluster.until(() => master.services.outer.replacedBy !== null, 2000)
  const refusal = await pair.send('at the old one')
  equal(refusal.code, ResponseCode.SERVICE_NOT_AVAILABLE)
  match(refusal.remark ?? '', /was replaced by the one at 10\.0\.0\.2:10911/)
  equal(errors.find(({ event }) => event === 'master_replaced')?.['by'], slave.address)
  // Nor does it claim the place when the new master is away for a moment.
  await slave.stop()
  await cluster.pass(60_000)
  equal(await cluster.route('orders'), null)
  await slave.start()
  deepEqual(textsOf(await pair.pull(slave, 0)), ['both', 'at the new one'])
  // As a slave it is welcome.
  await master.stop()
  await master.start({ brokerRole: 'SLAVE', brokerId: 1 })
  await cluster.until(() => slave.services.ha.master!.inSyncReplicas === 2)
  await pair.stop()
})

test('a promotion is durable: the next start of the new master is no weaker', async () => {
  const pair = await new ReplicaPair(SEED + 1).start()
  const { cluster, master, slave } = pair
  master.kill()
  await slave.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  const version = slave.services.topics.dataVersion.stateVersion
  equal(version, 1)
  slave.kill()
  await slave.start()
  equal(slave.services.topics.dataVersion.stateVersion, version)
  await master.start()
  await cluster.until(() => master.services.outer.replacedBy === slave.address, 40_000)
  await pair.stop()
})

test('of two with a copied configuration the one that was there first stays', async () => {
  const pair = new ReplicaPair(SEED + 2)
  await pair.startMaster()
  const { cluster, master } = pair
  const copy = cluster.node(SLAVE_HOST)
  await copy.start()
  await cluster.until(() => copy.services.outer.replacedBy === master.address, 70_000)
  equal((await pair.send('lost', {}, copy)).code, ResponseCode.SERVICE_NOT_AVAILABLE)
  await cluster.pass(70_000)
  const route = await cluster.route('orders')
  equal(route?.brokerDatas[0]?.brokerAddrs.get(0), `${MASTER_HOST}:10911`)
  equal((await pair.send('here')).code, ResponseCode.SUCCESS)
  await copy.stop()
  await master.stop()
})
